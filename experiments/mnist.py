# SPDX-License-Identifier: Apache-2.0
"""Describes experiments that train a small network on MNIST."""
from dataclasses import dataclass, field
from typing import Any

Json = dict[str, Any]

PACE_MS = 100  # a step of the fastest worker


@dataclass
class Variant:
    policy: str
    epochs: int
    note: str = ""
    job: Json = field(default_factory=dict)
    slow: str = ""  # instead of the experiment's

    def label(self) -> str:
        return f"`{self.policy}` {self.note}".strip()


@dataclass
class Experiment:
    heading: str  # of its section in the page
    variants: list[Variant]
    target: float = 0  # accuracy; 0: only the end counts
    workers: int = 16
    alpha: float = 0.1  # 0: iid
    lr: float = 0.1
    slow: str = "all:1"
    scenario: Json = field(default_factory=dict)  # further keys


def each(epochs: int, *policies: str) -> list[Variant]:
    return [Variant(policy, epochs) for policy in policies]


def ramp(workers: int, slowest: float) -> str:
    """Step times in equal distances from 1 to `slowest`."""
    return ";".join(f"{i}:{1 + (slowest - 1) * i / (workers - 1):.3f}"
                    for i in range(workers))


def make_job(e: Experiment, v: Variant) -> Json:
    shards: Json = ({"type": "dirichlet", "alpha": e.alpha} if e.alpha
                    else {"type": "iid"})
    return {
        "name": "mnist-mlp",
        "input": [1, 28, 28],
        "layers": [{"type": "flatten"}, {"type": "dense", "units": 128},
                   {"type": "relu"}, {"type": "dense", "units": 10},
                   {"type": "softmax_cross_entropy"}],
        "data": {"type": "idx"},
        "assignment": {**shards, "repeat": True},
        "optimizer": {"lr": e.lr},
        "batch": 32,
        "workers": e.workers,
        "epochs": v.epochs,
        "eval_every": 0.125 if e.target else 0,
        **v.job,
    }
