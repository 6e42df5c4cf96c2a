# SPDX-License-Identifier: Apache-2.0
"""usage: card_loop.py KIND STEPS MILLISECONDS

An unchanged loop on the stand-in, for bench/cards.py. A pass takes the first
card so many milliseconds, and the second 2.5 times as many.
"""
from __future__ import annotations

import importlib
import os
import sys
import time
from typing import Any, Callable, Iterator

import torch
from torch import Tensor, nn
from torch.utils.data import DataLoader, TensorDataset

KIND, STEPS, SECONDS = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]) / 1e3
WIDTH, LAYERS, BATCH, SLOW = 16, 53, 128, 0.4
PASSES = 7 if KIND == "accumulate" else 1


class Block(nn.Sequential):  # type: ignore[misc]
    def forward(self, x: Tensor) -> Any:
        return x + 0.1 * super().forward(x)


def make_model(norm: Callable[[int], nn.Module] = nn.BatchNorm1d) -> Any:
    flops = 6 * WIDTH * WIDTH * LAYERS * BATCH / SECONDS
    os.environ["STANDIN_FLOPS"] = f"{flops},{SLOW * flops}"
    importlib.import_module("standin")
    torch.manual_seed(0)
    return nn.Sequential(*(
        Block(nn.Linear(WIDTH, WIDTH),
              norm(WIDTH) if KIND == "norm" else nn.Tanh())
        for _ in range(LAYERS))).cuda()


def load() -> Iterator[tuple[int, Tensor, Tensor]]:
    """Yields the numbers of the passes within their steps, and their samples.
    Prints the time of a step in the second half."""
    data, marks = torch.randn(STEPS * PASSES * BATCH, WIDTH), []
    for i, (x, y) in enumerate(DataLoader(
            TensorDataset(data, data.roll(1, 1).argmax(1)), BATCH, True)):
        yield i % PASSES, x.cuda(non_blocking=True), y.cuda(non_blocking=True)
        if (i + 1) % (PASSES * STEPS // 2) == 0:
            torch.cuda.synchronize()
            marks.append(time.perf_counter())
    # One write, because both processes of card_bound.py come here at once.
    sys.stdout.write(f"step {2e3 * (marks[1] - marks[0]) / STEPS}\n")


def main() -> None:
    model, score = make_model(), nn.CrossEntropyLoss()
    opt = torch.optim.SGD(model.parameters(), 0.05, foreach=True)
    for i, x, y in load():
        (score(model(x), y) / PASSES).backward()
        if i == PASSES - 1:
            opt.step()
            opt.zero_grad()


if __name__ == "__main__":
    main()
