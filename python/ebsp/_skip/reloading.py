# SPDX-License-Identifier: Apache-2.0
"""Brings the processes of a resumed lead's loader to their random numbers.

No state has their generators. But these are seeded when an epoch begins, so
the replay lets them load its last epoch, if that does not take too long.
"""
from __future__ import annotations

from time import monotonic

from .._follow.readings import Reading

_MOST_SECONDS = 30.0
_FIRST_SECONDS = 2.0  # after which the rest can be foreseen


class Reloading:
    def __init__(self) -> None:
        self.has_skipped = False  # a load of the processes that are at work
        self._began: tuple[float, int] | None = None  # with the mini-batch

    def begin_epoch(self, reading: Reading) -> None:
        if not reading.loader.persistent_workers:
            self.has_skipped, self._began = False, None

    def is_due(self, reading: Reading, first: int, batch: int,
               goal: int) -> bool:
        """The iteration has begun with the mini-batch `first`."""
        loader, length = reading.loader, reading.count_batches()
        if self.has_skipped or not loader.num_workers or (
                length and first + length <= goal
                and not loader.persistent_workers):
            return False
        began, start = self._began = self._began or (monotonic(), batch)
        seconds = monotonic() - began
        return seconds < _FIRST_SECONDS or (
            seconds * (goal - start) < _MOST_SECONDS * (batch + 1 - start))
