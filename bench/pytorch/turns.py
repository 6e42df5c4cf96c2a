# SPDX-License-Identifier: Apache-2.0
"""A worker of bench/own.py: turns.py NET ROUNDS SECONDS writes rates.json."""
from __future__ import annotations

import json
import sys
import time
from pathlib import Path
from typing import Iterator

import torch
import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp
from nets import NETS
from processes import slowest

BATCH, SAMPLES = 64, 16384


def train(kind: str, model: nn.Module, data: TensorDataset) -> Iterator[None]:
    """Yields after each update."""
    if kind == "ddp":
        model = nn.parallel.DistributedDataParallel(
            model, gradient_as_bucket_view=True)
    opt = torch.optim.SGD(model.parameters(), lr=0.001, momentum=0.9)
    loader = DataLoader(data, BATCH, shuffle=True)
    if kind == "ebsp":
        loader = ebsp.join(model, opt, loader)
    loss = nn.CrossEntropyLoss()
    while not ebsp.over():
        for x, y in loader:
            opt.zero_grad(set_to_none=True)
            loss(model(x), y).backward()
            opt.step()
            yield


def time_step(training: Iterator[None], steps: int) -> float:
    """The mean seconds of a step in the slowest process."""
    next(training)  # the caches hold another contender's model
    dist.barrier()
    began = time.perf_counter()
    for _ in range(steps):
        next(training)
    return slowest(time.perf_counter() - began) / steps


def main(net: str, rounds: int, seconds: float) -> None:
    workers = ebsp.workers()
    dist.init_process_group("gloo", Path("group").resolve().as_uri(),
                            rank=ebsp.rank(), world_size=workers)
    torch.manual_seed(0)
    make, shape, _ = NETS[net]
    n = SAMPLES - SAMPLES % (BATCH * workers)  # all take equally many steps
    data = TensorDataset(torch.randn([n, *shape]), torch.randint(10, [n]))
    kinds = ["ebsp", "apart"] + (["ddp"] if workers > 1 else [])
    trainings = {kind: train(kind, make(), data) for kind in kinds}

    step = {kind: time_step(trainings[kind], 2) for kind in kinds}
    rates: dict[str, list[float]] = {kind: [] for kind in kinds}
    for kind in kinds * rounds:
        steps = max(2, round(seconds / step[kind]))
        step[kind] = time_step(trainings[kind], steps)
        rates[kind].append(workers * BATCH / step[kind])
    if ebsp.rank() == 0:
        Path("rates.json").write_text(json.dumps({
            "torch": torch.__version__, "batch": BATCH, "rates": rates}))
    dist.destroy_process_group()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), float(sys.argv[3]))
