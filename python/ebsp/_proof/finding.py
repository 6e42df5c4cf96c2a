# SPDX-License-Identifier: Apache-2.0
"""Words the result of the proof, hands it to `ebsp check`, and ends the
script."""
from __future__ import annotations

import json
import os
import sys
from typing import NamedTuple, NoReturn

from .. import _advice
from .._checks.comparison import REMEDIES, Cause, Result

_FILE = "EBSP_PROOF"  # this variable names the file for the result


class Finding(NamedTuple):
    verdict: str  # "ok", "warning" or "error"
    cause: str | None
    text: str
    advice: str = ""
    difference: float | None = None


WHOLE = Finding("ok", None, "each mini-batch goes whole to one worker, so "
                "there is no cut that could change the gradient")

UNSHARED = Finding(
    "error", "own_samples",
    "the script draws its own samples, so every worker would compute a whole "
    "mini-batch",
    "loop over the loader that ebsp.join returns, or cut the numbers of the "
    "samples with `rows = ebsp.share(rows)`; if they cannot be cut, as in an "
    "episode of reinforcement learning, the script still runs, but each step "
    "takes the mean gradient of as many mini-batches as there are workers")


def is_asked() -> bool:
    return bool(os.environ.get(_FILE))


def is_for_ddp() -> bool:
    """Whether the script would run under `ebsp run --ddp`."""
    return is_asked() and bool(os.environ.get("EBSP_PROOF_DDP"))


def explain(result: Result, is_trainer: bool, has_gathered: bool) -> Finding:
    """The advice is for the script's tool. One process cannot show what a
    collective does, which may be just what is missing."""
    cause, difference, name = result
    if not cause:
        return Finding("ok", None, "the gradients of whole and of cut "
                       f"mini-batches differ by at most {difference:.2g} of "
                       "their norm, which is rounding", "", difference)
    is_cut = cause is not Cause.CARRIED_STATE
    text = (f"the gradient of a mini-batch that is "
            f"{'cut' if is_cut else 'computed twice'} differs by "
            f'{difference:.2g} of its norm, most in "{name}"; the likely '
            f"cause is that {cause.value}")
    is_error = cause not in (Cause.NOISE, Cause.SLIGHT)
    remedy = REMEDIES[cause]
    if is_for_ddp():
        advice = _advice.EQUAL_SHARES if is_error else remedy.for_loop
    elif is_trainer:
        advice = remedy.for_trainer
    else:
        advice = (_advice.fit_loop(remedy.for_loop) if is_error
                  else remedy.for_loop)
    if is_error and has_gathered and is_cut:
        is_error = False
        text += ("; but the script gathers from all workers, which may make "
                 "up for that")
    return Finding("error" if is_error else "warning", cause.name.lower(),
                   text, advice, difference)


def conclude(finding: Finding) -> NoReturn:
    """No handler of the script runs, so none can save a model."""
    with open(os.environ[_FILE], "w", encoding="utf-8") as file:
        json.dump(finding._asdict(), file)
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0)


def give_up(reason: str, advice: str = "") -> NoReturn:
    conclude(Finding("warning", "not_compared",
                     f"nothing was compared, because {reason}", advice))
