# SPDX-License-Identifier: Apache-2.0
"""Counts how much the members have split. It tells the policy of their
samples, and the user if that gains nothing."""
from __future__ import annotations

import contextlib
import math
import os
from statistics import median
from typing import Any, Callable, Iterator

from .._device.spans import Spans
from .._group.cuts import Cut
from .._group.group import Group
from .._lockstep.torch.run import TorchRun
from .plans import Plan
from .testing import TRAFFIC

_IDLE_AFTER = 3  # mini-batches in a row without a call that can be split
_TOLD_AT = 7  # mini-batches, after which the run says that it gains nothing
_SHORT_NS = 1e7  # a shorter time in each mini-batch is not worth a warning
_SMALL_PART, _SMALL_GAIN = 0.25, 1.1
_CUT = "run with --mini-batches cut if `ebsp check` agrees"
_OTHER_DATA = "the workers have other data, which are too large to send"
_NO_CALL = ("the program computes in compiled functions, in checkpoints, or "
            "outside of modules with parameters")


def divide(group: Group, n_rows: int, least: int) -> dict[int, range]:
    """The rows of each member, by the policy's shares."""
    shares, parts, first = group.cutter.latest, {}, 0
    counts = group.client.cut([x[1:] for x in shares], n_rows,
                              max(least, group.client.start.least))
    for (rank, _, _), count in zip(shares, counts):
        parts[rank], first = range(first, first + count), first + count
    return parts


class Account:
    def __init__(self, run: TorchRun, accumulates: Callable[[], bool]) -> None:
        self._run, self._group = run, run.group
        self._accumulates = accumulates
        # All members have the lead's value. Then the lead computes whole
        # mini-batches, and the policy lets the others rest.
        self.is_idle = False
        self._n_unable = 0  # mini-batches in a row
        self._has_warned = False
        self._n_batches = self._n_in_company = 0
        self._obstacle = -1.0, "", _NO_CALL  # seconds, module and reason
        self._loads: list[tuple[int, int]] = []  # own and longest, in ns
        self._savings: list[float] = []  # of the same mini-batches, in seconds

        # These describe the mini-batch in hand.
        self._n_rows, self._saved, self._is_able = 0, 0.0, False
        self._least = 1  # rows in a part of its first split call
        self._is_solo = False  # this worker leads, and no other has a share

        # The times of forward passes, as this worker would need them alone.
        self._whole = Spans(run.tensors.devices[0], run.group.read_clock)
        self._split_ns = 0.0
        self._times: list[tuple[float, float]] = []  # after each mini-batch
        # The mini-batch in hand stands for so many. Each event costs a launch,
        # so after the first ones only those of a power of two are timed.
        self._weight = 1

    # ---- calls ----

    def begin_batch(self) -> None:
        """A solo shows the lead's speed, but not which calls can be split."""
        self._is_solo, n = self._group.cutter.is_solo(), self._n_in_company
        self._weight = (0 if self._is_solo else 1 if n <= _TOLD_AT
                        else 0 if n & (n - 1) else n)

    def begin_whole(self) -> None:
        if self._weight:
            self._whole.begin()

    def end_whole(self) -> None:
        self._whole.end(self._weight)

    @contextlib.contextmanager
    def leaving_out(self) -> Iterator[None]:
        """Encloses what ebsp does within a call that stays whole."""
        self.end_whole()
        try:
            yield
        finally:
            self.begin_whole()

    def note_able(self) -> None:
        """A call could be split, whatever the shares make of it."""
        self._is_able = True

    def note_unable(self, module: str) -> None:
        """A call could be split, were it not for the lead's rows."""
        self.note_obstacle(math.inf, module, _OTHER_DATA)

    def note_failure(self) -> None:
        """The user has heard of it."""
        self._has_warned = True

    def note_split(self, n_rows: int, plan: Plan, row_ns: float) -> None:
        if not self._n_rows:
            self._n_rows, self._least = n_rows, plan.least
        self._split_ns += self._weight * n_rows * row_ns
        self._saved += max(plan.saved, 0)

    def note_obstacle(self, seconds: float, module: str, reason: str) -> None:
        """The user hears of the longest call that stays whole."""
        if seconds > self._obstacle[0]:
            self._obstacle = seconds, module, reason

    # ---- mini-batches ----

    def make_cut(self, batch: int, size: int) -> Cut:
        """Comes with the first backward pass of a mini-batch. One that the
        loader counts as a single sample may have many rows."""
        group = self._group
        is_split = self._n_rows > 0 and not self.is_idle
        if is_split and size < 2 * self._least:
            size = self._n_rows
        parts = (divide(group, size, self._least) if is_split
                 else {group.lead: range(size)})
        if group.size > 1 and not (is_split or self.is_idle or self._is_solo):
            self._run.stopwatch.spoil()
        count = len(parts.get(group.rank, ()))
        group.cutter.pass_over(batch + 1, count > 0)
        self._count_batch(size)
        return Cut(batch, (), size, parts, range(size), count,
                   is_whole=self.is_idle, is_redone=True)

    def _count_batch(self, size: int) -> None:
        self._n_batches += 1
        if self._group.size > 1:
            self._n_in_company += 1
            self._n_unable = 0 if self._is_able else self._n_unable + 1
            if self._n_in_company <= _TOLD_AT:
                self._savings.append(self._saved)
                self._times.append((self._whole.read(), self._split_ns))
            elif not self._has_warned:  # a later lead repeats no advice
                self._has_warned = True
                if self._group.leads:
                    self._advise(size)
        self._n_rows, self._saved, self._is_able = 0, 0.0, False

    def tell(self) -> Any:
        """What this member says in an all-reduce."""
        return [self._n_unable >= _IDLE_AFTER,
                self._run.stopwatch.read()["data_ns"]]

    def hear(self, told: dict[int, Any]) -> None:
        if len(told) > 1 and self._group.lead in told:
            self.is_idle, own_ns = told[self._group.lead]
            if len(self._loads) < len(self._savings):
                self._loads.append((own_ns, max(x[1] for x in told.values())))

    def load(self, is_idle: bool) -> None:
        self.is_idle = is_idle

    # ---- what the user hears ----

    def _find_part(self) -> float:
        return self._split_ns / (self._split_ns + max(self._whole.read(), 1))

    def _advise(self, size: int) -> None:
        warn = self._group.warn_of_obstacle
        _, module, reason = self._obstacle
        cause = f"{module} stays whole, as {reason}" if module else reason
        exact = ("give its mini-batches more samples" if self._accumulates()
                 else "let the program accumulate gradients, which is exact")
        advice = _CUT if reason in (TRAFFIC, _OTHER_DATA) or (
            self._accumulates()) else f"{exact}, or {_CUT}"
        if self.is_idle and module and (
                size < 2 * self._group.client.start.least):
            warn(
                "one worker computes all mini-batches, because they have too "
                f"few samples to divide: {exact}, or use -p elasticbsp")
        elif self.is_idle:
            warn("one worker computes all mini-batches, "
                 f"because {cause}: {advice}")
        elif os.getenv("EBSP_TEST_ADVICE") == "inf":
            return  # the rest follows the clock; see tests/README.md
        elif self._splits_little():
            warn("the workers split little of the computing, "
                 f"because {cause}: {advice}")
        elif self._loads and self._loads_too_long():
            warn(
                "every worker loads whole mini-batches, which leaves split "
                f"calls no gain: give the loader more processes, or {_CUT}")

    def _splits_little(self) -> bool:
        """Medians leave out a warm-up and a stall of the machine."""
        whole_ns, split_ns = (median(b - a for a, b in zip(sums, sums[1:]))
                              for sums in zip(*self._times))
        return bool(whole_ns > _SHORT_NS
                    and 0 < split_ns < _SMALL_PART * (split_ns + whole_ns))

    def _loads_too_long(self) -> bool:
        """A split is expected to save a third of a call."""
        own_ns, longest_ns = (float(median(x)) for x in zip(*self._loads))
        saved_ns = 1e9 * median(self._savings)
        return bool(longest_ns > _SHORT_NS and own_ns + 3 * saved_ns
                    < _SMALL_GAIN * (longest_ns + 2 * saved_ns))

    def report(self, n_batches: int) -> None:
        """The script ends, after so many mini-batches in this process."""
        if self._group.leads and self._group.is_active and self._n_in_company:
            part = self._find_part() * self._n_in_company / self._n_batches
            if self._n_batches > n_batches / 2:  # else it has accumulated
                self._group.client.tell({"split_part": part})
