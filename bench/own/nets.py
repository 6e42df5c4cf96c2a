# SPDX-License-Identifier: Apache-2.0
"""The networks of bench/own.py."""
from __future__ import annotations

from typing import Any

from torch import Tensor, nn


def cnn() -> Any:
    """PyTorch's example for MNIST: 1.2 M parameters."""
    return nn.Sequential(
        nn.Conv2d(1, 32, 3), nn.ReLU(), nn.Conv2d(32, 64, 3), nn.ReLU(),
        nn.MaxPool2d(2), nn.Flatten(), nn.Linear(9216, 128), nn.ReLU(),
        nn.Dropout(0.5), nn.Linear(128, 10))


def mlp() -> Any:
    """0.7 M parameters."""
    return nn.Sequential(nn.Linear(784, 512), nn.ReLU(), nn.Linear(512, 512),
                         nn.ReLU(), nn.Linear(512, 10))


def normed_conv(n_in: int, n_out: int, kernel: int, stride: int) -> Any:
    return nn.Sequential(
        nn.Conv2d(n_in, n_out, kernel, stride, kernel // 2, bias=False),
        nn.BatchNorm2d(n_out))


class Block(nn.Module):
    def __init__(self, n_in: int, n_out: int) -> None:
        super().__init__()
        stride = n_out // n_in
        self.path = nn.Sequential(normed_conv(n_in, n_out, 3, stride),
                                  nn.ReLU(), normed_conv(n_out, n_out, 3, 1))
        self.shortcut = (normed_conv(n_in, n_out, 1, stride) if stride > 1
                         else nn.Identity())

    def forward(self, x: Tensor) -> Any:
        return (self.path(x) + self.shortcut(x)).relu()


def resnet18() -> Any:
    """As for ImageNet: 11.7 M parameters."""
    widths = [64, 64, 64, 128, 128, 256, 256, 512, 512]
    return nn.Sequential(
        normed_conv(3, 64, 7, 2), nn.ReLU(), nn.MaxPool2d(3, 2, 1),
        *map(Block, widths, widths[1:]),
        nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(512, 1000))


# Each with the shape of a sample.
NETS = {"cnn": (cnn, [1, 28, 28]), "mlp": (mlp, [784]),
        "resnet18": (resnet18, [3, 32, 32])}
