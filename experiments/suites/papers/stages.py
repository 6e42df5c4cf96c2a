# SPDX-License-Identifier: Apache-2.0
"""The policy swarm: wiring and moves, compressed values, and live speed."""
import json
import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from mnist import PACE_MS, Experiment, Json, Variant
from runs import Runs, Table

ROUND = 32
DYNAMIC = {"assignment": {"type": "dynamic"}}
# The first two of three equal stages repeat their forward pass, a third of
# their work.
WORK = 1 + 2 / 9


def dense(*units: int) -> list[Json]:
    layers: list[Json] = []
    for n in units:
        layers += [{"type": "dense", "units": n}, {"type": "relu"}]
    return [*layers[:-1], {"type": "softmax_cross_entropy"}]


def equal_stages(rounds: int) -> Json:
    """A job of which only the times matter."""
    return {**DYNAMIC, "input": [64], "layers": dense(64, 64, 64), "batch": 1,
            "data": {"type": "blobs", "features": 64, "classes": 64,
                     "train": rounds * ROUND, "test": 64},
            "pipeline": {"stages": 3, "round": ROUND}}


def wiring(runs: Runs) -> Iterator[list[str]]:
    e = Experiment("", [], workers=12, slow="9-11:8", scenario={
        "kill": [{"rank": rank, "at": 0.2} for rank in (0, 3)]})
    bound = ROUND * WORK * (20 / (9 + 3 / 8) + 80 / (7 + 3 / 8))
    for policy in ("swarm:wiring=idle,gain=0", "swarm:gain=0", "swarm"):
        v = Variant(policy, 1, job=equal_stages(100))
        times = [1000 * cell["seconds"] / PACE_MS for cell in runs.bench(e, v)]
        yield [v.label(), runs.interval(times),
               runs.interval([100 * bound / time for time in times])]


def values(runs: Runs) -> Iterator[list[str]]:
    e = Experiment("", [], workers=6)
    whole: Json = {**DYNAMIC, "layers": dense(128, 128, 10)}
    v = Variant("bsp", 2, "with 32 workers", {**whole, "workers": ROUND})
    yield [v.label(), runs.accuracy(runs.bench(e, v)), "–"]
    for codec in ("none", "int8"):
        v = Variant("swarm", 2, f"with `{codec}`", {**whole, "pipeline": {
            "stages": ["fc2", "fc3"], "round": ROUND, "compress": codec}})
        job = json.loads(runs.ebsp("inspect", "--json", runs.job_file(e, v)))
        yield [v.label(), runs.accuracy(runs.bench(e, v)),
               str(job["stages"][1]["value_bytes"])]


def time_live(runs: Runs, slowness: list[int], length: int) -> Iterator[float]:
    """Starts a run for each seed.  Returns their speeds in % of the bound."""
    pace_ms, rounds = (1, 1) if runs.quick else (600, 256 // length)
    job = equal_stages(rounds * length // ROUND)
    job["pipeline"]["round"] = length
    path = runs.job_file(Experiment("", [], workers=len(slowness)),
                         Variant("swarm", 1, job=job))
    slow = ";".join(f"{rank}:{factor}" for rank, factor in enumerate(slowness))
    bound = rounds * length * WORK / sum(1000 / pace_ms / f for f in slowness)

    def share(seed: int) -> float:
        run = runs.folder / f"run-{length}-{seed}"
        shutil.rmtree(run, ignore_errors=True)
        runs.ebsp("train", path, "--quiet", f"--run-dir={run}",
                  f"--set=seed={seed}", f"--pace={pace_ms}", f"--slow={slow}")
        summary = json.loads((run / "summary.json").read_text())
        return 100 * bound / float(summary["wall_seconds"])

    # The workers sleep nearly always, so the runs do not hinder each other.
    return ThreadPoolExecutor(len(runs.seeds)).map(share, runs.seeds)


def speed(runs: Runs) -> Iterator[list[str]]:
    for slowness in ([1, 1, 1], [1, 1, 1, 2, 2, 2], [1, 1, 2, 2, 4, 4, 8]):
        started = [time_live(runs, slowness, length) for length in (32, 64)]
        yield [", ".join(map(str, slowness)), *map(runs.interval, started)]


TABLES = [
    Table("swarm-wiring", "Wiring and moves",
          ["policy", "time", "speed, % of the bound"], wiring),
    Table("swarm-values", "Compressed values",
          ["policy", "accuracy, %", "bytes of a value"], values),
    Table("swarm-speed", "The speed of live runs",
          ["step times of the workers", "rounds of 32, % of the bound",
           "rounds of 64, % of the bound"], speed),
]
