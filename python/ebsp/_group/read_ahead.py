# SPDX-License-Identifier: Apache-2.0
"""Guesses which mini-batch a backward pass computes.

That is usually the one which the loop has taken last. But some loops read
ahead, some leave mini-batches out, and some make several passes for one. A
loop is assumed to stay as far ahead as it was at its first pass.
"""
from __future__ import annotations

from collections import deque
from typing import Callable, Generic, TypeVar

T = TypeVar("T")  # a mini-batch


class ReadAhead(Generic[T]):
    def __init__(self, most_pending: int | None = None) -> None:
        # The mini-batches that the loop has taken, and no pass has computed.
        self.pending: deque[T] = deque(maxlen=most_pending)
        self.lag: int | None = None  # how many it takes ahead, once known
        self._is_fixed = False  # otherwise each iteration guesses anew
        self.is_unsure = False  # see confirm
        self.restart()

    def restart(self, position: int = 0) -> None:
        """An iteration over the loader begins, after so many mini-batches."""
        self.pending.clear()
        self.n_computed = self._start = position
        self.is_exhausted = False

    def deliver(self, batch: T) -> None:
        self.pending.append(batch)

    def skip(self, n: int) -> None:
        """So many mini-batches count as computed without being delivered."""
        self.n_computed += n

    def exhaust(self) -> None:
        self.is_exhausted = True

    # ---- how far the loop reads ahead ----

    def set_lag(self, lag: int | None, is_fixed: bool = False) -> None:
        self.lag = lag
        self._is_fixed |= is_fixed

    def forget_lag(self) -> None:
        if not self._is_fixed:
            self.lag = None

    def guess_lag(self, n_used: int = 1) -> None:
        """The loop has used so many of the pending mini-batches, and has taken
        the others ahead. A lag that is known stays."""
        if self.lag is None:
            self.lag = max(len(self.pending) - n_used, 0)

    def confirm(self, fits: Callable[[T], bool]) -> None:
        """`fits` says whether a mini-batch can be the input of the model. That
        tells a loop which has left some out from one which reads ahead."""
        pending = self.pending
        if pending and self.lag is None:
            self.is_unsure = len(pending) > 2 and not any(map(fits, pending))
            self.guess_lag()
        if self.count_due() and fits(pending[-1]) and not fits(pending[0]):
            self.lag = 0

    # ---- where the loop is ----

    def count_taken(self) -> int:
        return self.n_computed + len(self.pending)

    def count_due(self) -> int:
        """The pending mini-batches without those that are taken ahead."""
        return max(len(self.pending) - (self.lag or 0), 0)

    def find_next(self) -> T | None:
        """The mini-batch that the loop works on, unless it has had a pass."""
        if n := self.count_due():
            return self.pending[n - 1]
        return self.pending[0] if self.pending and self.is_exhausted else None

    def find_newest(self) -> T | None:
        """The mini-batch that a loop works on which reads at most one ahead,
        and may make no pass for some. None if the run was stopped before it
        had taken the next one."""
        n = len(self.pending) - int(bool(self.lag) and not self.is_exhausted)
        return self.pending[n - 1] if n > 0 else None

    def compute(self, in_bursts: bool = False) -> list[T]:
        """Takes the mini-batches that are new in a pass, which is about the
        last of them. With `in_bursts`, a loop that is two or more ahead has
        taken those of a step at once, and computes one in each pass."""
        if not self.pending:
            return []
        self.guess_lag()
        n = max(self.count_due(), int(self.n_computed == self._start))
        if self.is_exhausted or in_bursts and self.lag not in (0, 1):
            n = 1
        self.n_computed += n
        return [self.pending.popleft() for _ in range(n)]
