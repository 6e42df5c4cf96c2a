# SPDX-License-Identifier: Apache-2.0
"""The script's loop over its loader: iterations, and the calls between their
steps."""
from __future__ import annotations

import contextlib
import os
import sys
import threading
from typing import Any, Iterable, Iterator, Protocol

from .. import _abi, _advice
from .._collectives.totals import Totals
from .._data.epochs import Epochs
from .._data.feeds import Feed
from .._error import Error, Lost
from .._group.events import Epoch, Listener
from .._group.group import Group
from .._group.passes import Pass, Passes
from .._membership.membership import Membership
from .._state.replica import Replica
from .._sync.local import LocalSteps
from .batch_loop import BatchLoop
from .rows import share_like_batch

# After the end of the run, a loop that goes on for longer has no end itself.
_MOST_LATE_EPOCHS = 10_000
_FEW_PASSES = 4  # an epoch of fewer may only accumulate

_OWN_CHECKPOINT = (
    "the script has loaded a checkpoint of its own, and ebsp would skip the "
    "epochs that are done once more: write its loop as "
    "`for epoch in range(ebsp.epoch(), E)`, or start a new run, which goes on "
    "from that checkpoint")


class Left(Exception):
    """This worker has ceased to be a member, so its trainer's counts are out
    of date. The loader raises it, and the loop over the epochs catches it."""


class Reader(Protocol):
    """Takes from the feed what one turn of the script's loop gets."""

    def open(self, iteration: int, position: int) -> None: ...
    def has_next(self) -> bool: ...

    def take(self) -> tuple[Any] | None:
        """None if this worker has ceased to be a member."""

    def close(self) -> None: ...

    def find_pass(self) -> Pass:
        """See steps.Batches."""


class Loop:
    """See steps.Batches."""

    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 passes: Passes, feed: Feed, membership: Membership,
                 local: LocalSteps, totals: Totals,
                 listeners: list[Listener]) -> None:
        self._group, self._replica, self._listeners = group, replica, listeners
        self._epochs, self._passes, self._feed = epochs, passes, feed
        self._membership, self._local = membership, local
        self._ahead, self._stopwatch = passes.ahead, passes.stopwatch
        self._totals = totals
        self._batch_loop = BatchLoop(group, passes, feed, totals)
        self._reader: Reader = self._batch_loop
        self._draws = membership.draws
        self._thread, self._pid = threading.get_ident(), os.getpid()
        self._turn: object = None  # the iteration that reads the feed
        # Mini-batches before which the members have made their calls already.
        self._n_taken_before = 0
        self._n_earlier_passes = 0  # before this iteration
        self._n_passes_at_union = 0  # see `_unite`
        self._has_stepped_last = False  # in this iteration
        self._steps_before: list[int] = []  # likewise, of each optimizer
        self._is_entered_late = False  # this iteration, after its start
        self._has_asked_position = False
        self.has_trainer = self._spares_late = False
        self.is_closed = False  # the script has begun another training
        self._n_late = 0  # iterations since the run has ended

    def position(self) -> int:
        self._has_asked_position = True
        if self._epochs.is_inside:
            return self._ahead.count_taken()
        has_entered = self._prepare() and self._membership.state
        return self._ahead.n_computed if has_entered else 0

    def share(self, rows: Any) -> Any:
        if not self._membership.is_live:
            return rows
        return share_like_batch(self._group, self._passes, rows)

    # ---- iterations ----

    def iterate(self, whole: Iterable[Any], reader: Reader | None = None,
                skip: int = 0) -> Iterator[Any]:
        """Begins an iteration. `whole` has what the loop gets alone, and it
        leaves out `skip` mini-batches."""
        if self.is_closed:
            return iter(whole)
        epochs, passes = self._epochs, self._passes
        self._local.begin_iteration()
        self.end_iteration(is_late=True)
        has_work = self._prepare()
        epochs.begin()
        self._draws.begin()
        if not has_work:
            if epochs.run.is_peek(epochs.current):
                return iter(whole)
            self._skip()
            return self._give_dummy(is_window=reader is not None)
        is_entry = self._membership.state is not None
        self._membership.move_run(self._feed)
        if not is_entry:
            self._feed.reset()
            self._totals.forget(sum(cut.count for cut in self._ahead.pending))
            passes.begin_iteration()
            self._ahead.forget_lag()
            self._group.cutter.abandon()
        self._is_entered_late = self._ahead.n_computed > 0
        self._ahead.skip(skip)
        self._n_earlier_passes = passes.n_begun
        self._n_taken_before, self._has_stepped_last = 1, False
        self._reader = reader or self._batch_loop
        self._totals.begin_epoch(
            is_partial=self._is_entered_late and self._membership.is_resumed)
        self._go_live()
        self._tell(Epoch.IS_ENTERED if is_entry else Epoch.BEGINS)
        self._steps_before = list(self._replica.steps)
        self._draws.part()
        if not is_entry and passes.is_between_steps():
            self._membership.rescue.mark(self._draws.began)
        # A newcomer may wait for this place, so it serves even if gradients of
        # the last epoch still wait for their step.
        if not is_entry and not passes.made:
            self._local.between_steps(begins_iteration=True)
        epochs.go_inside()
        self._turn = turn = object()
        return self._deliver(turn)

    def _tell(self, what: Epoch) -> None:
        if what is not Epoch.ENDS:
            self._membership.last_lines.begin_epoch()
        for listener in self._listeners:
            listener.on_epoch(what)

    def end_iteration(self, is_late: bool = False) -> None:
        """With `is_late` the script has kept its iterator, and may have run
        the code that follows its loop."""
        if not self._epochs.is_inside:
            return
        # Only an exception leaves a window before its all-reduce.
        has_failed = (self._passes.is_in_window and bool(self._passes.new)
                      and not self._local.is_on)
        self._reader.close()
        self._feed.close()
        self._turn = None
        self._membership.rescue.forget()
        self._epochs.go_outside()
        self._tell(Epoch.ENDS)
        # A loop that reads ahead may exhaust the loader before its first pass.
        is_epoch = self._has_passed() or self._ahead.is_exhausted
        if self._membership.is_live and is_epoch:
            self._note_end(has_failed)
        elif self._membership.is_live:
            self._epochs.note_peek()
        self._stopwatch.go_away()
        ahead = self._ahead
        if not self._membership.is_live:
            self._draws.skip()
        elif is_late or not (ahead.is_exhausted and ahead.pending
                             and ahead.lag):
            self._unite(compares=not (is_late or self._has_stepped_last))

    def _unite(self, compares: bool) -> None:
        """The passes of an iteration are over. Python may close an iterator in
        another thread, in a fork or at its exit, where no call can be made."""
        if (threading.get_ident() != self._thread or os.getpid() != self._pid
                or sys.is_finalizing()):
            return
        self._n_passes_at_union = self._passes.n_begun
        own = [x.describe_epoch() for x in self._listeners if compares]
        told = self._draws.unite(next((x for x in own if x is not None), None))
        if told and None not in told.values():
            for listener in self._listeners:
                listener.on_epoch_described(told)

    def close(self) -> None:
        """From now on the loader gives what it gives alone."""
        self.end_iteration()
        self.is_closed = True

    def _has_passed(self) -> bool:
        """Whether the run has made a backward pass in this iteration."""
        return (self._is_entered_late
                or self._passes.n_begun > self._n_earlier_passes)

    def _note_end(self, has_failed: bool) -> None:
        ahead = self._ahead
        if self._is_entered_late and not (
                ahead.is_exhausted or self._has_asked_position or has_failed):
            outcome = ("ebsp has ended it where the script left the one before"
                       if self._has_enough() else "if it counts its "
                       "mini-batches, it has taken too many")
            advice = (f"if that matters, {_advice.OWN_RESUME}"
                      if _advice.is_unchanged() else
                      "write `enumerate(loader, ebsp.position())`")
            self._group.doubt("the script has entered an epoch in its middle",
                              f"{outcome}; {advice}", can_check=False)
        self._epochs.note_end(0 if ahead.is_exhausted else ahead.n_computed)

    # ---- mini-batches ----

    def _deliver(self, turn: object) -> Iterator[Any]:
        membership = self._membership
        try:
            if self._turn is turn and not membership.is_live:
                self._return()
            while self._turn is turn and membership.is_live:
                self._reader.open(self._epochs.current, self._ahead.n_computed)
                while not self._has_enough() and (item := self._take()):
                    yield item[0]
                    del item
                    if self._turn is not turn:
                        raise Error("the loader was begun again while a loop "
                                    "over it goes on: read it there under "
                                    "torch.no_grad(), or use a second loader")
                if membership.is_live and not membership.state:
                    if not self._has_enough():
                        self._exhaust()
                    return
                self._return()
        finally:
            # Python closes this generator when Lost ends the script's loop,
            # and could only print a second exception.
            with contextlib.suppress(Lost):
                if self._turn is turn:
                    self.end_iteration()

    def _has_enough(self) -> bool:
        """A script that has entered an epoch in its middle counts from 0, and
        would miss the place at which it has left the epoch before."""
        n_taken = self._ahead.count_taken()
        return (self._is_entered_late and not self._has_asked_position
                and not self._ahead.lag
                and n_taken == self._epochs.run.left_at)

    def _take(self) -> tuple[Any] | None:
        if threading.get_ident() != self._thread:
            raise Error("another thread reads the joined loader: join the "
                        "object that the loop itself reads")
        passes, membership = self._passes, self._membership
        clock = self._group.read_clock
        began_ns = clock()
        if not (membership.is_live and self._reader.has_next()):
            return None
        self._group.let_go_on(False)
        if passes.is_between_steps():
            membership.rescue.mark()
        self._n_taken_before -= 1
        if self._n_taken_before < 0 and passes.is_between_steps():
            self._stopwatch.count_loading(clock() - began_ns)
            self._local.between_steps()
            membership.rest_if_idle(_abi.COLLECT_IF_FIRST)
            began_ns = clock()
        if self._n_taken_before <= 0 and self._lacks_room():
            self._await_room()
            began_ns = clock()
        is_starting = self._ahead.n_computed == 0
        item = self._reader.take() if membership.is_live else None
        if item and not is_starting:
            self._stopwatch.count_loading(clock() - began_ns)
        return item

    def _lacks_room(self) -> bool:
        """Whether the members' limits add up to less than a mini-batch. A
        window makes further passes for the rest instead."""
        if not (self._reader is self._batch_loop and self._membership.is_live):
            return False
        limits = [most for _, _, most in self._group.cutter.latest]
        return (all(limits) and sum(limits) < self._group.client.start.batch
                and self._passes.is_between_steps())

    def _await_room(self) -> None:
        group, size = self._group, self._group.client.start.batch
        while self._lacks_room():
            group.warn("the workers that are left cannot hold a mini-batch of "
                       f"{size} samples: the run waits for another one; add "
                       "it with `ebsp ctl RUN add-worker HOST`")
            self._local.poll_for_room(size)

    def _exhaust(self) -> None:
        passes = self._passes
        self._ahead.exhaust()
        if not (self._has_passed() or len(self._ahead.pending) < 3
                or self._group.size == 1):
            self._group.doubt(
                "a loop over the joined loader had no backward pass", "each "
                "worker saw only its share; to evaluate, read it under "
                "torch.no_grad(); to train, do not store the mini-batches or "
                "test their size")
        elif (passes.has_optimizer and passes.n_unstepped
              >= max(self._ahead.n_computed, _FEW_PASSES)
              and not self._replica.has_inner_steps()):
            self._group.warn(
                "an epoch had no step of a joined optimizer: that is fine if "
                "it only measures gradients; if another optimizer steps, pass "
                "it to ebsp.join too, or new workers and checkpoints lack its "
                "state")
        self._local.exhaust_loader()

    # ---- backward passes ----

    def prepare_pass(self) -> None:
        """The loader has made all calls."""

    def find_pass(self) -> Pass:
        return self._reader.find_pass()

    def end_step(self) -> None:
        """A trainer runs its code for the end of an epoch before it leaves the
        loader, and a loop that reads ahead or stores mini-batches trains after
        that. So the last step counts as the end, too."""
        if (not self._membership.is_live
                or self._passes.n_begun == self._n_passes_at_union):
            return
        for listener in self._listeners:
            listener.on_step()
        if (self._ahead.is_exhausted and not self._ahead.pending
                and not self._has_stepped_last
                and self._have_all_stepped()):
            self._has_stepped_last = True
            self._feed.close()
            self._unite(compares=True)
            self._group.let_go_on(self._spares_late and not self._local.is_on)
        else:
            self._draws.part()

    def _have_all_stepped(self) -> bool:
        """An optimizer may have no part in an iteration, as that of another
        fold has none."""
        pairs = zip(self._replica.steps, self._steps_before)
        return (len(set(self._replica.steps)) == 1
                or len({now - before for now, before in pairs} - {0}) == 1)

    # ---- a worker that is not live ----

    def expect_trainer(self, spares_late: bool) -> None:
        """A trainer can begin its loop again. So a worker that is no member
        raises Left in place of waiting inside its loader; see `arrive`.
        With `spares_late` the members go on after an epoch without one that is
        late there."""
        self.has_trainer, self._spares_late = True, spares_late
        self._batch_loop.expect_trainer()
        self._membership.expect_trainer()

    def arrive(self) -> bool:
        """Waits until this worker is a member or the run is over. Returns
        whether it has got a state, which the trainer then has to go on from.
        """
        membership = self._membership
        if self._has_passed() or not self._group.is_member:
            self.end_iteration(is_late=True)
        if not self._group.is_member:
            membership.note_astray()
            self._epochs.rewind()
            membership.catch_up()
        if membership.state:
            membership.jump()
            self._has_asked_position = True
        return bool(membership.state)

    def _prepare(self) -> bool:
        """Whether the next iteration has mini-batches for this worker."""
        if self._membership.is_live:
            return True
        self._membership.note_astray()
        self._membership.align(self._feed)
        self._enter()
        return self._group.is_active and not self._epochs.is_behind()

    def _return(self) -> None:
        """A worker that has ceased to be a member waits inside its loader."""
        epochs = self._epochs
        self._membership.note_astray()
        with epochs.repeating():
            self._enter()
        if self._group.is_active and epochs.current == epochs.run.iteration:
            self._go_live()

    def _enter(self) -> None:
        """The others do not wait while the script skips epochs, unless it
        changes its data there: for that it needs the state's random numbers.
        """
        group, epochs = self._group, self._epochs
        if not (group.is_member or epochs.is_behind()):
            if self.has_trainer and not group.is_over:
                raise Left
            self._membership.catch_up(_abi.COLLECT_IN_EPOCH)
        if epochs.run.data_vary and not (group.is_member or self.has_trainer):
            self._membership.catch_up()

    def _go_live(self) -> None:
        if state := self._membership.state:
            self._n_taken_before = len(state["pending"]) + 1
        self._local.go_live()
        if state:
            self._membership.admit()

    def _skip(self) -> None:
        """The iteration that has begun trains nothing."""
        epochs = self._epochs
        self._replica.expect_empty_epoch()
        epochs.skip()
        self._draws.skip()
        if self._group.is_over:
            self._n_late += 1
            if self._n_late > _MOST_LATE_EPOCHS:
                raise SystemExit(0)
        elif (self._replica.is_trained and not epochs.run.began_trained
              and not epochs.is_aligned):
            if self._group.is_member:
                self._group.fail(_OWN_CHECKPOINT)
            raise Error(_OWN_CHECKPOINT)
        self._tell(Epoch.IS_SKIPPED)

    def _give_dummy(self, is_window: bool) -> Iterator[Any]:
        """A script does not expect its worker to rest, and may divide by the
        mini-batches of an epoch. So an epoch that has passed during a rest has
        one, whose step is taken back."""
        epochs = self._epochs
        if self.has_trainer or epochs.current >= epochs.run.iteration:
            return
        if batches := self._feed.repeat():
            try:
                yield batches if is_window else batches[0]
            finally:
                self._membership.restore()
                self._draws.skip()
