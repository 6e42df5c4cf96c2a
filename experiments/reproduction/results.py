# SPDX-License-Identifier: Apache-2.0
"""Finds figures in a bench.json, and puts them into words."""
from .plan import Bench, Json


def number(v: float | None, digits: int = 1, scale: float = 1.0) -> str:
    return "-" if v is None else f"{v * scale:.{digits}f}"


def interval(v: Json | None, digits: int = 1, scale: float = 1.0) -> str:
    """Returns the mean, and its interval if it has one."""
    if v is None or v["mean"] is None:
        return "-"
    text = number(v["mean"], digits, scale)
    if v["low"] is None:
        return text
    return (f"{text} ({number(v['low'], digits, scale)} to "
            f"{number(v['high'], digits, scale)})")


def groups(bench: Bench, scenario: str, convention: str) -> dict[str, Json]:
    return {g["policy"]: g for g in bench["groups"] if
            g["scenario"] == scenario and g["convention"] == convention}


def cells(bench: Bench, scenario: str, convention: str,
          policy: str) -> dict[int, Json]:
    return {c["seed"]: c for c in bench["cells"] if
            (c["scenario"], c["convention"], c["policy"]) ==
            (scenario, convention, policy)}


def short(policy: str) -> str:
    return (policy.replace("elasticbsp:", "").replace("lookahead=", "R=")
            .replace("predictor=", "").replace("objective=", "")
            .replace("staleness=", "").replace("backups=", ""))


def speedup(g: Json) -> float | None:
    a = g["against"]
    return a["speedup"]["mean"] if a else 1.0


def told_speedup(g: Json) -> str:
    a = g["against"]
    if a is None:
        return "1"
    if a["speedup"]["mean"] is None:
        return "-"
    text = interval(a["speedup"], 2)
    if a["speedup"]["verdict"] == "within noise":
        text += ", within noise"
    if a["speedup"]["left_out"]:
        text += f", {a['speedup']['left_out']} of {g['runs']} seeds left out"
    return text


def best(bench: Bench, scenario: str, convention: str,
         among: list[str]) -> str | None:
    """Returns the fastest policy that reached the target with every seed."""
    all_ = groups(bench, scenario, convention)
    there = [p for p in among if p in all_ and all_[p]["reached"] and
             not all_[p]["censored"] and not all_[p]["diverged"]]
    seconds = {p: float(all_[p]["target_seconds"]["mean"]) for p in there}
    return min(seconds, key=seconds.__getitem__) if seconds else None
