# SPDX-License-Identifier: Apache-2.0
"""Measures whether a worker has the time to load the mini-batches that it
skips. Then whatever the script counts in them is right."""
from __future__ import annotations

import os
from time import monotonic

_SHORT = 1e-3  # seconds, in which a copy of an earlier mini-batch is made, too
_SMALL_PART = 0.02  # of the loop's time
_FIRST_SPAN, _SPAN = 2, 16  # loads that are judged together


class Loading:
    """It counts as free until it has been seen to cost time."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """tests/bats/hold.bash may state the result."""
        self._stated = os.getenv("EBSP_TEST_LOADING")
        self.is_free = self._stated != "costly"
        self._waits: list[float] = []
        self._began, self._span = monotonic(), _FIRST_SPAN

    def count(self, seconds: float) -> None:
        """The loop has waited so long for a mini-batch. The longest wait of a
        span is left out, because the machine may have stalled."""
        if self._stated or not self.is_free:
            return
        self._waits.append(seconds)
        if len(self._waits) < self._span:
            return
        waits, now = sorted(self._waits)[:-1], monotonic()
        self.is_free = sum(waits) / len(waits) <= max(
            _SHORT, _SMALL_PART * (now - self._began) / self._span)
        self._waits, self._began, self._span = [], now, _SPAN
