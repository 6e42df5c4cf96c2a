# SPDX-License-Identifier: Apache-2.0
"""Lets the members go on without one that is late outside of the steps.

Each member tells the run when it begins to work again, and computes while the
answer is on its way. Until then the run may leave a member behind, which
catches up like a newcomer (replay.py). The lead has not skipped that member's
mini-batches yet, so it computes them as after a loss.

The answer also tells the others that the lead has run the lines between the
two steps, and has sent its journal.
"""
from __future__ import annotations

from time import monotonic

from .. import _abi, _process
from .._group.group import Group, Result

_SHORT_SECONDS = 0.1  # the run leaves no member behind sooner


class RollCall:
    def __init__(self, group: Group, can_catch_up: bool) -> None:
        self._group, self._can_catch_up = group, can_catch_up
        self._ended_at: float | None = None  # the last work
        self._was_away = False
        self._awaited: int | None = None  # the lead at that time

    @property
    def awaits_lead(self) -> bool:
        """Whether the lead may not have come to the next mini-batch."""
        return self._awaited is not None

    def end_work(self, is_away: bool) -> None:
        """All passes are all-reduced, and a step ends or the script leaves its
        steps. A script that asks for its rank may wait for any worker."""
        if not self._ended_at:
            self._ended_at, self._awaited = monotonic(), self._group.lead
        if self._can_catch_up and not _process.has_told_rank():
            self._was_away |= is_away
            self._group.let_go_on(True)

    def begin_work(self, is_due: bool) -> None:
        """A mini-batch begins. Unless the call `is_due` after each step, it
        comes only after the script was away. A member that may have been left
        behind waits for the answer, so that it computes nothing in vain."""
        group, ended_at = self._group, self._ended_at
        if ended_at and (is_due or self._was_away) and (
                group.is_active and group.size > 1):
            group.call_ahead(0, self._take, _abi.COLLECT_PLAIN,
                             "the next pass", (),
                             flags=_abi.COLLECT_OPTIONAL | _abi.COLLECT_BEGINS)
            if group.spares_late and not group.leads and (
                    monotonic() - ended_at > _SHORT_SECONDS):
                group.catch_up()
        elif ended_at:
            self._awaited = None
        self._ended_at, self._was_away = None, False
        group.let_go_on(False)

    def _take(self, result: Result) -> None:
        if self._awaited in result.notes:
            self._awaited = None
