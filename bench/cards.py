#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An unchanged loop on two cards of tests/standin, of the speeds 1 and 0.4.

  bench/cards.py [options]    in a build folder; PYTHONPATH has the stand-in

Each round times the second half of the loop alone, under `ebsp run -n 2`, and
in two bare processes that are divided by hand, which give the bound.
"""
from __future__ import annotations

import argparse
import os
import subprocess
import tempfile
from statistics import median

from script import HERE, PYTHON

# The kind of the loop, its steps, and the milliseconds of a pass.
SCENES = {"plain": ("plain", 200, 130), "norm": ("norm", 100, 130),
          "accumulate": ("accumulate", 30, 130), "short": ("plain", 400, 40)}
_SHORTER = 5  # times, for the loops that have no shares to find


def time_step(launcher: list[str], script: str, *arguments: object) -> float:
    said = subprocess.run(
        [*launcher, PYTHON, f"{HERE}/pytorch/{script}", *map(str, arguments)],
        check=True, capture_output=True, text=True,
        env={**os.environ, "CUDA_VISIBLE_DEVICES": "0,1",
             "OMP_NUM_THREADS": "1"})
    return float(said.stdout.partition("step ")[2].split()[0])


def play_round(kind: str, steps: int, ms: int) -> tuple[float, float, float]:
    alone, bound = (time_step([], script, kind, steps // _SHORTER, ms)
                    for script in ("card_loop.py", "card_bound.py"))
    with tempfile.TemporaryDirectory() as folder:
        run = ["./ebsp", "run", "-n", "2", "-r", f"{folder}/r", "--"]
        shared = time_step(run, "card_loop.py", kind, steps, ms)
    return alone, alone / shared, alone / bound


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, metavar="N")
    parser.add_argument("--scenes", nargs="+", choices=SCENES, default=SCENES)
    options = parser.parse_args()
    print("| scene | a step alone, ms | ebsp | bound |\n|---|---|---|---|")
    for name in options.scenes:
        rounds = [play_round(*SCENES[name]) for _ in range(options.rounds)]
        print("| {} | {:.0f} | {:.2f} | {:.2f} |".format(
            name, *map(median, zip(*rounds))), flush=True)
