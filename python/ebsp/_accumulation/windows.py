# SPDX-License-Identifier: Apache-2.0
"""A loop that takes its mini-batches in accumulation windows."""
from __future__ import annotations

from typing import Any, Callable, Iterable, Iterator

from .._error import Error, is_out_of_memory
from .._group.cuts import Plan
from .._group.passes import Pass
from .._interface import Grouped
from .._loop.loop import Loop
from .._sync.local import LocalSteps
from .grants import Accumulator
from .window import Context, Statistics, Window


class Windows:
    """See loop.Reader."""

    def __init__(self, context: Context, loop: Loop,
                 local: LocalSteps) -> None:
        self._group, self._passes = context.group, context.passes
        self._context, self._feed = context, context.feed
        self._loop, self._local = loop, local
        self._accumulator: Accumulator | None = None
        self._statistics: Statistics | None = None
        self._plan = Plan(1)
        self.current: Window | None = None
        self._ahead: Window | None = None  # taken from the feed already
        self._has_lacked_passes = False  # the window that has just ended

    def combine_with(self, accumulator: Accumulator,
                     statistics: Statistics) -> None:
        """ebsp can all-reduce the gradients itself."""
        self._accumulator, self._statistics = accumulator, statistics

    def blame(self, error: BaseException) -> None:
        """The process ends with this exception. If that is for the size of a
        mini-batch, its replacement gets smaller ones."""
        if is_out_of_memory(error):
            self._context.grants.give_back(with_earlier=False)

    @property
    def is_in_whole_pass(self) -> bool:
        """Then the other workers are at other mini-batches, and no call can be
        made with them."""
        window, cut = self.current, self._passes.current.cut
        return bool(window and window.is_due and cut and cut.is_whole)

    def note_call(self) -> None:
        """The script has made a collective call in such a pass."""
        assert self.current
        self.current.note_call()

    # ---- for trainers ----

    def iterate(self, plan: Plan, skip: int = 0) -> Iterator[Window]:
        """Begins an iteration, `skip` mini-batches after the run's place. If
        the loop is not a trainer's, a dummy batch for a window is a list."""
        self._plan = plan
        return self._loop.iterate((), self, skip)

    # ---- for ebsp.windows ----

    def read(self, size: int, whole: Iterable[Any],
             convert: Callable[[Any], Any] = lambda x: x) -> Iterator[Any]:
        """Begins an iteration. `whole` has the mini-batches of the script
        alone, and `convert` is applied to each one."""
        self._plan = Plan(size, may_cut=False)
        for window in self._loop.iterate(Grouped(whole, size), self):
            yield (_OwnWindow(len(window), self._pass(window, convert))
                   if isinstance(window, Window)
                   else list(map(convert, window)))

    def _pass(self, window: Window,
              convert: Callable[[Any], Any]) -> Iterator[Any]:
        n_begun = self._passes.n_begun
        yield from map(convert, window)
        if self._accumulator:  # a later pass is no part of the window
            self._has_lacked_passes = self._passes.n_begun == n_begun
            self._end()

    # ---- loop.Reader ----

    def open(self, iteration: int, position: int) -> None:
        self.close()
        self._context.supply.begin_iteration()
        self._feed.open(iteration, position, self._plan)

    def has_next(self) -> bool:
        if self.current and self.current.is_due and self._group.is_active:
            self._group.fail("the loop has left a window before its end, but "
                             "the gradients are all-reduced there: use "
                             "`continue` in place of `break`")
        self._end()
        return self._feed.has_next() or self._ahead is not None

    def take(self) -> tuple[Window] | None:
        self._feed.has_next()  # a newcomer may need more lists
        window, self._ahead = self._ahead or self._take_from_feed(), None
        if window is None or not self._await_room(window.largest):
            return None
        self.current, self._has_lacked_passes = window, False
        window.begin(self._accumulator, self._local.is_on, self._statistics)
        if window.ends_epoch:
            self._passes.ahead.exhaust()
        elif self._plan.count_tokens and (ahead := self._take_from_feed()):
            window.read_ahead(ahead)
            self._ahead = ahead
        return (window,) if self._group.is_active else None

    def find_pass(self) -> Pass:
        if self._has_lacked_passes:
            self._group.fail(
                "the backward passes of a window must be made inside the loop "
                "over it, because the gradients are all-reduced when that "
                "ends: do not make a list of it")
        if self.current:
            return self.current.find_pass()
        return Pass(self._passes.current.cut, 1.0)

    def close(self) -> None:
        self._end()
        self._ahead, self._has_lacked_passes = None, False

    def _end(self) -> None:
        self.current = None
        self._passes.weigh_window(None)
        self._context.all_reduce.carry(None)

    def _take_from_feed(self) -> Window | None:
        cuts = self._feed.take_window()
        return Window(self._context, self._plan, cuts) if cuts else None

    def _await_room(self, size: int) -> bool:
        """The members wait for a newcomer if none of them can hold a whole
        mini-batch. Returns whether this worker is still a member."""
        group = self._group
        while group.is_active and not group.cutter.can_take(size, self._plan):
            lack = ("ebsp.windows never cuts a mini-batch, and no worker has "
                    f"room for {size} samples")
            if group.size >= group.client.memory.workers:
                group.fail(f"{lack}: make the mini-batches smaller, and the "
                           "windows longer")
            group.warn(f"{lack}: the run waits for one that has")
            self._local.poll_for_room()
            self._feed.has_next()
        return group.is_active


class _OwnWindow:
    """What a script gets of a window."""

    def __init__(self, length: int, batches: Iterator[Any]) -> None:
        self._length = length
        self._batches: Iterator[Any] | None = batches

    def __len__(self) -> int:
        return self._length

    def __iter__(self) -> Iterator[Any]:
        batches, self._batches = self._batches, None
        if batches is None:
            raise Error("a window can be read only once, because each worker "
                        "loads only its own mini-batches of it")
        return batches
