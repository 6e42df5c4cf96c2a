# SPDX-License-Identifier: Apache-2.0
"""Times training steps in PyTorch: the opponent of bench/step.py.

A step is the forward pass, the backward pass and plain SGD on random input.
The first line of the output names this PyTorch.  Then each line "NET MODE"
of the input is answered with the samples per second.  The mode "eager" has the
faster layout of images.  The mode "compiled" has channels_last, to which
torch.compile converts the images of convolutions anyway.
"""
from __future__ import annotations

import argparse
import statistics
import sys
import time
from functools import lru_cache

import torch
from torch import nn
from torch.amp import autocast

from nets import make_with_batch
from processes import describe_torch

TRIAL_SECONDS = 0.3  # of warming up, and of trying a layout


def read_arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--threads", type=int, default=1)
    p.add_argument("--secs", type=float, default=6, help="how long to measure")
    p.add_argument("--clock", choices=["wall", "processor"], default="wall",
                   help="processor: processor time divided by the threads")
    p.add_argument("--bf16", action="store_true", help="autocast to bfloat16")
    return p.parse_args()


class Trainer:
    def __init__(self, args: argparse.Namespace, net: str, layout: str,
                 compiled: bool) -> None:
        self.args = args
        self.model, self.x, self.y = make_with_batch(net, 0, layout)
        self.opt = torch.optim.SGD(self.model.parameters(), lr=0.01)
        self.loss = nn.CrossEntropyLoss()
        if compiled:
            # Shapes of earlier networks would make those of this one dynamic.
            torch.compiler.reset()
            self.model = getattr(torch, "compile")(self.model)
        self.measure(TRIAL_SECONDS)

    def now(self) -> float:
        if self.args.clock == "processor":
            return time.process_time() / torch.get_num_threads()
        return time.perf_counter()

    def time_step(self) -> float:
        began = self.now()
        self.opt.zero_grad(set_to_none=True)
        with autocast("cpu", torch.bfloat16, enabled=self.args.bf16):
            logits = self.model(self.x)
        self.loss(logits.float(), self.y).backward()
        self.opt.step()
        return self.now() - began

    def measure(self, seconds: float) -> float:
        """Returns the samples per second of the median step."""
        times = [self.time_step()]
        while sum(times) < seconds:
            times.append(self.time_step())
        return len(self.x) / statistics.median(times)


def main() -> None:
    args = read_arguments()
    torch.set_num_threads(args.threads)

    @lru_cache(maxsize=2)  # both modes of one network
    def prepare(net: str, mode: str) -> Trainer:
        if mode == "compiled":
            return Trainer(args, net, "cl", True)
        return max((Trainer(args, net, layout, False)
                    for layout in ("cl", "nchw")),
                   key=lambda trainer: trainer.measure(TRIAL_SECONDS))

    print(describe_torch(), flush=True)
    for line in sys.stdin:
        print(prepare(*line.split()).measure(args.secs), flush=True)


if __name__ == "__main__":
    main()
