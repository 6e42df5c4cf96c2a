# SPDX-License-Identifier: Apache-2.0
"""Three of 16 workers lie."""
import json
import statistics
from collections.abc import Iterator

from mnist import Experiment, Json, Variant
from runs import Runs, Table

DIVERGED = 9  # the exit status
LIARS = 3
LIE = {"emulate": {"lie": f"0-{LIARS - 1}:flip(10)"}}
JOBS: dict[str, Json] = {
    "nobody lies": {},
    "`mean`": LIE,
    **{f"`{name}`": {**LIE, "aggregate": {"type": name}}
       for name in ("median", "trimmed", "clip")},
    "`mean`, `verify` 1": {**LIE, "faults": {"verify": 1}},
    "`median`, `verify` 0.1": {**LIE, "aggregate": {"type": "median"},
                               "faults": {"verify": 0.1}},
}


def simulate(runs: Runs, job: Json) -> list[Json]:
    """Returns the result of each seed that does not diverge."""
    v = Variant("bsp", 1, job={"assignment": {"type": "dynamic"}, **job})
    path = runs.job_file(Experiment("", [v]), v)
    results = []
    for seed in runs.seeds:
        try:
            results += json.loads(runs.ebsp_with_data(
                "simulate", "--train", path, "--speeds=1", "--quiet", "--json",
                f"--seed={seed}"))
        except SystemExit as failure:
            if failure.code != DIVERGED:
                raise
    return results


def suspicion(runs: Runs, results: list[Json], ranks: slice) -> str:
    if not results or "suspicion" not in results[0]:
        return "–"
    means = [[x for x in r["suspicion"][ranks] if x is not None]
             for r in results]
    return runs.interval((statistics.mean(m) for m in means if m), 1)


def rows(runs: Runs) -> Iterator[list[str]]:
    for label, job in JOBS.items():
        results = simulate(runs, job)
        accuracies = [100 * r["test_accuracy"] for r in results]
        yield [label,
               runs.interval(accuracies, 1) if results else "diverges",
               suspicion(runs, results, slice(LIARS)),
               suspicion(runs, results, slice(LIARS, None))]


TABLES = [Table("liars", "Three liars among 16 workers",
                ["update", "accuracy, %", "suspicion of the liars",
                 "of the others"], rows)]
