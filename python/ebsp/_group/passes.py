# SPDX-License-Identifier: Apache-2.0
"""A backward pass, and the passes that the next all-reduce stands for.

A window states its passes. Those of any other loop are guessed.
"""
from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from .. import _abi
from .cuts import Cut
from .read_ahead import ReadAhead
from .stopwatch import Stopwatch


@dataclass(frozen=True)
class Pass:
    cut: Cut | None = None  # its samples; None before the first mini-batch
    weight: float = 0.0  # its part of that mini-batch; 0 for a dummy batch
    is_last: bool = False  # the all-reduce is expected before another pass
    n_new: int = 0  # the pending mini-batches that it has used up
    is_sum: bool = False  # its loss is a sum over its own samples
    # The members have split the calls of a whole mini-batch. Their gradients
    # add up, and the loss and the buffers are the lead's.
    is_split: bool = False

    @property
    def scale(self) -> float:
        """What its gradient is multiplied by. With 0 that does not count,
        whatever it is."""
        adds_up = self.is_sum or self.is_split
        return float(self.weight > 0) if adds_up else self.weight


class Passes:
    def __init__(self, stopwatch: Stopwatch, has_optimizer: bool) -> None:
        self.stopwatch = stopwatch
        self.ahead: ReadAhead[Cut] = ReadAhead()
        self.has_optimizer = has_optimizer  # which tells of its steps
        self.current = Pass()  # the last one that was stated or guessed
        self.n_begun = 0  # passes of this process
        self.n_unstepped = 0  # passes since the last step
        self._largest = 1  # of all mini-batches

        # These describe the time since the last all-reduce.
        self.made: list[Pass] = []
        self.new: list[Cut] = []  # the mini-batches that were computed
        self._n_further_samples = 0  # that lost members had left
        self._granted: list[int] | None = None  # see count_granted
        self._reopened: list[Cut] = []  # see reopen_window
        self._window: tuple[float, float] | None = None  # see sum_weights

    def is_between_steps(self) -> bool:
        return not (self.made or self.n_unstepped and self.has_optimizer)

    def find_in_hand(self) -> Cut | None:
        """The mini-batch that the loop works on, before or after its pass."""
        return self.ahead.find_next() or self.current.cut

    # ---- the loop ----

    def begin_iteration(self, position: int = 0) -> None:
        self.ahead.restart(position)
        self.new.clear()

    def move_to(self, position: int, lag: int | None) -> None:
        """Forgets all passes, and goes to the place of the members."""
        self.begin_iteration(position)
        self.ahead.set_lag(lag)
        self.current, self.made = Pass(), []
        self._n_further_samples, self._reopened, self._granted = 0, [], None

    def deliver(self, cut: Cut) -> None:
        self.ahead.deliver(cut)
        self._largest = max(self._largest, cut.size)
        self.stopwatch.come_back()

    def guess(self) -> Pass:
        """The pass that begins in a loop without windows."""
        new = self.ahead.compute()
        self.new += new
        cut = new[-1] if new else self.current.cut
        self.current = Pass(cut, cut.fraction if cut else 1.0, n_new=len(new))
        return self.current

    # ---- windows ----

    @property
    def is_in_window(self) -> bool:
        return self._window is not None

    def begin_window(self, cuts: list[Cut], n_batches: int) -> None:
        self.current = Pass(self.current.cut)
        self.new += cuts
        self.ahead.skip(n_batches)
        self._largest = max(self._largest, *(cut.size for cut in cuts))
        self.stopwatch.come_back()

    def weigh_window(self, weights: tuple[float, float] | None) -> None:
        """Sets `sum_weights`, whatever passes this worker makes. None leaves
        the window."""
        self._window = weights

    def state(self, coming: Pass) -> None:
        self.current = coming

    def restate(self, shared: Cut) -> None:
        """The next step reports this share of its only mini-batch."""
        cut, = self.new
        self.new[0] = replace(cut, is_whole=shared.is_whole,
                              count=shared.count * cut.size // shared.size)

    def add_samples(self, n: int) -> None:
        """This worker computes so many in place of a lost one."""
        self._n_further_samples += n

    def forget_added_samples(self) -> None:
        self._n_further_samples = 0

    def count_granted(self, sizes: list[int]) -> None:
        """This worker has computed mini-batches of so many samples, whatever
        the cuts say."""
        self._granted, self._n_further_samples = sizes, 0

    def reopen_window(self, cuts: list[Cut]) -> None:
        """Another all-reduce follows, for what lost members have left of these
        mini-batches. It reports its samples itself, because a checkpoint or
        the end of the run may come before the next window."""
        self._reopened = cuts

    # ---- passes, all-reduces and steps ----

    def count_begun(self) -> None:
        self.n_begun += 1
        self.stopwatch.come_back(has_trained=True)

    def add(self, ended: Pass) -> None:
        self.made.append(ended)
        self.n_unstepped += 1

    def discard(self) -> None:
        """No further all-reduce will stand for the passes so far."""
        self.made.clear()

    def set_unstepped(self, n: int) -> None:
        self.n_unstepped = n

    def has_unreported(self) -> bool:
        return bool(self.new or self._reopened)

    def describe_step(self) -> dict[str, Any]:
        """The fields of a STEP for the samples that are not reported yet."""
        cuts, self._reopened = self.new or self._reopened, []
        is_whole = all(cut.is_whole for cut in cuts)
        counts = [cut.count for cut in self.new if cut.count or not is_whole]
        if self._granted is not None:
            counts, self._granted = self._granted, None
        # A worker without a whole mini-batch warms up on its dummy batch.
        sizes = counts or [len(cut.own) for cut in self.new if cut.own]
        n_further, self._n_further_samples = self._n_further_samples, 0
        if n_further or not self.new:
            self.stopwatch.spoil()
        is_timed = self.stopwatch.judge_step(sizes)
        return {"batches": len(cuts), "samples": sum(counts) + n_further,
                "total": self._largest, **self.stopwatch.read(),
                "flags": (0 if is_timed else _abi.COLLECT_UNTIMED)
                | (_abi.COLLECT_WHOLE if is_whole else 0)}

    def sum_weights(self, *coming: Pass) -> tuple[float, float]:
        """The mini-batches that an all-reduce stands for, and this worker's
        part of them, if these passes still come before it."""
        if self._window:
            return self._window
        weight = 0.0
        for x in *self.made, *coming:  # sum() rounds otherwise in Python 3.12
            weight += x.weight
        return len(self.made) + len(coming), weight

    def end_step(self) -> None:
        """The new mini-batches have been reported."""
        if self.new:
            self.stopwatch.reset()
        self.new.clear()

    def end_all_reduce(self) -> None:
        self.end_step()
        self.discard()
