# SPDX-License-Identifier: Apache-2.0
"""What the Hugging Face Trainer and Lightning have in common."""
from __future__ import annotations

from typing import Any

from ... import _process
from ..._error import Error
from . import TorchRun, start


def check_policy(what: str) -> None:
    if not _process.is_lockstep():
        raise Error(f"{what} needs `ebsp run -p balance`; for other policies "
                    "see TRAINERS in ebsp-python(7)")


def start_together(model: Any, optimizers: Any, loader: Any,
                   resume: str) -> tuple[TorchRun, Any]:
    """A trainer has counts and callbacks that a newcomer would not get, so
    only the first workers take part. `resume` is the trainer's own way."""
    run, joined = start(model, optimizers, loader, None, (), "mean")
    run.refusal = ("a trainer cannot enter a run that has begun: to go on "
                   f"from its own checkpoint, start a new run with {resume}")
    if not run.group.is_member:
        raise Error(run.refusal)
    if run.state:
        run.group.fail(run.refusal)
    return run, joined


def add_up(run: TorchRun, what: str, weight: float, value: float) -> float:
    """The sum of weight times value over the workers. A value with the weight
    0 is that of a stand-in, and may be NaN."""
    terms = run.group.gather(what, weight * value if weight else 0.0)
    return float(sum(terms.values()))
