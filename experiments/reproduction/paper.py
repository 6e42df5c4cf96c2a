# SPDX-License-Identifier: Apache-2.0
"""The part "paper": the raw tables, and all of the page but two sections."""
import os

from pages import table

from . import page
from .claims import findings
from .curves import figure
from .plan import (CONVENTIONS, ELASTIC, NETWORKS, Bench, Json, Options,
                   conventions, scenarios)
from .results import groups, interval, number, told_speedup
from .runs import live, run, simulate, train, train_rates


def matrix(bench: Bench, scenario: str, convention: str) -> str:
    rows = []
    for policy, g in groups(bench, scenario, convention).items():
        reached = (f"{interval(g['target_seconds'], 1)}"
                   + (f" ({g['censored']} never)" if g["censored"] else ""))
        diverged = f" ({g['diverged']} diverged)" if g["diverged"] else ""
        rows.append([f"`{policy}`", reached, told_speedup(g),
                     interval(g["final_accuracy"], 1, 100) + diverged,
                     number(g["samples_per_second"]["mean"], 0),
                     number(g["waiting_share"]["mean"], 1, 100),
                     number(g["mean_staleness"]["mean"], 1)])
    return table(["policy", f"s to {100 * bench['target_accuracy']:g} %",
                  "speedup over bsp", "final accuracy, %", "samples/s",
                  "waiting, %", "staleness"], rows)


def simulated(rows: list[Json], bsp: float) -> str:
    out = []
    for r in rows:
        out.append([f"`{r['policy']}`",
                    number(r["samples_per_second"] / bsp, 2),
                    number(r["waiting_share"], 1, 100),
                    number(r["superstep_iterations"], 1),
                    number(r["superstep_ms"], 0),
                    number(r["mean_staleness"], 1), str(r["max_gap"])])
    return table(["policy", "throughput, bsp = 1", "waiting, %",
                  "iterations a superstep", "ms a superstep", "staleness",
                  "largest gap"], out)


def degenerate(o: Options) -> str:
    variants = ["bsp", "asp", ELASTIC[0], ELASTIC[2], ELASTIC[4]] + [
        f"elasticbsp:lookahead={r},objective={x}"
        for r in (15, 60, 240) for x in ("rate", "waste")] + [
        "elasticbsp:lookahead=15,objective=waste,predictor=ewma",
        "elasticbsp:lookahead=15,objective=waste,predictor=median"]
    text = []
    for title, n, speeds in (
            ("64 near-equal workers, 2 % jitter", 64,
             "all:lognormal(100,0.02)"),
            ("10 unequal workers", 10,
             "all:lognormal(100,0.05);0:lognormal(300,0.05);"
             "1:lognormal(220,0.05);2:lognormal(150,0.05)"),
            ("4 workers of exactly constant speeds, one 3 times slower", 4,
             "all:100;0:300")):
        rows = simulate(o, n, speeds, variants)
        text += [f"### {title}", "",
                 simulated(rows, rows[0]["samples_per_second"]), ""]
    return "\n".join(text)


def compose(o: Options, benches: dict[str, Bench], rates: dict[float, Bench],
            measured: list[Bench]) -> str:
    text = ["# The paper's experiments again", "",
            "This page repeats the experiments of the ElasticBSP paper (arXiv "
            "2001.01347), and compares its policy with the others of ebsp. "
            "`experiments/reproduce --data DIR` makes its tables, and [those "
            f"of each policy and scenario]({page.link(o.out, o.raw)}) with "
            "their figures.", "",
            "Unless a section says otherwise, 4 workers compute real "
            f"gradients in virtual time, with {o.seeds} seeds. An iteration "
            "of a normal worker takes 100 ms. Figures in parentheses are "
            "intervals of 95 %.", "",
            "The runs follow one of two conventions. In the *published* one, "
            "every update of the server has the same learning rate, and "
            "schedules count updates. In the *corrected* one, every sample "
            "has the same learning rate, and schedules count samples.", ""]
    text += [page.read_section(o, page.SUMMARY), "",
             page.read_section(o, page.BALANCE), ""]
    return "\n".join(text + findings(o, benches, rates, measured))


def compose_raw(o: Options, benches: dict[str, Bench]) -> str:
    text = ["# The paper's experiments: all tables", "",
            "`experiments/reproduce` makes this page. "
            f"[The summary]({page.link(o.raw, o.out)}) has the method and the "
            "conclusions.", ""]
    text += ["## Where the paper's objective degenerates, and what ours gain",
             "", "These runs are simulated without training. A superstep is "
             "the time from one barrier to the next.", "",
             degenerate(o)]
    for name, bench in benches.items():
        n = NETWORKS[name]
        images = max(c["samples"] or 0 for c in bench["cells"]) // (
            n["epochs"])
        text += [f"## {n['title'] if o.data else 'LeNet-5 on digits'}, "
                 f"{images:,} images, {n['epochs']} epoch"
                 f"{'s' if n['epochs'] > 1 else ''}", ""]
        for scenario in scenarios(o, name):
            for convention in conventions(o, name):
                text += [f"### {name}: {scenario}, "
                         f"{CONVENTIONS[convention]} convention", "",
                         matrix(bench, scenario, convention), "",
                         figure(o, name, bench, scenario, convention)]
    return "\n".join(text)


def make_paper(o: Options) -> None:
    benches = {name: train(o, name) for name in o.networks if name != "mlp"}
    rates = train_rates(o) if "mlp" in o.networks else {}
    if o.train_only:
        return
    page.write(o.out, compose(o, benches, rates, live(o)))
    page.write(o.raw, compose_raw(o, benches))
    for name in benches:
        run([o.ebsp, "report", os.path.join(o.work, name)])
