# SPDX-License-Identifier: Apache-2.0
"""Trains a model whose passes sleep, for race_routes.py.

  race_sleeper.py PARAMETERS DTYPE SECONDS                under ebsp run
  race_sleeper.py PARAMETERS DTYPE SECONDS STEPS MIB...   as a rank of DDP

One device needs SECONDS for a whole mini-batch, two thirds of them for the
backward pass. DDP takes STEPS steps with each size of buckets.
"""
from __future__ import annotations

import signal
import sys
import time
from pathlib import Path
from typing import Any, Iterable

import torch
import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader

from race_cables import BATCH, STEPS, Log

LAYERS = 12


class Layer(nn.Module):
    """Its gradient is dense and random, and costs little to compute."""

    def __init__(self, size: int, sample_seconds: float) -> None:
        super().__init__()
        self.weight = nn.Parameter(torch.randn(size))
        self.direction = torch.randn(size) / 100
        self.sample_seconds = sample_seconds

    def forward(self, x: torch.Tensor) -> Any:
        seconds = self.sample_seconds * len(x)
        y: Any = x + self.weight.float().dot(self.direction)
        time.sleep(seconds / 3)
        if y.requires_grad:
            y.register_hook(lambda _: time.sleep(2 * seconds / 3))
        return y


def make_model() -> tuple[nn.Module, torch.optim.Optimizer]:
    parameters, dtype, seconds = sys.argv[1:4]
    torch.manual_seed(0)
    model = nn.Sequential(*(
        Layer(int(parameters) // LAYERS, float(seconds) / BATCH / LAYERS)
        for _ in range(LAYERS))).to(getattr(torch, dtype))
    return model, torch.optim.SGD(model.parameters(), 1e-6)


def make_loader(batch: int, steps: int) -> Any:
    samples: Any = torch.randn(batch * steps, 1)
    return DataLoader(samples, batch)


def train(model: nn.Module, optimizer: torch.optim.Optimizer,
          loader: Iterable[torch.Tensor], log: Log) -> None:
    for x in loader:
        optimizer.zero_grad()
        model(x).square().mean().backward()
        optimizer.step()
        log.note_step()


def train_with_ebsp() -> None:
    import ebsp.torch as ebsp
    model, optimizer = make_model()
    loader = ebsp.join(model, optimizer, make_loader(BATCH, STEPS))
    train(model, optimizer, loader, Log("ebsp"))


def train_with_ddp(steps: int, sizes: list[str]) -> None:
    dist.init_process_group("gloo")
    for size in sizes:
        model, optimizer = make_model()
        model = nn.parallel.DistributedDataParallel(
            model, bucket_cap_mb=float(size), gradient_as_bucket_view=True,
            init_sync=False)
        loader = make_loader(BATCH // dist.get_world_size(), steps)
        train(model, optimizer, loader, Log(size))
    signal.pause()  # The first rank that ends would take the network down.


if __name__ == "__main__":
    Path("torch-release").write_text(torch.__version__)
    if sys.argv[4:]:
        train_with_ddp(int(sys.argv[4]), sys.argv[5:])
    else:
        train_with_ebsp()
