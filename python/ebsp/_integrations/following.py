# SPDX-License-Identifier: Apache-2.0
"""Lets a trainer join like a plain loop, whose calls are split.

That is exact for any step, so it is the way of an unchanged trainer whose cut
cannot be tested, or has failed its test.
"""
from __future__ import annotations

import contextlib
from typing import Any, Iterable, Iterator

from .. import _claim, _process
from .._lockstep import trainings
from .._lockstep.torch import trainers
from .._proof import finding


def prepare() -> None:
    """Comes before a trainer's way is chosen. The last state of the previous
    training has the variables of this place, so a script that repeats that
    training has to end it here, too, whichever way it takes then."""
    trainings.end_previous()


def is_due(can_test_cut: bool) -> bool:
    """Whether a trainer joins in this way. The run itself chooses "split"
    after a failed test."""
    if finding.is_asked() or not (_process.is_lockstep()
                                  and trainers.may_split()):
        return False
    return _process.splits_next_training() or not (
        can_test_cut or _process.expects_local_steps())


@contextlib.contextmanager
def followed(optimizers: Iterable[Any] = ()) -> Iterator[None]:
    """The trainer trains in this context, and has these optimizers already.
    It takes the claim only at its first backward pass, as a plain loop does,
    so the folders that it makes until then get their names as alone."""
    _process.note_followed_trainer(is_at_work=True)
    try:
        for optimizer in optimizers:
            for call in _claim.on_following:
                call(optimizer)
        yield
    finally:
        _process.note_followed_trainer(is_at_work=False)
