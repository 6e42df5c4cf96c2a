# SPDX-License-Identifier: Apache-2.0
"""Which mini-batch a backward pass computes, and what an exchange stands for.

A pass usually computes the mini-batch that the loop has taken last. But some
loops read ahead, some make several passes for one mini-batch, and some
accumulate passes before they exchange. Nothing has to be guessed about a loop
that takes windows.
"""
from __future__ import annotations

import contextlib
from collections import Counter, deque
from typing import Any, Callable, Iterator

from .. import _abi
from .cuts import Cut

UNTIMED_STEPS = 2  # of a new size, which compile code or choose kernels
_MANY_SIZES = 32  # with more of them a new size is the rule


class Passes:
    def __init__(self, read_clock: Callable[[], int],
                 has_optimizer: bool) -> None:
        self._read_clock = read_clock
        self.has_optimizer = has_optimizer  # which tells of its steps
        self.pending: deque[Cut] = deque()  # taken by the loop, not computed
        self.current: Cut | None = None  # computed by the last pass
        self.new: list[Cut] = []  # computed since the last exchange
        self.n_computed = 0  # in this iteration
        # The mini-batches that the loop takes ahead; None: not known yet.
        self.lag: int | None = None
        self._is_lag_fixed = False  # else each iteration finds it anew
        self.is_exhausted = False  # the loader has no more
        self.n_begun = 0  # passes of this process
        self.n_unstepped = 0  # passes since the last step

        # These describe the passes since the last exchange.
        self.n_passes = 0
        self.weight = 0.0
        self._n_further_samples = 0  # that lost members had left
        self._reopened: list[Cut] = []  # see reopen_window

        self._window: tuple[float, float] | None = None  # see get_weights
        self.ends_window = False  # the exchange follows the pass under way

        self._data_ns = 0
        self._away_ns = 0
        self._away_since_ns = 0
        self._exchange_ns = self._exchange_since_ns = 0
        self._sizes: Counter[int] = Counter()
        self._is_regular = True  # the step under way; see spoil_time
        self._largest = 1

    def is_between_steps(self) -> bool:
        return self.n_passes == 0 and (self.n_unstepped == 0
                                       or not self.has_optimizer)

    def count_taken(self) -> int:
        """The mini-batches that the loop has taken in this iteration."""
        return self.n_computed + len(self.pending)

    def find_in_hand(self) -> Cut | None:
        """The mini-batch that the loop works on, before or after its pass."""
        ahead = len(self.pending) - (self.lag or 0)
        if ahead > 0:
            return self.pending[ahead - 1]
        return (self.pending[0] if self.pending and self.is_exhausted
                else self.current)

    # ---- the loop ----

    def begin_iteration(self, position: int = 0) -> None:
        self.pending.clear()
        self.new.clear()
        self.n_computed = position
        self.is_exhausted = False

    def move_to(self, position: int, lag: int | None) -> None:
        """Forgets all passes, and goes to the place of the members."""
        self.begin_iteration(position)
        self.end_exchange()
        self.lag, self.current = lag, None
        self._n_further_samples, self._reopened = 0, []

    def take_unstepped(self, n: int) -> None:
        """A newcomer has taken the gradients of so many passes."""
        self.n_unstepped = n

    def exhaust(self) -> None:
        self.is_exhausted = True

    def suggest_lag(self, lag: int) -> None:
        """It holds unless the lag is known already."""
        if self.lag is None:
            self.lag = lag

    def forget_lag(self) -> None:
        if not self._is_lag_fixed:
            self.lag = None

    def fix_lag(self, lag: int) -> None:
        self.lag, self._is_lag_fixed = lag, True

    def skip(self, n: int) -> None:
        """No pass will compute the next mini-batches."""
        self.n_computed += n

    @property
    def is_away(self) -> bool:
        return self._away_since_ns > 0

    def go_away(self) -> None:
        """The time until the next mini-batch is not training."""
        self._away_since_ns = self._away_since_ns or self._read_clock()

    def come_back(self) -> None:
        if self._away_since_ns:
            self._away_ns += self._read_clock() - self._away_since_ns
        self._away_since_ns = 0

    def count_loading(self, ns: int) -> None:
        self._data_ns += ns

    def spoil_time(self) -> None:
        """The step under way has work that later ones lack, so its time must
        not count as the speed of this worker."""
        self._is_regular = False

    def deliver(self, cut: Cut) -> None:
        self.pending.append(cut)
        self._largest = max(self._largest, cut.size)
        self.come_back()

    # ---- windows ----

    @property
    def is_in_window(self) -> bool:
        return self._window is not None

    def begin_window(self, cuts: list[Cut], n_batches: int) -> None:
        self.new += cuts
        self.n_computed += n_batches
        self._largest = max(self._largest, *(cut.size for cut in cuts))
        self.come_back()

    def weigh_window(self, multiple: float, weight: float) -> None:
        """Sets `get_weights`, whatever passes this worker makes."""
        self._window = multiple, weight

    def begin_piece(self, cut: Cut, is_last: bool) -> None:
        self.current, self.ends_window = cut, is_last

    def add_samples(self, n: int) -> None:
        """This worker computes so many in place of a lost one."""
        self._n_further_samples += n

    def reopen_window(self, cuts: list[Cut]) -> None:
        """Another exchange follows, for what lost members have left of these
        mini-batches. It reports its samples itself, because a checkpoint or
        the end of the run may come before the next window."""
        self._reopened = cuts

    def end_window(self) -> None:
        """A step is due also in a worker whose script has made no pass."""
        self.n_unstepped = max(self.n_unstepped, 1)

    def leave_window(self) -> None:
        self._window, self.ends_window = None, False

    # ---- passes, exchanges and steps ----

    def count_begun(self) -> None:
        self.n_begun += 1
        self._away_since_ns = 0  # it has not evaluated after all

    def begin_pass(self) -> Cut | None:
        """The mini-batch that the pass computes; None before the first."""
        self.count_begun()
        if self.pending:
            self.suggest_lag(len(self.pending) - 1)
        if self.is_exhausted:
            n = min(len(self.pending), 1)
        else:
            n = len(self.pending) - (self.lag or 0)
        if self.current is None or self.n_computed == 0:
            n = max(n, min(len(self.pending), 1))
        for _ in range(n):
            self.current = self.pending.popleft()
            self.new.append(self.current)
            self.n_computed += 1
        return self.current

    def end_pass(self, weight: float) -> None:
        self.n_passes += 1
        self.weight += weight
        self.n_unstepped += 1

    @contextlib.contextmanager
    def exchanging(self) -> Iterator[None]:
        """Encloses work that a worker alone would not do, such as copying
        gradients from and to its device."""
        self._exchange_since_ns = self._read_clock()
        try:
            yield
        finally:
            self._count_exchange()
            self._exchange_since_ns = 0

    def _count_exchange(self) -> int:
        """Returns the time of that work since the last STEP."""
        if self._exchange_since_ns:
            now_ns = self._read_clock()
            self._exchange_ns += now_ns - self._exchange_since_ns
            self._exchange_since_ns = now_ns
        return self._exchange_ns

    def discard(self) -> None:
        """No exchange will stand for the passes so far."""
        self.n_passes, self.weight = 0, 0.0

    def count_step(self) -> None:
        self.n_unstepped = 0

    def has_unreported(self) -> bool:
        return bool(self.new or self._reopened)

    def describe_step(self) -> dict[str, Any]:
        """The fields of a STEP for the samples that are not reported yet."""
        cuts, self._reopened = self.new or self._reopened, []
        is_whole = all(cut.is_whole for cut in cuts)
        counts = [cut.count for cut in self.new if cut.count or not is_whole]
        # A worker without a whole mini-batch warms up on its stand-in.
        sizes = counts or [len(cut.own) for cut in self.new if cut.own]
        n_further, self._n_further_samples = self._n_further_samples, 0
        is_regular, self._is_regular = self._is_regular, True
        is_timed = self.new and is_regular and not n_further and (
            len(self._sizes) > _MANY_SIZES
            or all(self._sizes[size] >= UNTIMED_STEPS for size in sizes))
        for size in sizes:
            self._sizes[size] += 1
        return {"batches": len(cuts), "samples": sum(counts) + n_further,
                "total": self._largest, "data_ns": self._data_ns,
                "away_ns": self._away_ns,
                "exchange_ns": self._count_exchange(),
                "flags": (0 if is_timed else _abi.COLLECT_UNTIMED)
                | (_abi.COLLECT_WHOLE if is_whole else 0)}

    def get_weights(self) -> tuple[float, float]:
        """The mini-batches that an exchange stands for, and this worker's part
        of them."""
        return self._window or (self.n_passes, self.weight)

    def get_own_factor(self, scale: float) -> float:
        """What an exchange multiplies the push of an only member by."""
        multiple, weight = self.get_weights()
        return weight and scale * multiple / weight

    def keep(self, scale: float) -> float:
        """The passes end without an exchange. Returns `get_own_factor`."""
        factor = self.get_own_factor(scale)
        self.discard()
        return factor

    def end_step(self) -> None:
        """The new mini-batches have been reported."""
        if self.new:
            self._data_ns = self._away_ns = self._exchange_ns = 0
        self.new.clear()

    def end_exchange(self) -> None:
        self.end_step()
        self.discard()
