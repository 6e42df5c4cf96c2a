# SPDX-License-Identifier: Apache-2.0
"""Several models on the same workers (FedAST)."""
import json
from collections.abc import Iterator
from dataclasses import replace

from mnist import Experiment, Json, Variant, ramp
from runs import Runs, Table

WORKERS = 16
EPOCHS = 20  # at most
EVEN = Experiment("", [], target=0.9, workers=WORKERS, alpha=0)
SKEWED = replace(EVEN, target=0.86, alpha=0.1)


def train(runs: Runs, policy: str, seed: int) -> list[Json]:
    """Returns the results of the model on even data and of the other one."""
    files = [runs.job_file(e, Variant(policy, EPOCHS, job={
        "name": name, "target_accuracy": e.target}))
        for name, e in (("a", EVEN), ("b", SKEWED))]
    job = runs.folder / "both.json"
    job.write_text(json.dumps({"models": [file.name for file in files]}))
    result = runs.ebsp_with_data(
        "simulate", job, "--quiet", "--json", f"--policy={policy}",
        f"--seed={seed}", f"--speeds={ramp(WORKERS, 10)}")
    models: list[Json] = json.loads(result)[0]["models"]
    return models


def share_of_second(models: list[Json]) -> float:
    """Returns b's share of the samples until the first model has ended."""
    until = min(model["seconds"] for model in models)
    a, b = (max((point["samples"] for point in model["evaluations"]
                 if point["seconds"] <= until), default=1) for model in models)
    return float(b / (a + b))


def steps_to_target(runs: Runs, results: list[Json]) -> str:
    """A step of the fastest worker takes a millisecond."""
    return runs.interval(1000 * model["seconds"] for model in results
                         if model["reached_target"])


def rows(runs: Runs) -> Iterator[list[str]]:
    for allocate in ("equal", "spread"):
        policy = f"fedbuff:age=0,allocate={allocate}"
        results = [train(runs, policy, seed) for seed in runs.seeds]
        yield [f"`{policy}`",
               runs.interval(100 * share_of_second(r) for r in results),
               *(steps_to_target(runs, [r[m] for r in results])
                 for m in range(2))]


TABLES = [Table("models", "Dividing the workers between two models",
                ["policy", "b's share of the samples while both train, %",
                 "time until a has 90 %", "time until b has 86 %"], rows)]
