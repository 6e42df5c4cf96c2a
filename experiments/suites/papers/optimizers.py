# SPDX-License-Identifier: Apache-2.0
"""The optimizer's keys for local steps and for gossip."""
import json
import shutil
import statistics
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from mnist import Experiment, Json, Variant
from runs import Runs, Table

RING = "gossip:topology=ring"
OVERLAP = RING + ",overlap=1"
BLOBS: Json = {
    "input": [20],
    "layers": [{"type": "dense", "units": 2},
               {"type": "softmax_cross_entropy"}],
    "data": {"type": "blobs", "classes": 2, "features": 20, "train": 800},
    "batch": 100,
}


def optimizer(note: str, **keys: object) -> tuple[str, Json]:
    return note, {"optimizer": {"lr": 0.1, **keys}}


def of_mixes(omega: float) -> Variant:
    return Variant(OVERLAP, 1, *optimizer(
        f"momentum 0.9 of mixes, omega {omega}", lr=0.02, momentum=0.9,
        momentum_of="mix", omega=omega))


def accumulating(k: int) -> Variant:
    return Variant(OVERLAP, 1, *optimizer(
        f"accumulate {k}", type="adam", lr=0.001, accumulate=k))


def packed(weight: float, memory: float) -> Variant:
    note, job = optimizer(f"adaptive_mix {memory}", adaptive_mix=memory)
    return Variant(f"{RING},packed={weight}", 1, note,
                   {**job, "compress": "topk:0.01"})


def on_blobs(note: str, **keys: object) -> Variant:
    return Variant(RING, 100, note, {**BLOBS, **optimizer(note, **keys)[1]})


PROXIMAL = Experiment(
    "The proximal term",
    [Variant("local:steps=50", 3, *optimizer(f"proximal {u}", proximal=u))
     for u in (0, 1)])
NORMALIZED = Experiment(
    "Normalized steps on separable data",
    [on_blobs("plain"), on_blobs("tracking", tracking=True),
     on_blobs("tracking and normalize", tracking=True, normalize=True)],
    workers=8, alpha=0)
MERGED = {
    "mix-momentum": Experiment(
        "The momentum of mixes",
        [Variant(OVERLAP, 1, "no momentum"), *map(of_mixes, (1, 0.5, 0))],
        workers=8, lr=0.02),
    "accumulate": Experiment(
        "Adam with accumulated moments",
        [accumulating(1), accumulating(4)], workers=8),
    "adaptive-mix": Experiment(
        "Adaptive rates of compressed mixes",
        [packed(0.1, 0), packed(0.001, 0.999)], workers=8, alpha=0.5),
}


def get_pushes(runs: Runs, e: Experiment, v: Variant, seed: int) -> list[Json]:
    """Returns those of a live run; virtual time does not record them."""
    run = runs.folder / "run"
    shutil.rmtree(run, ignore_errors=True)
    runs.ebsp_with_data("train", runs.job_file(e, v), "--quiet", "-r", run,
                        f"--set=seed={seed}")
    with (run / "events.jsonl").open() as lines:
        return [x for x in map(json.loads, lines) if x["event"] == "push"]


def get_first_distance(pushes: list[Json]) -> float:
    """Returns the mean length of the deltas of the first two rounds."""
    return float(statistics.mean(x["norm"] for x in pushes
                                 if x["iteration"] <= 2))


def proximal_rows(runs: Runs) -> Iterator[list[str]]:
    for v in PROXIMAL.variants:
        short = replace(v, epochs=1)
        distances = [get_first_distance(get_pushes(runs, PROXIMAL, short, s))
                     for s in runs.seeds]
        yield [v.label(), runs.interval(distances, 2),
               runs.accuracy(runs.bench(PROXIMAL, v))]


def get_last_loss(pushes: list[Json]) -> float:
    """Returns the mean of each worker's last loss, that on its whole shard."""
    return float(statistics.mean({x["rank"]: x["loss"]
                                  for x in pushes}.values()))


def normalized_rows(runs: Runs) -> Iterator[list[str]]:
    for v in NORMALIZED.variants:
        losses = [get_last_loss(get_pushes(runs, NORMALIZED, v, seed))
                  for seed in runs.seeds]
        yield [v.label(), f"{min(losses):.1e}", f"{max(losses):.1e}"]


def merged_rows(e: Experiment, runs: Runs) -> Iterator[list[str]]:
    for v in e.variants:
        yield [v.label(), runs.accuracy(runs.bench(e, v))]


TABLES = [
    Table("proximal", PROXIMAL.heading,
          ["policy", "distance", "accuracy, %"], proximal_rows),
    Table("normalize", NORMALIZED.heading,
          ["policy", "least training loss", "largest"], normalized_rows),
    *(Table(name, e.heading, ["policy", "accuracy, %"],
            partial(merged_rows, e)) for name, e in MERGED.items()),
]
