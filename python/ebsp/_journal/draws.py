# SPDX-License-Identifier: Apache-2.0
"""Notes the generators of Python and NumPy where a skipped load would leave
them elsewhere, and the script's own lines draw from them, as for mixup."""
from __future__ import annotations

from typing import Any, Callable

from .._generators import States, WatchedGenerators, are_equal
from .journal import GENERATORS, Journal

_BYTES = 10_000  # of both


class Draws:
    def __init__(self, journal: Journal,
                 is_replaying: Callable[[], bool]) -> None:
        self._journal, self._is_replaying = journal, is_replaying
        self._generators = WatchedGenerators()
        self._left: States = {}  # by the last load
        self._are_used = False  # by a load or by the script

    def load(self, give: Callable[[], Any]) -> Any:
        """`give` loads a mini-batch, or skips that."""
        generators = self._generators
        if self._is_replaying():
            batch, self._left = give(), {}
            if states := self._journal.recall(GENERATORS, None):
                generators.load(states)
            return batch
        # Most scripts never use them, and need only one look at them.
        left, before = self._left, self._are_used and generators.save()
        batch, self._left = give(), generators.save()
        if before:
            is_due = not (are_equal(left, before)
                          or are_equal(before, self._left))
        else:
            is_due = self._are_used = not are_equal(left, self._left)
        if is_due:
            self._journal.recall(GENERATORS, self._left, _BYTES)
        return batch
