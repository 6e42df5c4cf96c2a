# SPDX-License-Identifier: Apache-2.0
"""The coordinator trains on shared samples: real ones, and coded ones."""
from collections.abc import Callable, Iterator

from mnist import Experiment, Json, Variant, ramp
from runs import Runs, Table

CORRECTING = Experiment("Correcting old models", [
    Variant("blend", 2),
    Variant("blend:correct=10", 2, job={"shared": {"samples": 300}}),
    Variant("blend:correct=10", 2, "with `from` and `to` 0",
            {"shared": {"samples": 300, "from": 0, "to": 0}}),
], slow=ramp(16, 10))

LINEAR: Json = {"layers": [{"type": "dense", "units": 10, "bias": False},
                           {"type": "mse"}]}
CODED = Experiment("Coded data", [
    Variant("backup:k=5,steps=5", 3, job=LINEAR),
    *(Variant("backup:k=5,steps=5,shared=0.5", 3, f"with `noise` {noise}",
              {**LINEAR, "shared": {"coded": 1000, "noise": noise}})
      for noise in (0, 0.25, 1)),
], workers=20, lr=0.05, slow="0-4:1;5-19:2.5")


def accuracies(e: Experiment) -> Callable[[Runs], Iterator[list[str]]]:
    def rows(runs: Runs) -> Iterator[list[str]]:
        for v in e.variants:
            yield [v.label(), runs.accuracy(runs.bench(e, v))]

    return rows


TABLES = [Table(name, e.heading, ["policy", "accuracy, %"], accuracies(e))
          for name, e in [("correct", CORRECTING), ("coded", CODED)]]
