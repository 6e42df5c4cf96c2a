# SPDX-License-Identifier: Apache-2.0
"""What the two scripts of bench/race.py share: models, data and machines.

They run in a folder in which race.py has written plan.json.  Each rank appends
a line to steps-RANK for each step: the time, its samples and its process id.
"""
from __future__ import annotations

import json
import os
import time
from functools import partial
from pathlib import Path
from typing import Any, Callable

import torch
from torch import Tensor, nn
from torch.utils.data import Subset, TensorDataset

from gpt import GPT, SIZES, Size
from nets import NETS

EPOCHS, SAMPLES = 1000, 65536  # race.py ends a script long before its end
DIFFERENT = 256                # samples; the others repeat them
PLAN = json.loads(Path("plan.json").read_text())


class Classifier(nn.Module):
    """Returns the loss, as GPT does."""

    def __init__(self, net: nn.Module) -> None:
        super().__init__()
        self.net, self.loss = net, nn.CrossEntropyLoss()

    def forward(self, x: Tensor, y: Tensor) -> Any:
        return self.loss(self.net(x), y)


Work = tuple[nn.Module, list[Tensor]]


def classifier(make: Callable[[], Any], shape: list[int]) -> Work:
    return Classifier(make()), [torch.randn([DIFFERENT, *shape]),
                                torch.randint(10, [DIFFERENT])]


def language_model(size: Size) -> Work:
    return GPT(size), [torch.randint(size.vocabulary,
                                     [DIFFERENT, size.context + 1])]


WORK: dict[str, Callable[[], Work]] = {
    "tiny": partial(classifier, partial(nn.Linear, 100, 10), [100]),
    "cnn": partial(classifier, NETS["cnn"].make, NETS["cnn"].shape),
    "resnet18": partial(classifier, NETS["resnet18"].make,
                        NETS["resnet18"].shape),
    "gpt": partial(language_model, SIZES["small"]),
    # The layers of GPT-2, with 126 M parameters.
    "large": partial(language_model, Size(12, 12, 768, 32, 2, 53248)),
}


def describe(model: nn.Module) -> None:
    Path("about.json").write_text(json.dumps({
        "torch": torch.__version__,
        "parameters": sum(p.numel() for p in model.parameters())}))


def make_work() -> tuple[nn.Module, Any]:
    """Returns a model that computes its own loss, and a data set for it."""
    torch.manual_seed(0)
    model, columns = WORK[PLAN["net"]]()
    describe(model)
    return model, Subset(TensorDataset(*columns),
                         [i % DIFFERENT for i in range(SAMPLES)])


class Machine:
    """The machine of one rank, as the plan describes it."""

    def __init__(self, rank: int) -> None:
        self.rank = rank
        self.untimed = 0.0  # seconds that its clock leaves out
        self.log = open(f"steps-{rank}", "a", buffering=1)
        if PLAN["processors"]:
            os.sched_setaffinity(0, [PLAN["processors"][rank]])

    def speed(self) -> float:
        """The phases begin to alternate when race.py creates "start"."""
        try:
            seconds = time.time() - os.stat("start").st_mtime
            phase = 1 + int(seconds / PLAN["phase_seconds"])
        except FileNotFoundError:
            phase = 0
        return float(PLAN["speeds"][phase % len(PLAN["speeds"])][self.rank])

    def compute(self, samples: int) -> None:
        """Takes as long as an emulated device would."""
        if PLAN["sample_seconds"]:
            time.sleep(samples * PLAN["sample_seconds"] / self.speed())

    def clock(self) -> float:
        return time.monotonic() - self.untimed

    def count(self, samples: int) -> None:
        self.log.write(f"{self.clock()} {samples} {os.getpid()}\n")
