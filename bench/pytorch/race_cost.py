# SPDX-License-Identifier: Apache-2.0
"""Measures the processor time that ebsp adds to a step, for bench/race.py.

A model that has joined and an equal one that has not take their steps in turn,
because the speed of a machine changes within seconds. What counts is the time
of this process, of its agent and of the coordinator.
"""
import os
import time
from pathlib import Path
from statistics import median
from typing import Any, Callable, Iterator

import torch
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from race_work import PLAN, Work

ANCESTORS = 3  # the guard, the agent and the coordinator


def read_ancestors() -> float:
    seconds, pid = 0.0, os.getppid()
    for _ in range(ANCESTORS if "EBSP_RANK" in os.environ else 0):
        process = Path(f"/proc/{pid}")
        seconds += sum(int(path.read_text().split()[0])
                       for path in process.glob("task/*/schedstat")) / 1e9
        pid = int((process / "stat").read_text().rpartition(")")[2].split()[1])
    return seconds


def time_step(work: Work, batches: Iterator[Any],
              backward: Callable[[Any], None]) -> float:
    began = time.process_time()
    batch = next(batches)
    work.opt.zero_grad()
    backward(work.model(*batch))
    work.opt.step()
    return time.process_time() - began


def main() -> None:
    rank = int(os.environ.get("EBSP_RANK", 0))
    work, plain_backward = Work(rank), torch.autograd.backward
    loader = DataLoader(work.make_data(PLAN["batch"]), PLAN["batch"])
    work.wait_for_start()
    joined, plain = iter(ebsp.join(work.model, work.opt, loader)), iter(loader)
    work.begin()
    time_step(work, joined, torch.autograd.backward)
    twin = Work(rank)  # after ebsp has looked for optimizers that it lacks
    began, added, alone = read_ancestors(), [], []
    for _ in range(PLAN["steps"] - 1):
        own = time_step(work, joined, torch.autograd.backward)
        alone.append(time_step(twin, plain, plain_backward))
        added.append(own - alone[-1])
        work.machine.count(PLAN["batch"])
    seconds = median(added) + (read_ancestors() - began) / len(added)
    if ebsp.evaluates():
        work.end(added_ms=1000 * seconds, plain_ms=1000 * median(alone))


if __name__ == "__main__":
    main()
