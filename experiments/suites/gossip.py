# SPDX-License-Identifier: Apache-2.0
"""The experiments of docs/gossip.md, in virtual time."""
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from mnist import PACE_MS, Experiment, Json, Variant, each
from runs import Runs, Table

Figures = dict[str, float]  # of one run, by column

DIGITS = {"own": 1, "merged": 1, "MB": 0, "time": 0, "distance": 3}
RING = "gossip:topology=ring"
COMPLETE = "gossip:topology=complete"
ALONE = "gossip:share=0"
ALTERNATING = "gossip:topology=alternating,overlap=1"
APART = ALTERNATING + ",consensus=3"
SAMPLED = "local:share=0.2,quorum=0.8,steps=5"
COSINE: Json = {"schedule": {"type": "cosine"}}
HIGH_COSINE = {**COSINE, "optimizer": {"lr": 0.5}}
OFTEN = {"eval_every": 0.0625}


def with_sgd(note: str, **keys: object) -> Variant:
    return Variant(RING, 3, note, {"optimizer": {"lr": 0.1, **keys}})


def packed(share: float, weight: float) -> Variant:
    return Variant(f"{RING},packed={weight}", 3, f"top {share:.0%}",
                   {"compress": f"topk:{share}"})


EXPERIMENTS = {
    "topologies": Experiment(
        "Topologies",
        each(3, RING, "gossip:topology=hypercube", COMPLETE),
        alpha=0.05, lr=0.3),
    "momentum": Experiment(
        "Momentum and gradient tracking",
        [with_sgd("own momentum", momentum=0.9),
         with_sgd("quasi-global", momentum=0.9,
                  momentum_of="movement"),
         Variant(RING, 3, "DecentLaM",
                 {"outer": {"momentum": 0.9, "scaled": True}}),
         with_sgd("tracking, rate 0.5", lr=0.5, tracking=True)],
        alpha=0.02),
    "rare": Experiment(
        "Rare exchanges",
        each(5, ALONE, "gossip:share=0.2"), lr=0.2),
    "merge": Experiment(
        "Exchanges at the start or at the end",
        each(5, ALONE + ",merge_from=0,merge_to=0.05",
             ALONE + ",merge_from=0.95"), lr=0.2),
    "varying": Experiment(
        "Step times that vary",
        each(2, "bsp", "gossip", "gossip:overlap=1"),
        slow="all:lognormal(1,0.5)"),
    "slow": Experiment(
        "One slow worker",
        [Variant(policy, 3, job=OFTEN) for policy in
         ("bsp", "adpsgd", "adpsgd:exchange=pull")],
        0.9, alpha=0.5, lr=0.2, slow="0:5"),
    "compressed": Experiment(
        "Compressed exchanges",
        [Variant(RING, 3), packed(0.1, 0.4), packed(0.01, 0.1),
         packed(0.01, 0.4)], alpha=0.5, lr=0.2),
    "lost": Experiment(
        "Lost exchanges",
        each(3, RING, RING + ",loss=0.5", RING + ",loss=0.8"),
        alpha=0.5, lr=0.2),
    "control": Experiment(
        "Controlling the distance",
        each(3, RING, RING + ",control=1", RING + ",control=0.3"),
        alpha=0.05, lr=0.3),
    "apart": Experiment(
        "Keeping the models apart",
        [Variant(ALTERNATING, 5, job=COSINE),
         Variant(APART, 5, job=COSINE),
         Variant(ALTERNATING, 5, "rate 0.5", HIGH_COSINE),
         Variant(APART, 5, "rate 0.5", HIGH_COSINE),
         Variant(ALTERNATING, 40, "40 epochs", COSINE),
         Variant(APART, 40, "40 epochs", COSINE)],
        alpha=0),
    "via-worker": Experiment(
        "A worker in place of the server",
        each(5, SAMPLED, SAMPLED + ",via=worker"), workers=64,
        scenario={"kill": [{"rank": i, "at": (i + 1) / 9}
                           for i in range(8)]}),
    "many": Experiment(
        "Many workers behind links of 1 Gbit/s",
        each(8, "bsp", "gossip", RING, "adpsgd"), workers=64,
        alpha=0.5, lr=0.2, scenario={"bandwidth": 1}),
    "late": Experiment(
        "Mixing a part of the model late",
        each(3, COMPLETE, COMPLETE + ",late=0.5"), alpha=0.5,
        lr=0.3, scenario={"bandwidth": 0.1}),
}


def with_own_models(e: Experiment, v: Variant) -> Variant:
    """Evaluates all models, if there are any and only the end counts."""
    if e.target or not v.policy.startswith(("gossip", "adpsgd")):
        return v
    return replace(v, job={"eval_workers": e.workers, **v.job})


def measure(e: Experiment, cell: Json) -> Figures:
    if cell["status"] != "done":
        return {}
    last = cell["curve"][-1]
    sent = (cell["bytes_exchanged"] if "distance" in last  # no server
            else cell["bytes_pushed"] + cell["bytes_pulled"])
    seconds = cell["target_seconds" if e.target else "seconds"]
    figures = {"merged": 100 * cell["final_accuracy"],
               "MB": sent / e.workers / 1e6}
    if seconds is not None:
        figures["time"] = seconds * 1000 / PACE_MS
    if "own_accuracy" in last:
        figures["own"] = 100 * last["own_accuracy"]
        figures["distance"] = last["distance"]
    return figures


def summarize(runs: Runs, seeds: list[Figures], column: str) -> str:
    values = [figures[column] for figures in seeds if column in figures]
    if values:
        return runs.interval(values, DIGITS[column])
    return "diverges" if column == "merged" else ""


def rows(e: Experiment, runs: Runs) -> Iterator[list[str]]:
    for v in e.variants:
        seeds = [measure(e, cell)
                 for cell in runs.bench(e, with_own_models(e, v))]
        yield [v.label(), *(summarize(runs, seeds, name) for name in DIGITS)]


TABLES = [Table(name, e.heading, ["policy", *DIGITS], partial(rows, e))
          for name, e in EXPERIMENTS.items()]
