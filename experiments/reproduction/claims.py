# SPDX-License-Identifier: Apache-2.0
"""Holds what the paper says against what has come out."""
from collections.abc import Iterator

from pages import table

from .plan import (BEYOND, CONVENTIONS, ELASTIC, LOOKAHEADS, RATE_POLICIES,
                   Bench, Json, Options, conventions, scenarios)
from .results import best, cells, groups, number, short, speedup, told_speedup


def at_least(bench: Bench, scenario: str, convention: str,
             policy: str) -> float:
    """Speedup over a bsp that never reached the target: no less than this."""
    bsp = cells(bench, scenario, convention, "bsp")

    def ran(c: Json) -> float:  # one that diverged has but a curve
        last = (c.get("curve") or [{}])[-1]
        return float(c["seconds"] or last.get("seconds", 0))
    return min(ran(bsp[seed]) / float(c["target_seconds"]) for seed, c in
               cells(bench, scenario, convention, policy).items())


def points_at_same_time(bench: Bench, scenario: str, convention: str,
                        policy: str) -> float | None:
    """Final accuracy of a policy less that of bsp at that moment: of each
    seed, in points."""
    bsp = cells(bench, scenario, convention, "bsp")
    out = []
    for seed, c in cells(bench, scenario, convention, policy).items():
        if c["final_accuracy"] is None or not bsp[seed].get("curve"):
            continue
        before = [e["accuracy"] for e in bsp[seed]["curve"]
                  if e["seconds"] <= c["seconds"]]
        out.append(100 * (c["final_accuracy"] - (before[-1] if before else 0)))
    return sum(out) / len(out) if out else None


def each(o: Options,
         benches: dict[str, Bench]) -> Iterator[tuple[str, Bench, str, str]]:
    for name, bench in benches.items():
        for scenario in scenarios(o, name):
            for convention in conventions(o, name):
                yield name, bench, scenario, convention


def told_best(bench: Bench, scenario: str, convention: str,
              among: list[str]) -> str:
    if not set(among) & set(groups(bench, scenario, convention)):
        return "not run"
    policy = best(bench, scenario, convention, among)
    if policy is None:
        return "target not reached"
    g = groups(bench, scenario, convention)[policy]
    if speedup(g) is None:
        bound = at_least(bench, scenario, convention, policy)
        return f"at least {bound:.2f}, bsp never reached it `{short(policy)}`"
    return f"{told_speedup(g)} `{short(policy)}`"


def claim_speedup(o: Options, benches: dict[str, Bench]) -> str:
    rows = []
    for name, bench, scenario, convention in each(o, benches):
        g = groups(bench, scenario, convention)
        paper = [p for p in ELASTIC if p in g]
        policy = best(bench, scenario, convention, paper) or paper[0]
        final = g[policy]["against"]["final_accuracy"]["mean"]
        rows.append([name, scenario, CONVENTIONS[convention],
                     told_best(bench, scenario, convention, paper),
                     told_best(bench, scenario, convention, BEYOND),
                     told_speedup(g["asp"]),
                     number(points_at_same_time(bench, scenario, convention,
                                                policy)),
                     number(final, 1, 100)])
    return table(["network", "machines", "convention",
                  "the paper's elasticbsp", "our objectives", "asp",
                  "points at the same time", "points at the end"], rows)


def verdict(o: Options, benches: dict[str, Bench], convention: str) -> str:
    """In how many rows does the paper's policy keep the paper's promise?"""
    kept, all_ = [], 0
    for name, bench, scenario, how in each(o, benches):
        if how != convention:
            continue
        all_ += 1
        g = groups(bench, scenario, how)
        policy = best(bench, scenario, how, ELASTIC)
        if policy is None:
            continue
        gain = speedup(g[policy])
        if gain is None:
            if at_least(bench, scenario, how, policy) >= 1.77:
                kept.append(f"{name} {scenario} (bsp never got there)")
        elif gain >= 1.77:
            low = g[policy]["against"]["speedup"]["low"]
            kept.append(f"{name} {scenario}" + (
                "" if low and low >= 1.77 else " (its interval does not)"))
    return (f"{len(kept)} of {all_} rows of the {CONVENTIONS[convention]} "
            "convention reach 1.77" + (": " + ", ".join(kept) if kept else ""))


def claim_lookahead(o: Options, benches: dict[str, Bench]) -> str:
    rows, beyond = [], []
    for name, bench, scenario, convention in each(o, benches):
        g = groups(bench, scenario, convention)
        have = [p for p in ELASTIC if p in g]
        rows.append([name, scenario, CONVENTIONS[convention]] + [
            told_speedup(g[p]) if p in g else "not run" for p in ELASTIC])
        known = {p: gain for p in have if (gain := speedup(g[p])) is not None
                 and not g[p]["against"]["speedup"]["left_out"]}
        early = max((v for p, v in known.items() if p in ELASTIC[:2]),
                    default=None)
        late = max((v for p, v in known.items() if p in ELASTIC[2:]),
                   default=None)
        if early and late:
            beyond.append(late / early)
    text = table(["network", "machines", "convention"] +
                 [f"R = {r}" for r in LOOKAHEADS], rows)
    if beyond:
        text += ("\n\nThe best of R = 60, 120, 240 against the best of 15 and "
                 f"30: {min(beyond):.2f} to {max(beyond):.2f} times as fast, "
                 f"{sum(beyond) / len(beyond):.2f} on average over "
                 f"{len(beyond)} rows.")
    return text


def claim_dense(rates: dict[float, Bench]) -> str:
    rows = []
    for convention, word in CONVENTIONS.items():
        for policy in RATE_POLICIES:
            row = [word, f"`{policy}`"]
            for bench in rates.values():
                g = groups(bench, "equal", convention)[policy]
                text = number(g["final_accuracy"]["mean"], 1, 100)
                if g["diverged"]:
                    text = (f"{g['diverged']} of {g['runs']} diverged"
                            + (f", else {text}" if text != "-" else ""))
                row.append(text)
            rows.append(row)
    return table(["convention", "policy"] + [f"rate {r:g}" for r in rates],
                 rows)


def compare_live(live: list[Bench]) -> str:
    real, virtual = live
    rows = []
    for g in virtual["groups"]:
        r = groups(real, g["scenario"], g["convention"])[g["policy"]]
        a, b = (x["samples_per_second"]["mean"] for x in (r, g))
        rows.append([g["scenario"], f"`{g['policy']}`", number(a, 1),
                     number(b, 1), number(a / b, 3),
                     number(r["waiting_share"]["mean"], 1, 100),
                     number(g["waiting_share"]["mean"], 1, 100),
                     number(r["mean_staleness"]["mean"], 2),
                     number(g["mean_staleness"]["mean"], 2)])
    return table(["machines", "policy", "samples/s live", "virtual", "ratio",
                  "waiting live, %", "virtual", "staleness live", "virtual"],
                 rows)


def findings(o: Options, benches: dict[str, Bench], rates: dict[float, Bench],
             measured: list[Bench]) -> list[str]:
    text = ["## What is confirmed and what is not", "",
            "### 1.77 times faster than bsp, and 12.6 points", "",
            "The first three figures say how many times as fast as bsp a "
            "policy reaches the same accuracy; for elasticbsp the best "
            "variant is shown. The last two are the final accuracy of the "
            "paper's elasticbsp less that of bsp: *at the same time* takes "
            "bsp at the moment when elasticbsp ends, *at the end* takes it "
            "after all its epochs. All are means over the seeds.", "",
            claim_speedup(o, benches), "",
            *[verdict(o, benches, c) + ".\n" for c in CONVENTIONS],
            "### R offers nothing beyond 30", "",
            "The figures say how many times as fast as bsp elasticbsp is with "
            "the lookahead R.", "",
            claim_lookahead(o, benches), ""]
    if rates:
        text += ["### SSP and ASP fail where dense layers are large", "",
                 "An MLP (784-512-512-10, momentum 0.9), one epoch of MNIST, "
                 "4 equal workers: final test accuracy in % at rising "
                 "learning rates. In the corrected convention bsp steps four "
                 "times as far with the mean of four gradients.", "",
                 claim_dense(rates), ""]
    if measured:
        text += ["### Do live runs take the time that virtual time says?", "",
                 "LeNet-5, 4 worker processes paced at 100 ms, the one slow "
                 "one by `--slow`, against the same runs in virtual time.", "",
                 compare_live(measured), ""]
    return text
