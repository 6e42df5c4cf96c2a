# SPDX-License-Identifier: Apache-2.0
"""Pruning and recovery, and the further rules of four systems."""
from collections.abc import Iterator
from functools import partial

from mnist import PACE_MS, Experiment, Json, Variant, each, ramp
from runs import Runs, Table

FIT = "subnet:fit=1,steps=10"
SALF = f"salf:deadline={PACE_MS},divide="
NORMALIZED: Json = {"layers": [
    {"type": "flatten"}, {"type": "dense", "units": 128},
    {"type": "batchnorm"}, {"type": "relu"}, {"type": "dense", "units": 10},
    {"type": "softmax_cross_entropy"}]}


def thresholds(note: str, assignment: Json) -> list[Variant]:
    return [Variant(f"local:threshold=1,subset={subset}", 2, note,
                    {"assignment": {**assignment, "repeat": True}})
            for subset in (0, 1)]


def recalibrated(policy: str) -> list[Variant]:
    return [Variant(policy, 1, f"recalibrate {n}",
                    {**NORMALIZED, "recalibrate": n}) for n in (0, 1000)]


EXPERIMENTS = {
    "fit": Experiment(
        "Widths that fit the machines",
        each(4, FIT + ",least=1", FIT + ",recover=0", FIT),
        workers=8, alpha=0.5, slow=ramp(8, 8)),
    "subset": Experiment(
        "Averaging within a subset",
        [*thresholds("equal data", {"type": "iid"}),
         *thresholds("alpha 0.1", {"type": "dirichlet", "alpha": 0.1})]),
    "expected": Experiment(
        "Dividing by the chance that a layer is reached",
        each(1, SALF + "covered", SALF + "expected"),
        workers=4, alpha=0, slow="all:uniform(0.8,2.8)"),
    "rank": Experiment(
        "Ranking units by their change",
        each(2, "subnet:keep=0.5", "subnet:keep=0.5,rank=change"),
        alpha=0.5, lr=0.05, slow=ramp(16, 4)),
    "recalibrate": Experiment(
        "Statistics of a merged model",
        [*recalibrated("gossip:share=0"), *recalibrated("gossip:share=0.2"),
         *recalibrated("subnet:parts=4")]),
}


def count_megabytes(cell: Json) -> float:
    """Returns what training has sent, without the models for evaluations."""
    if "distance" in cell["curve"][-1]:  # there is no server
        return float(cell["bytes_exchanged"]) / 1e6
    return float(cell["bytes_pushed"] + cell["bytes_pulled"]) / 1e6


def rows(e: Experiment, runs: Runs) -> Iterator[list[str]]:
    for v in e.variants:
        cells = runs.bench(e, v)
        done = [cell for cell in cells if cell["status"] == "done"]
        steps = [cell["seconds"] * 1000 / PACE_MS for cell in done]
        yield [v.label(), runs.interval(steps),
               runs.interval(map(count_megabytes, done)), runs.accuracy(cells)]


TABLES = [Table(name, e.heading, ["policy", "time", "MB", "accuracy, %"],
                partial(rows, e)) for name, e in EXPERIMENTS.items()]
