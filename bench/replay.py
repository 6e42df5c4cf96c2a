#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The time of a replayed step, and of the script's own lines in such a step.

  bench/replay.py [options]    in a build folder; its Python needs PyTorch

A small loop trains under `ebsp run`, and is then resumed, so that it replays
all of its steps. The bound is the same loop alone, with only what any replay
must give it: copies of a mini-batch, of an output and of a loss, and gradients.
"""
from __future__ import annotations

import argparse
import statistics
import subprocess
import sys
import tempfile
import time
from itertools import pairwise
from typing import Any

_STEPS, _BATCH, _WIDTH = 1500, 8, 16
_LOAD_SECONDS = 0.002  # a replay loads what takes less than 1 ms


def train(layers: int, is_empty: bool) -> None:
    """Prints the median of the milliseconds of a step."""
    import torch
    from torch import nn
    from torch.utils.data import DataLoader, default_collate

    def collate(samples: list[Any]) -> Any:
        time.sleep(_LOAD_SECONDS)
        return default_collate(samples)

    torch.manual_seed(0)
    model = nn.Sequential(*(nn.Linear(_WIDTH, _WIDTH) for _ in range(layers)))
    opt = torch.optim.SGD(model.parameters(), 0.01, momentum=0.9)
    data: Any = [(x, x.argmax()) for x in torch.randn(_STEPS * _BATCH, _WIDTH)]
    loader = DataLoader(data, _BATCH, shuffle=True, collate_fn=collate)
    kept = *next(iter(loader)), torch.zeros(_BATCH, _WIDTH), torch.zeros(())
    zeros = [(x, torch.zeros_like(x)) for x in model.parameters()]
    total, marks = 0.0, []
    for batch in (loader.batch_sampler or ()) if is_empty else loader:
        marks.append(time.perf_counter())
        opt.zero_grad()
        if is_empty:
            *_, loss = map(torch.clone, kept)
            for parameter, zero in zeros:
                parameter.grad = zero
        else:
            loss = nn.functional.cross_entropy(model(batch[0]), batch[1])
            loss.backward()
            opt.step()
        total += loss.item()
    print("step", statistics.median(1e3 * (b - a) for a, b in pairwise(marks)))


def measure(*command: str) -> float:
    said = subprocess.run(command, check=True, capture_output=True, text=True)
    return float(said.stdout.partition("step ")[2].split()[0])


def main(rounds: int) -> None:
    print("| layers | replayed step, ms | bound, ms |\n|---|---|---|")
    for layers in 2, 50:
        script = sys.executable, __file__, f"--layers={layers}"
        with tempfile.TemporaryDirectory() as folder:
            run = f"{folder}/run"
            measure("./ebsp", "run", "-n", "1", "-r", run, "--", *script)
            times = [(measure("./ebsp", "run", "--resume", run),
                      measure(*script, "--empty")) for _ in range(rounds)]
        replayed, bound = map(statistics.median, zip(*times))
        print(f"| {layers} | {replayed:.2f} | {bound:.2f} |")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    parser.add_argument("--layers", type=int, help=argparse.SUPPRESS)
    parser.add_argument("--empty", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.layers:
        train(options.layers, options.empty)
    else:
        main(options.rounds)
