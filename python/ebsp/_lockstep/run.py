# SPDX-License-Identifier: Apache-2.0
"""A run in lockstep: its parts, and the functions that a script calls."""
from __future__ import annotations

import contextlib
import functools
from typing import Any, Callable, ContextManager, Iterable, Iterator

from .. import _abi, _process
from .._accumulation.grants import Grants
from .._accumulation.metrics import Metrics
from .._accumulation.supply import Supply
from .._accumulation.window import Context
from .._accumulation.windows import Windows
from .._client import whereabouts
from .._client.client import Client
from .._collectives.broadcasts import Broadcasts
from .._collectives.totals import Totals
from .._data.epochs import Epochs
from .._data.feeds import Feed
from .._error import Error, Lost
from .._group.events import Data, Listener
from .._group.group import Group, Place
from .._group.passes import Passes
from .._group.stopwatch import Stopwatch
from .._interface import Grouped
from .._loop.loop import Loop
from .._loop.rows import Rows
from .._membership.choices import Choices
from .._membership.membership import Membership
from .._membership.metadata import Metadata
from .._state.kept import KeptNumbers
from .._state.replica import Replica
from .._sync.all_reduce import AllReduce
from .._sync.calls import Collectives, join_rows
from .._sync.local import LocalSteps
from .._sync.sizes import Sizes
from .._sync.steps import Batches, Steps
from .ending import Ending
from .evaluation import Evaluation

ReadWindows = Callable[[int], Iterator[Any] | None]


class LockstepRun:
    """See _interface.Run. The adapter of a framework or a trainer uses the
    parts."""

    def __init__(self, client: Client, replica: Replica,
                 make_feed: Callable[[Group], Feed] | None, reduction: str,
                 has_optimizer: bool) -> None:
        """`make_feed` is None if the script has joined no loader. Without
        `has_optimizer` the script need not tell of its steps."""
        self._replica = replica
        self.keeps_objects = bool(replica.keep)
        self.listeners: list[Listener] = []  # see guards.py
        self.group = group = Group(client, self._locate)
        self.epochs = epochs = Epochs()
        self.stopwatch = Stopwatch(group.read_clock)
        self.passes = passes = Passes(self.stopwatch, has_optimizer)
        self.totals = totals = Totals(group)
        self.metrics = Metrics(group)
        self.feed = feed = make_feed(group) if make_feed else None
        if feed:
            group.allow_handover()
        if replica.is_in_main_memory:
            group.cutter.allow_larger()
        self.membership = membership = Membership(group, replica, epochs,
                                                  passes, feed, self.listeners)
        self._kept = kept = KeptNumbers(replica.keep)
        group.call_on_taking_lead(kept.take_over)
        self._follows_lead_rates = False
        self.metadata = Metadata(group, replica, epochs, kept, lambda: (
            passes.current.is_split or self._follows_lead_rates
            or not (membership.is_founder or membership.is_resumed)),
            self._write_place)
        self.all_reduce = AllReduce(group, replica, epochs, passes,
                                    self.metadata, bool(feed))
        self.local = local = LocalSteps(group, replica, passes, membership,
                                        self.all_reduce, bool(feed))
        self.loop = (Loop(group, replica, epochs, passes, feed, membership,
                          local, totals, self.listeners) if feed else None)
        self.windowing = (Windows(self._make_context(feed), self.loop, local)
                          if feed and self.loop else None)
        # The loader that the script has got, and what reads it in windows.
        self._joined: tuple[Any, ReadWindows] | None = None
        self._batches = self._make_batches()
        self.rows = self._batches if isinstance(self._batches, Rows) else None
        self.collectives = Collectives(group, replica, epochs, passes,
                                       membership, local, bool(feed))
        self.stepping = Steps(group, replica, passes, membership,
                              self.all_reduce, local, self._batches,
                              is_sum=reduction == "sum")
        self.evaluation = Evaluation(group, replica, passes, membership, local)
        self.sizes = Sizes(group, replica, passes)
        self._broadcasts = Broadcasts(group, replica, membership)
        self.ending = Ending(group, replica, epochs, passes, membership,
                             local, self._broadcasts, self.listeners)

    def _make_batches(self) -> Batches:
        return self.loop or Rows(self.group, self._replica, self.passes,
                                 self.membership, self.local, self.totals)

    def _write_place(self) -> Any:
        return self.membership.write_place()

    def follow_lead_rates(self, is_on: bool) -> None:
        """The loop gives all members the lead's rates before each step."""
        self._follows_lead_rates = is_on

    def _is_in_whole_pass(self) -> bool:
        return bool(self.windowing and self.windowing.is_in_whole_pass)

    def _make_context(self, feed: Feed) -> Context:
        supply = Supply(feed, self.stopwatch, self.group.read_clock)
        return Context(self.group, self.passes, feed, self.all_reduce,
                       self.totals, self.metrics, supply,
                       Grants(self.group, self.stopwatch, supply))

    def take_data(self, data: Data) -> None:
        for listener in self.listeners:
            listener.on_data(data)

    def begin(self, chosen: Choices | None = None,
              can_catch_up: bool = False) -> None:
        """A newcomer with a loader enters only when its loop needs it to, so
        that the others do not wait while it gets ready. If a late worker
        `can_catch_up` without any loss, the run need not begin with all."""
        flags = 0 if self.rows else _abi.COLLECT_IF_FIRST
        if can_catch_up and not _process.tells_workers_apart():
            flags |= _abi.COLLECT_GOES_ON
        with self.stopwatch.reducing():
            self.membership.enter(flags, chosen, _process.time_join())
            for listener in self.listeners:
                listener.on_join()
        whereabouts.watch(self.group.client, lambda: self.stopwatch.is_away()
                          or self._replica.is_evaluating())

    def end_training(self) -> None:
        """The script begins another one. Any but the first may stay empty, as
        when a loop joins a new loader after each epoch."""
        has_begun = (self.epochs.next or self.passes.n_begun
                     or _process.has_left_training() or self.has_trainer
                     or self.membership.repeats_training)
        if not (has_begun or self.membership.state or self.group.is_over):
            self.group.fail("the script has joined already, and has not "
                            "trained since: to train several models together, "
                            "pass lists to one ebsp.join")
        if self.loop:
            self.loop.close()
        self.totals.check()
        self.ending.end_training()

    def offer_windows(self, joined: Any, read: ReadWindows) -> None:
        """`read` begins an iteration over windows of a size, or returns None
        if that iteration does not train."""
        self._joined = joined, read

    @property
    def has_trainer(self) -> bool:
        return bool(self.loop and self.loop.has_trainer)

    def has_joined(self, loader: Any) -> bool:
        return self._joined is not None and loader is self._joined[0]

    def note_division(self, place: str, is_by_samples: bool) -> None:
        """A mean of the shares' means is an estimate of the whole one."""
        if (self.membership.is_live and self.group.size > 1
                and not self.epochs.is_inside
                and (is_by_samples or self.stepping.is_sum)):
            self.totals.note_division(place)

    def is_whole(self) -> bool:
        """Whether the pass under way has all rows of its mini-batch."""
        cut = self.passes.current.cut
        return cut.is_whole or cut.count == cut.n_rows if cut else (
            self.group.size == 1)

    def is_divided(self) -> bool:
        """Whether no worker has all rows of the mini-batch under way. A
        library may try its kernels in a pass before the loader's first one."""
        cut = self.passes.current.cut
        if self.loop and not cut:
            return False
        return not (self.is_whole() or cut and cut.is_undivided)

    def _locate(self) -> Place:
        iteration, steps = self.epochs.run.iteration, self._replica.steps
        mark = hash((iteration, self.passes.ahead.n_computed, *steps))
        return Place(max(steps), mark % 2**64, iteration)

    # ---- the functions of _interface.Run ----

    def over(self) -> bool:
        self.group.allow_handover()
        return self.group.is_over

    def evaluates(self) -> bool:
        if not self.group.leads:
            self._tell_lead_part(is_run=False)
            self.evaluation.call_in_all("has a part that only the lead worker "
                                        "runs")
            if not self.has_trainer:
                self.metadata.expect_lead_part()
                self.membership.rescue.note_lead_part()
        if not (self.group.leads and self.membership.has_arrived()):
            return False
        self.stopwatch.go_away()
        self._kept.note_evaluation()
        self._tell_lead_part(is_run=True)
        # No other worker has what the lead sets up before the first pass.
        if not self.has_trainer and self.passes.n_begun == 0:
            self.group.keep_lead()
        return True

    def _tell_lead_part(self, is_run: bool) -> None:
        for listener in self.listeners:
            listener.on_lead_part(is_run)

    def tell(self, numbers: dict[str, float]) -> None:
        if (self.membership.state and not self.evaluates()
                or not self.group.is_member or self.collectives.is_alone):
            return
        if "train_loss" in numbers and self.membership.is_live:
            self.all_reduce.add_loss(numbers.pop("train_loss"))
        if numbers:
            self.group.client.tell(numbers)

    def step(self) -> None:
        if not self.passes.has_optimizer:
            self.stepping.count_step(0)

    def epoch(self) -> int:
        if self._locate_run():
            self.membership.jump()
        return self.epochs.epoch()

    def steps(self) -> int:
        self._locate_run()
        return (max(self._replica.steps) if self.group.is_member
                else self.epochs.run.steps)

    def _locate_run(self) -> bool:
        """Enters if the loop has not begun yet, and returns whether so."""
        if self.membership.has_gone_live or self.epochs.n_skipped > 0:
            return False
        if not self.group.is_member:
            self.membership.catch_up()
        return True

    def position(self) -> int:
        return self._batches.position()

    def share(self, rows: Any) -> Any:
        return self._batches.share(rows)

    def weigh(self, n: float) -> None:
        self.stepping.weigh(n)

    def no_sync(self) -> ContextManager[None]:
        return self.stepping.no_sync()

    def windows(self, loader: Iterable[Any], size: int) -> Grouped:
        if not self._joined or loader is not self._joined[0]:
            raise Error("ebsp.windows needs the loader that ebsp.join has "
                        "returned: put tqdm or enumerate around the windows")
        return Grouped(loader, size, functools.partial(self._joined[1], size))

    def sum(self, x: Any) -> Any:
        self.evaluation.call_in_all("calls ebsp.sum")
        is_in_loop = self.epochs.is_inside or not self.loop
        if self._is_on_its_own():
            return self.collectives.answer_alone(x)
        return self.totals.sum(x, is_in_loop)

    def mean(self, x: Any) -> Any:
        self.evaluation.call_in_all("calls ebsp.mean")
        if self._is_on_its_own():
            return self.collectives.answer_alone(x)
        return self.totals.mean(x)

    def gather(self, x: Any) -> Any:
        """For arrays and lists; the adapter of a framework has its own."""
        shares = self.collectives.gather("ebsp.gather()", x)
        return join_rows(x, [share.value for share in shares])

    def is_any(self, take_flag: Callable[[], bool]) -> bool:
        """Whether any member has set a flag. In a whole mini-batch the flag
        stays until the others are there, at the end of the window."""
        if self._is_in_whole_pass():
            return False
        self.evaluation.call_in_all("checks a trigger")
        if not self.membership.is_live:
            return take_flag()
        return any(self.group.gather("check_trigger()", take_flag(),
                                     _abi.COLLECT_BY_USER).values())

    def await_lead(self) -> None:
        for listener in self.listeners:
            listener.on_turn()

    def barrier(self) -> None:
        if self.membership.is_live and not self._is_on_its_own():
            self.collectives.meet("barrier()")

    def broadcast(self, x: Any) -> Any:
        """The lead's value. Objects that cannot travel stay this worker's."""
        if self._is_on_its_own() or not self.membership.is_live:
            return self._broadcasts.recall(x)
        return self._broadcasts.exchange(x)

    def _is_on_its_own(self) -> bool:
        """Whether the others are elsewhere, so that no call can be made."""
        if self.collectives.is_alone:
            return True
        if self._is_in_whole_pass():
            if self.windowing:
                self.windowing.note_call()
            return True
        return bool(self.membership.state)

    def leave(self, error: BaseException | None) -> None:
        """A script may judge its model after an epoch, and exit with a
        status. That fails the run, but only after the last checkpoint. So
        does an error after the training that has ended the lead before."""
        if error is not None and self.passes.ahead.is_exhausted and (
                isinstance(error, SystemExit) or self.group.leads
                and any(x.is_after_training(error) for x in self.listeners)):
            error = None
        with contextlib.suppress(Lost):
            if error is not None:
                self._end_with(error)
                return
            if self.group.client.is_waiting:  # no further call is possible
                return
            if self.loop:
                self.loop.end_iteration()
            self.totals.check()
            self.ending.finish()

    def _end_with(self, error: BaseException) -> None:
        self.sizes.blame(error)
        if self.windowing:
            self.windowing.blame(error)
        self.ending.explain(error)
        with contextlib.suppress(Error):
            if type(error) is Error:
                self.ending.end_refused()
                return
            for listener in self.listeners:
                listener.on_exit(error)
