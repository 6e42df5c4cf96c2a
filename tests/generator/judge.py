# SPDX-License-Identifier: Apache-2.0
"""Holds the verdict of a run against what the script has saved alone.

The judge uses nothing of the package. It reads what a user sees.
"""
from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass
from enum import Enum

from alone import Reference
from live import Ending
from recipes import Recipe
from results import Result

# A file is right if it is at most so many times as far away as rounding took
# it. The least rounding is that of one number in float32.
MARGIN = 8
LEAST_ROUNDING = 2.0 ** -23

COMPARED, WATCHED = "as the script alone", "no difference found"
VERDICTS = (COMPARED, WATCHED, "not checked", "different")

# A run may fail if it says one of these things.
REMEDIES = (
    r"(what came before:|that the run has had, or) start a new run",
    r"add up to \d+: add a worker",
    r"accumulate more and smaller mini-batches",
    r"join the DataLoader itself",
    r"range\(ebsp\.epoch\(\)(?!.*append to a log)",
)


class Outcome(Enum):
    RIGHT = "right, and the verdict says so"
    MODEST = "right, but the verdict does not say so"
    UNKNOWN = "the same samples, and the verdict claims nothing"
    ADMITTED = "different, and the verdict allows for that"
    UNSEEN_WATCHED = f'"{WATCHED}" despite what no run can see'
    REFUSED = "no result, but a remedy"
    FALSE_COMPARED = f'FALSE "{COMPARED}"'
    FALSE_WATCHED = f'FALSE "{WATCHED}"'
    NO_RESULT = "NEITHER a result nor a remedy"
    BROKEN = "the script FAILS alone"


FAILURES = (Outcome.FALSE_COMPARED, Outcome.FALSE_WATCHED, Outcome.NO_RESULT,
            Outcome.BROKEN)


@dataclass
class Judgement:
    outcome: Outcome
    evidence: str
    verdict: str = ""
    workers: int = 0
    had_fault: bool = False


def _compare_samples(alone: Result, run: Result) -> tuple[bool, str]:
    ours, theirs = dict(Counter(run.visits)), dict(Counter(alone.visits))
    return ours == theirs, f"samples by their visits {ours}, alone {theirs}"


def _compare_files(alone: Reference, run: Result) -> tuple[bool, str]:
    def excess(name: str) -> float:
        return (alone.result.measure_gap(run, name)
                / max(alone.rounding[name], LEAST_ROUNDING))

    worst = max(alone.rounding, key=excess)
    return excess(worst) <= MARGIN, (
        f"{worst} is {alone.result.measure_gap(run, worst):.1e} away, "
        f"by rounding {alone.rounding[worst]:.1e}")


def _find_missing(alone: Result, run: Result) -> str | None:
    return next((x for x in alone.files if not run.files.get(x)), None)


def _compare(recipe: Recipe, alone: Reference,
             run: Result) -> tuple[bool, str]:
    """Returns whether the result is right, and the evidence."""
    if name := _find_missing(alone.result, run):
        return False, f"{name} is missing or damaged"
    if recipe.has("noise"):
        return _compare_samples(alone.result, run)
    return _compare_files(alone, run)


def _judge_right(recipe: Recipe, verdict: str) -> Outcome:
    if verdict.startswith((COMPARED, WATCHED)):
        return Outcome.RIGHT
    return Outcome.UNKNOWN if recipe.has("noise") else Outcome.MODEST


def _judge_wrong(recipe: Recipe, verdict: str, lacks_file: bool) -> Outcome:
    claim, _, exceptions = verdict.partition(", apart from ")
    if not claim.startswith((COMPARED, WATCHED)):
        return Outcome.ADMITTED
    # An idiom excuses other weights, but not other samples or a lost file.
    is_lost = lacks_file and not recipe.has("stops")
    idioms = [] if is_lost or recipe.has("noise") else recipe.idioms
    if any(x.excuse in exceptions for x in idioms if x.excuse):
        return Outcome.ADMITTED
    if claim.startswith(COMPARED):
        return Outcome.FALSE_COMPARED
    traits = {trait for idiom in idioms for trait in idiom.has}
    if "unseen" in traits or traits >= {"memory", "takeover", "trainer"}:
        return Outcome.UNSEEN_WATCHED
    return Outcome.FALSE_WATCHED


def judge(recipe: Recipe, alone: Reference, run: Ending) -> Judgement:
    verdict = "".join(re.findall(r"(?m)^result: (.*)", run.output)[-1:])
    if run.status is None:
        outcome, evidence = Outcome.NO_RESULT, "the run hangs"
    elif run.status or not (verdict.startswith(VERDICTS) and run.result.files):
        helps = any(re.search(x, run.output) for x in REMEDIES)
        outcome = Outcome.REFUSED if helps else Outcome.NO_RESULT
        evidence, verdict = f"the exit status is {run.status}", ""
    else:
        is_right, evidence = _compare(recipe, alone, run.result)
        lacks_file = bool(_find_missing(alone.result, run.result))
        outcome = (_judge_right(recipe, verdict) if is_right
                   else _judge_wrong(recipe, verdict, lacks_file))
    return Judgement(outcome, evidence, verdict, run.workers, run.had_fault)


def summarize(judgements: list[Judgement]) -> str:
    outcomes = Counter(x.outcome for x in judgements)
    right = outcomes[Outcome.RIGHT] + outcomes[Outcome.MODEST]
    rows = [
        (len(judgements), "scripts"),
        *((outcomes[x], x.value) for x in Outcome),
        *((sum(x.verdict.startswith(words) for x in judgements),
           f'ended with "{words}"') for words in VERDICTS),
        (sum(x.workers > 1 for x in judgements), "used more than one worker"),
        (sum(x.had_fault for x in judgements), "went through a fault"),
        (100 * outcomes[Outcome.RIGHT] // max(right, 1),
         "percent of the right results have a verdict that says so")]
    return "\n".join(f"{count:5}  {words}" for count, words in rows)
