# SPDX-License-Identifier: Apache-2.0
"""Compares a program under ebsp with the same program alone."""
from __future__ import annotations

import math
import re
from collections import Counter
from typing import Any

from catalog import Row
from table import FOLDERS, TOLERANCE, find_messages
from trial import Trial

Result = dict[str, Any]  # of one scene, as results.json has it
# A gap may be so many times that between two runs alone with other rounding.
ROUNDING_MARGIN = 3
AGREEING = ("as the script alone", "no difference found",
            "not checked, because the lead's script has repeated its "
            "evaluations")  # which says nothing against the weights
UNCOMPARED = "not checked, because the workers' first losses could not be"


def measure_gap(alone: list[Any], other: list[Any], step: int = -1,
                key: str = "parameters") -> float | None:
    """As a fraction of how far the training alone has come at that step."""
    try:
        vectors = [x[key] for x in (alone[0], alone[step], other[step])]
        if key == "parameters":  # a recorded number stands for a whole stride
            weights = [stride ** 0.5 for size, stride in other[step]["strides"]
                       for _ in range(0, size, stride)]
            if any(len(x) != len(weights) for x in vectors):
                return None
            vectors = [[a * b for a, b in zip(x, weights)] for x in vectors]
        start, expected, got = vectors
        gap = math.dist(expected, got) / math.dist(expected, start)
    except (LookupError, ValueError, ZeroDivisionError):
        return None
    return float(f"{gap:.1g}") if math.isfinite(gap) else None


def measure_gaps(alone: Trial, other: Trial, early: int) -> Result:
    steps, last = alone.read_steps(), other.read_steps()
    gaps = {"early": measure_gap(steps, other.read_steps(0), early),
            "end": measure_gap(steps, last)}
    if steps[0]["statistics"]:
        gaps["statistics"] = measure_gap(steps, last, key="statistics")
    return gaps


def find_first_shared_step(shared: Trial, n_steps: int) -> int:
    """It may be a later one, because the events count all-reduces, and a
    validation in the middle of a step adds one."""
    before = next((x["version"] for x in shared.read_events("push")
                   if x["rank"] and x["samples"]), 0)
    return min(int(before) + 1, n_steps)


def time_run(trial: Trial) -> float:
    """The seconds from the optimizer's first step, which comes after the
    imports, until the program's last layer, step or file."""
    ends = [x["time"] for x in trial.read_records()]
    ends += [x.stat().st_mtime for x in trial.work.rglob("*") if x.is_file()]
    return float(max(ends) - trial.read_steps(0)[0]["time"])


def measure_speed(alone: Trial, shared: Trial) -> Result:
    seconds = time_run(alone), time_run(shared)
    return {"seconds": [round(x, 1) for x in seconds],
            "gain": round(seconds[0] / seconds[1], 2),
            "best_gain": round(find_best_gain(alone.row.parts), 2)}


def find_best_gain(parts: int) -> float:
    """For equal parts and the speeds 1 and 0.5."""
    return parts / min(max(parts - slow, 2 * slow) for slow in range(parts))


def compare(alone: Trial, shared: Trial) -> Result:
    # A message may follow the program's progress bar in the same line.
    lines = [re.sub(r"^.*?(?=ebsp[ \w.]*: )", "", x)
             for x in shared.read_output()]
    verdicts = re.findall(r"(?m)^ *result: (.*)", "\n".join(lines))
    expected, got = Counter(alone.list_files()), Counter(shared.list_files())
    if shared.was_interrupted():
        # When a program is resumed, TensorBoard begins a further file, and a
        # logger of Lightning a further folder.
        got -= Counter(x for x in got if "tfevents" in x and got[x] > 1)
        got -= Counter(x.replace("/version_0", "/version_1")
                       for x in expected if "/version_0" in x)
    if shared.folder.name in ("resume", "kill-lead"):
        got -= Counter(x for x in got if ".earlier-" in x)
    pushes, n_steps = shared.read_events("push"), len(alone.read_steps()) - 1
    early = find_first_shared_step(shared, n_steps)
    return {"status": shared.status, "steps": n_steps,
            "early_step": early, "gaps": measure_gaps(alone, shared, early),
            "samples": [sum(x["samples"] for x in pushes if x["rank"] == rank)
                        for rank in (0, 1)],
            "verdict": FOLDERS.sub("", verdicts[-1]) if verdicts else "",
            "said": [x for x in find_messages(lines)
                     if not x.startswith("result: ")],
            "missing_files": sorted((expected - got).elements()),
            "further_files": sorted((got - expected).elements())}


def has_same_model(result: Result, only_early: bool = False) -> bool:
    """The verdict may leave out the running statistics of BatchNorm."""
    rounding = result.get("rounding", {})
    return all(gap is not None and gap <= max(
        TOLERANCE, ROUNDING_MARGIN * (rounding.get(key) or 0))
        for key, gap in result["gaps"].items()
        if f"running {key}" not in result["verdict"]
        and (key == "early" or not only_early))


def find_faults(row: Row, result: Result) -> list[str]:
    words = "\n".join([*result["said"], result["verdict"]])
    if row.says and not re.search(row.says, words):
        return [f'the run does not say "{row.says}"']
    is_excused, verdict = row.says or row.is_noisy, result["verdict"]
    agreeing = (*AGREEING, *[UNCOMPARED] * row.is_noisy)
    faults = {
        "the run fails": result["status"],
        "a worker computes nothing":
            row.parts > 1 and not all(result["samples"]),
        "the model differs":
            not (has_same_model(result, row.is_chaotic) or is_excused),
        "the verdict doubts the model":
            not (verdict.startswith(agreeing) or row.says),
        "the files differ": result["missing_files"] + result["further_files"]}
    return [name for name, found in faults.items() if found]


def list_shares(shared: Trial) -> list[list[int]]:
    """The samples of both workers in each all-reduce."""
    shares: dict[int, list[int]] = {}
    for x in shared.read_events("push"):
        shares.setdefault(x["version"], [0, 0])[x["rank"]] += x["samples"]
    return [x for x in shares.values() if any(x)]


def find_sharing_faults(row: Row, shared: Trial, result: Result) -> list[str]:
    """A validation in the middle of a step divides its all-reduce in two. The
    program may end in the middle of a step, too."""
    shares = list_shares(shared)
    full = [i for i, x in enumerate(shares) if sum(x) == row.full_step]
    if not full:
        return ["no step has all of its mini-batches"]
    said = "\n".join(result["said"])
    faults = {
        "a worker is lost": shared.read_events("lost") or "removed" in said,
        "something is said to differ": "differ" in said,
        "one worker is said to compute all": "one worker computes" in said,
        "one worker computes a whole step":
            not all(all(shares[i]) for i in full),
        "no validation interrupts a step": full[-1] - full[0] < len(full),
        "the last steps are not full":
            sum(a + b for a, b in shares[full[-1] + 1:]) >= row.full_step}
    return [name for name, found in faults.items() if found]
