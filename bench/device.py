#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Races `ebsp train --device` against a plain PyTorch loop.

  resnet20  ResNet-20, with all processes on one processor
  card      a card of tests/standin with the step and transfers of ResNet-50
  cards     two such cards at 2.7 : 1, under elasticbsp and under bsp

Run it with the Python that has PyTorch; the cards need the built stand-in in
PYTHONPATH. The runs take turns, and the figures are medians.

The stand-in computes and copies with the processor. So a card gets dense
layers with as many parameters as ResNet-50, and samples of as many bytes as 64
of its images. --shrink divides both, and the rate of the bus with them.
"""
from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median
from typing import Any, Callable

TOP = Path(__file__).resolve().parents[1]
PARAMETERS, PIXELS = 25.6e6, 64 * 224 * 224
BUS = 12e9  # bytes in a second: PCIe 3 with 16 lanes
LAYERS, BATCH = 24, 4
SKIPPED = 5  # steps at the start

Job = dict[str, Any]


def make_job(layers: list[Job], shape: list[int], batch: int) -> Job:
    return {"input": shape, "layers": layers, "batch": batch, "epochs": 9999,
            "data": {"type": "blobs", "classes": 10, "shape": shape,
                     "train": 8 * batch, "test": 1},
            "optimizer": {"type": "sgd", "lr": 1e-4, "momentum": 0.9},
            "eval_every": 0, "eval_device": "native"}


class Race:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.variables = dict(os.environ, PATH=os.pathsep.join(
            [os.path.dirname(sys.executable), *os.get_exec_path()]))
        self.launcher: list[str] = []

    def call(self, *command: object) -> str:
        return subprocess.check_output([*self.launcher, *map(str, command)],
                                       env=self.variables, text=True)

    def train(self, job: Job, *options: str) -> float:
        """Like `loop`, it returns samples in a second."""
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            (folder / "job.json").write_text(json.dumps(
                {**job, "max_seconds": self.options.seconds}))
            self.call(self.options.ebsp, "train", folder / "job.json", "-q",
                      "-r", folder / "run", *options)
            lines = (folder / "run/events.jsonl").read_text().splitlines()
        commits = [x for x in map(json.loads, lines)
                   if x["event"] == "commit"][SKIPPED:-1]
        return float(sum(x["samples"] for x in commits[1:])
                     / (commits[-1]["t"] - commits[0]["t"]))

    def loop(self, job: Job, *network: object) -> float:
        return float(self.call(
            sys.executable, TOP / "bench/pytorch/device_loop.py",
            self.options.seconds, job["batch"], job["input"][1], *network))

    def compare(self, ways: dict[str, Callable[[], float]]) -> None:
        rounds = [[way() for way in ways.values()]
                  for _ in range(self.options.rounds)]
        ratios = sorted(a / b for a, b in rounds)
        print(*(f"{name} {median(x):.1f} samples/s;"
                for name, x in zip(ways, zip(*rounds))),
              f"ratio {median(ratios):.2f} ({ratios[0]:.2f} to "
              f"{ratios[-1]:.2f})", flush=True)

    def use_cards(self, *speeds: float) -> Job:
        shrink = self.options.shrink
        width = round((PARAMETERS / shrink / LAYERS) ** 0.5)
        side = round((PIXELS / shrink / BATCH) ** 0.5)
        flops = 6 * BATCH * LAYERS * width ** 2 / self.options.step
        self.variables.update(
            PYTHONPATH=os.pathsep.join([str(TOP / "tests/python/standin_site"),
                                        os.getenv("PYTHONPATH", "")]),
            CUDA_VISIBLE_DEVICES=",".join(map(str, range(len(speeds)))),
            STANDIN_FLOPS=",".join(str(flops * x) for x in speeds),
            STANDIN_BUS=str(BUS / shrink))
        dense: list[Job] = [{"type": "dense", "units": width},
                            {"type": "relu"}]
        return make_job([{"type": "maxpool", "kernel": 1, "stride": side},
                         *dense * (LAYERS + 1), {"type": "dense", "units": 10},
                         {"type": "softmax_cross_entropy"}],
                        [3, side, side], BATCH)

    def resnet20(self) -> None:
        shipped = json.loads((TOP / "bench/jobs/resnet20.json").read_text())
        job = make_job(shipped["layers"], shipped["input"], 64)
        self.launcher = ["taskset", "-c", str(max(os.sched_getaffinity(0)))]
        self.compare({
            "ebsp": lambda: self.train(job, "--device", "cpu", "-n", "1"),
            "PyTorch": lambda: self.loop(job, "cpu")})

    def card(self) -> None:
        job = self.use_cards(1)
        width = job["layers"][1]["units"]
        self.compare({
            "ebsp": lambda: self.train(job, "--device", "cuda"),
            "PyTorch": lambda: self.loop(job, "cuda", width, LAYERS)})

    def cards(self) -> None:
        job = self.use_cards(1, 1 / 2.7)
        options = "--device", "cuda", "-p"
        self.compare({
            "elasticbsp": lambda: self.train(job, *options, "elasticbsp"),
            "bsp": lambda: self.train(job, *options, "bsp")})


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="bench/device.py", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("scenes", nargs="+", choices=["resnet20", "card", "cards"])
    add("--ebsp", default="ebsp")
    add("--rounds", type=int, default=3)
    add("--seconds", type=float, default=10, help="of each run")
    add("--step", type=float, default=0.2,
        help="seconds of a step on the fast card")
    add("--shrink", type=float, default=8)
    add("--quick", action="store_true", help="only one round")
    if parser.parse_args().quick:
        parser.set_defaults(rounds=1)
    options = parser.parse_args()
    for scene in options.scenes:
        print(scene, end=": ", flush=True)
        getattr(Race(options), scene)()


if __name__ == "__main__":
    main()
