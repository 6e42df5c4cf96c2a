# SPDX-License-Identifier: Apache-2.0
"""The experiments of docs/few-sync.md on MNIST, in virtual time."""
from collections.abc import Iterator
from functools import partial

from mnist import PACE_MS, Experiment, Json, Variant, each, ramp
from runs import Runs, Table


def with_outer(policy: str, epochs: int) -> Variant:
    outer = {"lr": 0.7, "momentum": 0.9, "nesterov": True}
    return Variant(policy, epochs, "with outer", {"outer": outer})


PERIODIC = f"fedbuff:period={10 * PACE_MS},decay=exponential,age="
SALF = f"salf:deadline={PACE_MS}"
EXPERIMENTS = {
    "local": Experiment(
        "Local steps",
        [Variant("bsp", 4), Variant("local:steps=10", 7),
         with_outer("local:steps=10", 3)], 0.9),
    "outer": Experiment(
        "An outer optimizer for long rounds",
        [Variant("local:steps=50", 5),
         with_outer("local:steps=50", 5)]),
    "sampled": Experiment(
        "A tenth of the workers in each round",
        [Variant("local:share=0.1,steps=1", 3),
         Variant("local:share=0.1,epochs=1", 3),
         Variant("local:share=0.1,epochs=5", 6)],
        0.9, workers=100, alpha=0.5),
    "equal-time": Experiment(
        "Rounds of equal time, or no rounds",
        each(4, "local:steps=10",
             f"local:limit={30 * PACE_MS},weight=equal",
             "fedbuff:k=8"), 0.88, slow=ramp(16, 10)),
    "blend": Experiment(
        "Blending models of different ages",
        each(5, "blend:age=0", "blend", "blend:refresh=0.3"),
        0.86, slow=ramp(16, 10)),
    "ages": Experiment(
        "Weights by age in fedbuff",
        each(5, PERIODIC + "0.6", PERIODIC + "1", PERIODIC + "1.5"),
        0.88, workers=40, slow=ramp(40, 10)),
    "threshold": Experiment(
        "Synchronizing at a threshold",
        each(5, "local:steps=10", "local:threshold=1"), alpha=0),
    "elastic": Experiment(
        "Elastic averaging",
        each(5, "blend:elastic=0.9"), alpha=0),
    "kasync": Experiment(
        "Not waiting for the last workers",
        each(2, "bsp", "kasync:norm=0.8"), 0.9, alpha=0.5, lr=0.2,
        slow="all:lognormal(1,0.5)"),
    "salf": Experiment(
        "Partial gradients of slow workers",
        [Variant("backup:k=3", 1), Variant(SALF, 10),
         Variant(SALF + ",divide=all", 10),
         Variant("bsp", 10, "nobody is slow", slow="all:1"),
         Variant(SALF, 3, "slow by turns",
                 slow="all:uniform(0.8,2.8)")],
        workers=30, slow="all:2;0:1;1:1;2:1"),
    "subnets": Experiment(
        "Subnets",
        each(2, "local:steps=20", "subnet"), workers=4, alpha=0),
    "narrow": Experiment(
        "Narrower subnets",
        each(4, "subnet:keep=1", "subnet:keep=0.75",
             "subnet:keep=0.5"),
        0.88, alpha=0.5, lr=0.05, slow=ramp(16, 4)),
    "cycle": Experiment(
        "A falling learning rate within a round",
        each(4, "local:steps=200", "local:steps=200,cycle=0.25"),
        workers=5),
}


def columns(runs: Runs, e: Experiment, cells: list[Json]) -> list[str]:
    """Time and traffic until the target, or else the end; last accuracy."""
    until = "target_seconds" if e.target else "seconds"
    done = [c for c in cells if c["status"] == "done"]
    there = [c for c in done if c[until] is not None]
    steps = [c[until] * 1000 / PACE_MS for c in there]
    megabytes = [(c["bytes_pushed"] + c["bytes_pulled"]) / 1e6
                 * c[until] / c["seconds"] for c in there]
    accuracy = [100 * c["final_accuracy"] for c in done]
    return [f"{100 * e.target:.0f} %" if e.target else "end",
            runs.interval(steps), runs.interval(megabytes),
            runs.interval(accuracy, 1)]


def rows(e: Experiment, runs: Runs) -> Iterator[list[str]]:
    for v in e.variants:
        yield [v.label(), str(v.epochs), *columns(runs, e, runs.bench(e, v))]


HEAD = ["policy", "epochs", "until", "time", "MB", "last accuracy, %"]
TABLES = [Table(name, e.heading, HEAD, partial(rows, e))
          for name, e in EXPERIMENTS.items()]
