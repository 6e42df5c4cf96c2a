# SPDX-License-Identifier: Apache-2.0
"""Holds the verdict of a run against what the script saves and prints alone.

The judge uses nothing of the package. It reads what a user sees.
"""
from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass
from enum import Enum

from alone import Reference
from lines import find_difference, read_lines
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
    r"add up to \d+: add a worker",
    r"accumulate more and smaller mini-batches",
    r"join the DataLoader itself",
    r"range\(ebsp\.epoch\(\)(?!.*append to a log)",
)
# This is no remedy for an unchanged loop, which has to resume.
NEW_RUN = r"(what came before:|that the run has had, or) start a new run"


class Outcome(Enum):
    RIGHT = "right, and the verdict says so"
    MODEST = "right, but the verdict does not say so"
    UNKNOWN = "the same samples, and the verdict claims nothing"
    ADMITTED = "different, and the verdict allows for that"
    UNSEEN_WATCHED = f'"{WATCHED}" despite what no run can see'
    REFUSED = "no result, but a remedy"
    FALSE_COMPARED = f'FALSE "{COMPARED}"'
    FALSE_WATCHED = f'FALSE "{WATCHED}"'
    SPOILT = "an unchanged loop DIFFERS, and the verdict names no cause"
    NO_RESULT = "NEITHER a result nor a remedy"
    BROKEN = "the script FAILS alone"


FAILURES = (Outcome.FALSE_COMPARED, Outcome.FALSE_WATCHED, Outcome.SPOILT,
            Outcome.NO_RESULT, Outcome.BROKEN)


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


def _compare_lines(recipe: Recipe, alone: Reference,
                   run: Ending) -> str | None:
    """A resumed trainer goes on where it has stopped. An unchanged loop prints
    all its lines again."""
    shown, has_break = run.result.lines, run.has_new_lead
    if recipe.is_unchanged_loop():
        shown = read_lines(run.output)
    elif recipe.has("takeover"):
        has_break = True
    tolerances = {kind: MARGIN * x for kind, x in alone.line_rounding.items()}
    least = MARGIN * max(*alone.rounding.values(), LEAST_ROUNDING)
    return find_difference(alone.result.lines, shown, tolerances, least,
                           has_break)


def _compare(recipe: Recipe, alone: Reference,
             run: Ending) -> tuple[bool, str]:
    """Returns whether the result is right, and the evidence."""
    if name := _find_missing(alone.result, run.result):
        return False, f"{name} is missing or damaged"
    if recipe.has("noise"):
        return _compare_samples(alone.result, run.result)
    is_right, evidence = _compare_files(alone, run.result)
    faults = [f"{name} is {'lacking' if name in alone.result.names else 'new'}"
              for name in sorted(alone.result.names ^ run.result.names)]
    if line := _compare_lines(recipe, alone, run):
        faults.append(line)
    return is_right and not faults, "; ".join([evidence, *faults])


def _must_be_exact(recipe: Recipe) -> bool:
    return recipe.is_unchanged_loop() and not (recipe.has("noise")
                                               or recipe.has("limited"))


def _judge_right(recipe: Recipe, verdict: str) -> Outcome:
    if verdict.startswith((COMPARED, WATCHED)):
        return Outcome.RIGHT
    return Outcome.UNKNOWN if recipe.has("noise") else Outcome.MODEST


def _judge_wrong(recipe: Recipe, verdict: str, lacks_file: bool) -> Outcome:
    claim, _, exceptions = verdict.partition(", apart from ")
    is_exact = _must_be_exact(recipe)
    if claim.startswith("different") or (
            claim.startswith("not checked") and not is_exact):
        return Outcome.ADMITTED
    # An idiom excuses other weights, but not other samples or a lost file.
    is_lost = lacks_file and not recipe.has("stops")
    idioms = [] if is_lost or recipe.has("noise") else recipe.idioms
    if any(x.excuse in exceptions for x in idioms if x.excuse):
        return Outcome.ADMITTED
    if claim.startswith(COMPARED):
        return Outcome.FALSE_COMPARED
    if not claim.startswith(WATCHED):
        return Outcome.SPOILT
    traits = {x for idiom in idioms for x in idiom.has if not is_exact}
    if "unseen" in traits or traits >= {"memory", "takeover", "trainer"}:
        return Outcome.UNSEEN_WATCHED
    return Outcome.FALSE_WATCHED


def judge(recipe: Recipe, alone: Reference, run: Ending) -> Judgement:
    verdict = "".join(re.findall(r"(?m)^result: (.*)", run.output)[-1:])
    if run.status is None:
        outcome, evidence = Outcome.NO_RESULT, "the run hangs"
    elif run.status or not (verdict.startswith(VERDICTS) and run.result.files):
        remedies = REMEDIES if _must_be_exact(recipe) else (*REMEDIES, NEW_RUN)
        helps = any(re.search(x, run.output) for x in remedies)
        outcome = Outcome.REFUSED if helps else Outcome.NO_RESULT
        evidence, verdict = f"the exit status is {run.status}", ""
    else:
        is_right, evidence = _compare(recipe, alone, run)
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
