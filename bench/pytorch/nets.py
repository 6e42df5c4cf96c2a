# SPDX-License-Identifier: Apache-2.0
"""The networks of the benchmarks, in PyTorch.

A network that has a job of the same name in bench/jobs has that job's layers.
"""
from __future__ import annotations

from functools import partial
from typing import Any, Callable, NamedTuple

import torch
from torch import Tensor, nn


def lenet() -> Any:
    """The LeNet of Caffe: 0.4 M parameters."""
    return nn.Sequential(
        nn.Conv2d(1, 20, 5), nn.ReLU(), nn.MaxPool2d(2),
        nn.Conv2d(20, 50, 5), nn.ReLU(), nn.MaxPool2d(2),
        nn.Flatten(), nn.Linear(800, 500), nn.ReLU(), nn.Linear(500, 10))


def alexs() -> Any:
    """A small AlexNet with one dense layer: 0.09 M parameters."""
    return nn.Sequential(
        nn.Conv2d(3, 32, 5, padding=2), nn.ReLU(), nn.MaxPool2d(3, 2, 1),
        nn.Conv2d(32, 32, 5, padding=2), nn.ReLU(), nn.MaxPool2d(3, 2, 1),
        nn.Conv2d(32, 64, 5, padding=2), nn.ReLU(), nn.MaxPool2d(3, 2, 1),
        nn.Flatten(), nn.Linear(1024, 10))


def alexl() -> Any:
    """A large AlexNet: 6.7 M parameters."""
    return nn.Sequential(
        nn.Conv2d(3, 64, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
        nn.Conv2d(64, 192, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
        nn.Conv2d(192, 384, 3, padding=1), nn.ReLU(),
        nn.Conv2d(384, 256, 3, padding=1), nn.ReLU(),
        nn.Conv2d(256, 256, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2),
        nn.Flatten(), nn.Linear(4096, 1024), nn.ReLU(), nn.Linear(1024, 10))


def cnn() -> Any:
    """PyTorch's example for MNIST: 1.2 M parameters."""
    return nn.Sequential(
        nn.Conv2d(1, 32, 3), nn.ReLU(), nn.Conv2d(32, 64, 3), nn.ReLU(),
        nn.MaxPool2d(2), nn.Flatten(), nn.Linear(9216, 128), nn.ReLU(),
        nn.Dropout(0.5), nn.Linear(128, 10))


def mlp() -> Any:
    """Three dense layers: 0.7 M parameters."""
    return nn.Sequential(nn.Flatten(), nn.Linear(784, 512), nn.ReLU(),
                         nn.Linear(512, 512), nn.ReLU(), nn.Linear(512, 10))


def normed_conv(n_in: int, n_out: int, kernel: int, stride: int) -> Any:
    return nn.Sequential(
        nn.Conv2d(n_in, n_out, kernel, stride, kernel // 2, bias=False),
        nn.BatchNorm2d(n_out))


class Block(nn.Module):
    """A residual block.  One that doubles the channels halves the image."""

    def __init__(self, n_in: int, n_out: int) -> None:
        super().__init__()
        stride = n_out // n_in
        self.first = normed_conv(n_in, n_out, 3, stride)
        self.second = normed_conv(n_out, n_out, 3, 1)
        self.shortcut = (normed_conv(n_in, n_out, 1, stride) if stride > 1
                         else nn.Identity())

    def forward(self, x: Tensor) -> Any:
        y = self.second(self.first(x).relu_())
        return y.add_(self.shortcut(x)).relu_()


class Bottleneck(nn.Module):
    """A residual block whose 3x3 convolution has a quarter of the channels."""

    def __init__(self, n_in: int, n_out: int) -> None:
        super().__init__()
        width, stride = n_out // 4, 2 if n_out == 2 * n_in else 1
        self.narrow = normed_conv(n_in, width, 1, 1)
        self.middle = normed_conv(width, width, 3, stride)
        self.widen = normed_conv(width, n_out, 1, 1)
        self.shortcut = (normed_conv(n_in, n_out, 1, stride) if n_out > n_in
                         else nn.Identity())

    def forward(self, x: Tensor) -> Any:
        y = self.widen(self.middle(self.narrow(x).relu_()).relu_())
        return y.add_(self.shortcut(x)).relu_()


class ResNet(nn.Module):
    """`widths` are the channels of the stem and of each block after it."""

    def __init__(self, stem: Any, block: Callable[[int, int], Any],
                 widths: list[int], classes: int) -> None:
        super().__init__()
        self.stem = stem
        self.blocks = nn.Sequential(*map(block, widths, widths[1:]))
        self.pool = nn.AdaptiveAvgPool2d(1)
        self.fc = nn.Linear(widths[-1], classes)

    def forward(self, x: Tensor) -> Any:
        return self.fc(self.pool(self.blocks(self.stem(x))).flatten(1))


def cifar_resnet(n: int) -> Any:
    """The ResNet for CIFAR-10 with 6 n + 2 layers."""
    stem = nn.Sequential(*normed_conv(3, 16, 3, 1), nn.ReLU(inplace=True))
    return ResNet(stem, Block, [16] * (n + 1) + [32] * n + [64] * n, 10)


def imagenet_resnet(block: Callable[[int, int], Any],
                    widths: list[int]) -> Any:
    stem = nn.Sequential(*normed_conv(3, 64, 7, 2), nn.ReLU(inplace=True),
                         nn.MaxPool2d(3, 2, 1))
    return ResNet(stem, block, [64, *widths], 1000)


def resnet18() -> Any:
    """The ResNet-18 for ImageNet: 11.7 M parameters."""
    return imagenet_resnet(Block, [64, 64, 128, 128, 256, 256, 512, 512])


def resnet50() -> Any:
    """The ResNet-50 for ImageNet: 25.6 M parameters."""
    return imagenet_resnet(Bottleneck,
                           [256] * 3 + [512] * 4 + [1024] * 6 + [2048] * 3)


class Net(NamedTuple):
    make: Callable[[], Any]
    shape: list[int]  # of a sample
    batch: int        # samples in a mini-batch, unless an option says so


MNIST, CIFAR, IMAGENET = [1, 28, 28], [3, 32, 32], [3, 224, 224]
NETS = {
    "lenet": Net(lenet, MNIST, 64),
    "alexs": Net(alexs, CIFAR, 128),
    "alexl": Net(alexl, CIFAR, 128),
    "cnn": Net(cnn, MNIST, 64),
    "mlp": Net(mlp, MNIST, 128),
    "resnet18": Net(resnet18, CIFAR, 64),
    "resnet20": Net(partial(cifar_resnet, 3), CIFAR, 128),
    "resnet56": Net(partial(cifar_resnet, 9), CIFAR, 128),
    "resnet18-224": Net(resnet18, IMAGENET, 16),
    "resnet50-224": Net(resnet50, IMAGENET, 8),
}


def make_with_batch(name: str, batch: int,
                    layout: str) -> tuple[Any, Tensor, Tensor]:
    """Returns a network, a random mini-batch and its labels.

    A `batch` of 0 is the network's own; the layout "cl" is channels_last.
    """
    net = NETS[name]
    torch.manual_seed(1)
    model, x = net.make(), torch.randn([batch or net.batch, *net.shape])
    if layout == "cl":
        model = model.to(memory_format=torch.channels_last)
        x = x.contiguous(memory_format=torch.channels_last)
    return model, x, torch.randint(10, [len(x)])
