# SPDX-License-Identifier: Apache-2.0
"""The plain loop of bench/device.py, which prints its samples in a second.

usage: device_loop.py SECONDS BATCH SIDE cpu
       device_loop.py SECONDS BATCH SIDE cuda WIDTH LAYERS
"""
from __future__ import annotations

import importlib
import sys
import time
from typing import Any

import torch
from nets import NETS
from torch import nn

SKIPPED = 5  # steps at the start


def make_dense(side: int, width: int, n_layers: int) -> Any:
    layers: list[nn.Module] = [nn.MaxPool2d(1, side), nn.Flatten()]
    for n_in in [3] + [width] * n_layers:
        layers += nn.Linear(n_in, width), nn.ReLU()
    return nn.Sequential(*layers, nn.Linear(width, 10))


def main(seconds: str, batch: str, side: str, device: str,
         *sizes: str) -> None:
    torch.set_num_threads(1)
    x = torch.rand(int(batch), 3, int(side), int(side))
    labels = torch.randint(10, (len(x),))
    if device == "cuda":
        importlib.import_module("standin")
        model = make_dense(int(side), *map(int, sizes)).to(device)
        x, labels = x.pin_memory(), labels.pin_memory()
    else:
        model = NETS["resnet20"].make()
    optimizer = torch.optim.SGD(model.parameters(), 1e-4, momentum=0.9)
    ends: list[float] = []
    while len(ends) <= SKIPPED + 1 or ends[-1] - ends[0] < float(seconds):
        optimizer.zero_grad()
        loss = nn.CrossEntropyLoss()(
            model(x.to(device, non_blocking=True)),
            labels.to(device, non_blocking=True))
        torch.autograd.backward(loss)
        optimizer.step()
        loss.item()
        ends.append(time.monotonic())
    print(len(x) * (len(ends) - 1 - SKIPPED) / (ends[-1] - ends[SKIPPED]))


if __name__ == "__main__":
    main(*sys.argv[1:])
