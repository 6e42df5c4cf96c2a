# SPDX-License-Identifier: Apache-2.0
"""The part "balance": mini-batches that fit the machines."""
import os
import statistics

import advice
from pages import table

from . import page
from .plan import Bench, Json, Options
from .results import best, groups, interval, number, told_speedup
from .runs import simulate

SIZING = ["balance", "elasticbsp:balance=1"]
CONSTANT_SPEEDS = {"equal": "all:100", "one 2 times slower": "all:100;0:200",
                   "one 3 times slower": "all:100;0:300",
                   "two 1.8 times slower": "all:100;0-1:180"}
LIVE_WORKERS = [2, 4]


def balance_train(o: Options, network: str, baseline: str = "bsp") -> Bench:
    others = [p for p in advice.POLICIES if p != baseline]
    scenarios = advice.SCENARIOS[:2 if o.quick else 5]
    return advice.train(o, network, [baseline] + others, scenarios,
                        o.balance_seeds)


def balance_rows(bench: Bench) -> dict[str, Json]:
    return {s["name"]: groups(bench, s["name"], "job")
            for s in bench["scenarios"]}


def balance_times(bench: Bench) -> str:
    def told(g: Json) -> str:
        never = f" ({g['censored']} never)" if g["censored"] else ""
        return (f"{number(g['target_seconds']['mean'])} s{never}, "
                f"{number(g['final_accuracy']['mean'], 1, 100)} %")
    return table(["machines"] + [f"`{p}`" for p in bench["policies"]],
                 [[scenario] + [told(g) for g in row.values()]
                  for scenario, row in balance_rows(bench).items()])


def balance_rivals(o: Options, network: str, bench: Bench) -> str:
    """Against the soonest of the other policies, and against bsp's end."""
    rows = []
    for scenario, row in balance_rows(bench).items():
        rival = best(bench, scenario, "job",
                     [p for p in row if p not in SIZING]) or "bsp"
        paired = groups(balance_train(o, network, rival), scenario, "job")
        told: dict[tuple[str, ...], list[str]] = {}
        for p in SIZING:
            share = (row[p]["samples_per_second"]["mean"] /
                     row["asp"]["samples_per_second"]["mean"])
            figures = (told_speedup(paired[p]),
                       interval(row[p]["against"]["final_accuracy"], 2, 100),
                       number(share, 1, 100))
            told.setdefault(figures, []).append(p)
        rows += [[scenario, "both" if who == SIZING else f"`{who[0]}`",
                  f"`{rival}`", *what] for what, who in told.items()]
    return table(["machines", "policy", "soonest of the others",
                  "speedup over that", "final accuracy less bsp's, points",
                  "% of asp's samples/s"], rows)


def balance_throughput(o: Options) -> str:
    others = [p for p in advice.POLICIES if p != "asp"]
    rows = []
    for title, speeds in CONSTANT_SPEEDS.items():
        asp, *rates = (r["samples_per_second"] for r in simulate(
            o, 4, speeds, ["asp"] + others, ["--batch", "64"]))
        rows.append([title] + [number(r / asp, 1, 100) for r in rates])
    return table(["machines"] + [f"`{p}`" for p in others], rows)


def balance_live(o: Options, network: str) -> str:
    rows = []
    for n in LIVE_WORKERS:
        images = 32 * n * (10 if o.quick else 120)
        more = ["-n", str(n), "-p", "bsp,balance", "--set", "eval_every=0",
                "--set", f"global_batch={32 * n}",
                "--set", f"data.limit_train={images}",
                "--scenario", advice.scenario_file("one-3x-slow"),
                "-o", os.path.join(o.work, f"balance-live-{n}")]
        # A seed more each time: so the policies take turns.
        for seeds in range(1, o.seeds + 1):
            bench = advice.ask(o, "bench", network,
                               more + ["--seeds", str(seeds)])
        bsp, ours = ([c["samples_per_second"] for c in bench["cells"]
                      if c["policy"] == p] for p in bench["policies"])
        ratios = [a / b for a, b in zip(ours, bsp)]
        rows.append([str(n), number(statistics.median(bsp), 0),
                     number(statistics.median(ours), 0),
                     f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to "
                     f"{max(ratios):.2f})", number(3 - 2 / n)])
    return table(["workers", "`bsp`, samples/s", "`balance`",
                  "ratio (least to most)", "bound"], rows)


def balance_section(o: Options, benches: dict[str, Bench]) -> str:
    text = [f"## {page.BALANCE}",
            "`experiments/reproduce --part balance --data DIR` makes this "
            "section. 4 workers train in virtual time with the optimizers of "
            f"the installed jobs, with {o.balance_seeds} seeds from "
            f"{advice.FIRST_SEED} on. An iteration with the job's mini-batch "
            "takes a normal worker 100 ms, of which 10 do not depend on the "
            "samples. The figures are means over the seeds, and the intervals "
            "of 95 % compare runs of the same seed. *Both* stands for "
            "`balance` and `elasticbsp:balance=1`, where their figures are "
            "equal."]
    for network, bench in benches.items():
        n = advice.NETWORKS[network]
        text += [f"### {n.job}: time to {100 * n.target:g} %, final accuracy",
                 f"One epoch of {n.images:,} images, `global_batch` "
                 f"{n.global_batch}; {round(1 / n.eval_every)} evaluations on "
                 f"{advice.TEST_IMAGES:,} test images.",
                 balance_times(bench), balance_rivals(o, network, bench)]
    return "\n\n".join(text + [
        "### Throughput with constant speeds",
        "In % of asp's samples/s, simulated with mini-batches of 64.",
        balance_throughput(o),
        "### Live, one worker 3 times slower",
        "Worker processes train LeNet-5, paced at 100 ms for 32 samples. The "
        f"policies take turns, and the figures are medians of {o.seeds} runs. "
        "The bound follows from the speeds: n workers together are as fast as "
        "n - 2/3 normal ones, and bsp uses only n/3.",
        balance_live(o, next(iter(benches)))])


def make_balance(o: Options) -> None:
    networks = o.networks if o.data and not o.quick else ["digits"]
    benches = {name: balance_train(o, name) for name in networks
               if name in advice.NETWORKS}
    if o.train_only or not benches:
        return
    page.write_section(o, page.BALANCE, balance_section(o, benches))
