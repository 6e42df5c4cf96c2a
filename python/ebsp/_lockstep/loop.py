# SPDX-License-Identifier: Apache-2.0
"""The script's loop over its loader: iterations, and the calls between their
steps."""
from __future__ import annotations

import threading
from typing import Any, Callable, Iterable, Iterator

from .. import _abi
from .._client import Client
from .._error import Error
from .cuts import Cut
from .feeds import Feed
from .files import Files
from .membership import Membership, Replica
from .stored import Stored
from .totals import Totals

_MOST_ASTRAY = 3  # times that a newcomer falls out of step before it gives up
# After the end of the run, a loop that goes on for longer has no end itself.
_MOST_LATE_EPOCHS = 10_000
_FEW_PASSES = 4  # an epoch of fewer may only accumulate

_OWN_CHECKPOINT = (
    "the script has loaded a checkpoint of its own, and ebsp would skip the "
    "epochs that are done once more: write its loop as "
    "`for epoch in range(ebsp.epoch(), E)`")


class Loop(Membership):
    files: Files  # from `begin` on

    def __init__(self, client: Client, replica: Replica) -> None:
        super().__init__(client, replica)
        self.has_optimizer = True
        self.tell_epoch: Callable[[], int] = lambda: 0  # of the sampler
        self._totals = Totals(self.group)
        self._stored = Stored()
        self._thread = threading.get_ident()
        self._turn: object = None  # the iteration that reads the feed
        # Mini-batches before which the members have made their calls already.
        self._n_taken_before = 0
        self._has_passed = False  # in this iteration
        self._n_astray = self._n_late = 0
        self._is_entered_late = False  # this iteration, after its start
        self._has_asked_position = False

    def begin(self, feed: Feed | None) -> None:
        """A newcomer with a loader enters only when its loop needs it to, so
        that the others do not wait while it gets ready."""
        self.feed = feed
        self.enter(_abi.COLLECT_IF_FIRST if feed else 0)
        self.files = Files(self.group)

    def go_live(self) -> None:
        if self.state:
            self._n_taken_before = len(self.state["pending"]) + 1
            self._n_unstepped = self.state["unstepped"]
        super().go_live()

    def iterate(self, whole: Iterable[Any]) -> Iterator[Any]:
        """Begins an iteration. `whole` has the uncut mini-batches."""
        assert self.feed
        self._end_iteration()
        epochs = self.epochs
        has_work = self._prepare()
        epochs.next += 1
        if not has_work:
            if epochs.run.is_peek(epochs.current):
                return iter(whole)
            self.skip()
            return iter(())
        is_entry = self.state is not None
        epochs.run.iteration = epochs.current
        epochs.run.told = self.tell_epoch()
        if not is_entry:
            self.feed.reset()
            self.passes.begin_iteration(0)
            self.group.cutter.abandon()
            if not self.passes.is_lag_fixed:
                self.passes.lag = None
        self._has_passed = self._is_entered_late = self.passes.n_computed > 0
        self._n_taken_before = 1
        self._stored = Stored()
        self.go_live()
        # A newcomer may wait for this place, so it serves even if gradients of
        # the last epoch still wait for their step.
        if not is_entry and self.passes.n_passes == 0:
            self.between_steps(begins_iteration=True)
        epochs.is_inside = True
        self._turn = turn = object()
        return self._deliver(self.feed, turn)

    def _prepare(self) -> bool:
        """Whether the next iteration has mini-batches for this worker."""
        epochs = self.epochs
        if self.is_live:
            return True
        self._note_astray()
        epochs.align(self.tell_epoch())
        if not (self.group.is_member or epochs.is_behind()):
            self.enter(_abi.COLLECT_IN_EPOCH)
        return self.group.is_active and epochs.next >= epochs.run.iteration

    def skip(self) -> None:
        """The iteration that has begun is empty."""
        epochs = self.epochs
        epochs.n_skipped += 1
        if self.group.is_over:
            self._go_on_late(_MOST_LATE_EPOCHS)
        elif (self.replica.is_trained and not epochs.run.began_trained
              and not epochs.is_aligned):
            if self.group.is_member:
                self.group.fail(_OWN_CHECKPOINT)
            raise Error(_OWN_CHECKPOINT)

    def _deliver(self, feed: Feed, turn: object) -> Iterator[Any]:
        passes = self.passes
        try:
            if self._turn is turn and not self.is_live:
                self._return()
            while self._turn is turn and self.is_live:
                feed.open(self.epochs.current, passes.n_computed)
                while not self._has_enough() and (item := self._take(feed)):
                    self._stored.deliver(item[0])
                    yield item[0]
                    del item
                    if self._turn is not turn:
                        raise Error("the loader was begun again while a loop "
                                    "over it goes on: read it there under "
                                    "torch.no_grad(), or use a second loader")
                if self.is_live and not self.state:
                    if not self._has_enough():
                        self._exhaust()
                    return
                self._return()
        finally:
            if self._turn is turn:
                self._end_iteration()

    def _has_enough(self) -> bool:
        """A script that has entered an epoch in its middle counts from 0, and
        would miss the place at which it has left the epoch before."""
        n_taken = self.passes.n_computed + len(self.passes.pending)
        return (self._is_entered_late and not self._has_asked_position
                and not self.passes.lag and n_taken == self.epochs.run.left_at)

    def _take(self, feed: Feed) -> tuple[Any, Cut] | None:
        if threading.get_ident() != self._thread:
            raise Error("another thread reads the joined loader: join the "
                        "object that the loop itself reads")
        began_ns = self.group.read_clock()
        if not (self.is_live and feed.has_next()):
            return None
        self._n_taken_before -= 1
        if self._n_taken_before < 0 and self._is_between_steps():
            self.passes.data_ns += self.group.read_clock() - began_ns
            self.between_steps()
            if self.is_live and self.wants_rest():
                self.enter(_abi.COLLECT_IF_FIRST)
            began_ns = self.group.read_clock()
        item = feed.take() if self.is_live else None
        if item:
            if self.passes.n_computed > 0:  # else the loader was starting
                self.passes.data_ns += self.group.read_clock() - began_ns
            self._count(item[1])
        return item

    def _exhaust(self) -> None:
        self.passes.is_exhausted = True
        if not (self._has_passed or self.passes.takes_one_each
                or len(self.passes.pending) < 3):
            self.group.warn(
                "a loop over the joined loader had no backward pass, and each "
                "worker saw only its share of the samples: to evaluate on "
                "them or to take statistics, read it under torch.no_grad(); "
                "to train, do not store the mini-batches or test their size")
        elif (self.has_optimizer and self._n_unstepped
              >= max(self.passes.n_computed, _FEW_PASSES)):
            self.group.warn(
                "an epoch had no step of a joined optimizer: pass all "
                "optimizers to ebsp.join, or newcomers and checkpoints lack "
                "their state")

    def _return(self) -> None:
        """A worker that has ceased to be a member waits inside its loader."""
        epochs = self.epochs
        self._note_astray()
        epochs.next -= 1
        if not (self.group.is_member or epochs.is_behind()):
            self.enter(_abi.COLLECT_IN_EPOCH)
        epochs.next += 1
        if self.group.is_active and epochs.current == epochs.run.iteration:
            self.go_live()

    def _note_astray(self) -> None:
        if not self.group.was_astray:
            return
        self.group.was_astray = False
        self._n_astray += 1
        if self._n_astray > _MOST_ASTRAY:
            raise Error("this newcomer steps at other times than the others: "
                        "let the script count on from ebsp.position() and "
                        "ebsp.steps()")
        if self.feed:
            self.epochs.not_before = self.epochs.run.iteration + 1
            self.group.warn(
                "this newcomer steps at other times than the others, and "
                "waits for the next epoch: if the loop counts its "
                "mini-batches, write `enumerate(loader, ebsp.position())`")

    def _end_iteration(self) -> None:
        if not (self.feed and self.epochs.is_inside):
            return
        self.feed.close()
        self._turn, self.epochs.is_inside = None, False
        # A loop that reads ahead may exhaust the loader before its first pass.
        if self.is_live and not (self._has_passed or self.passes.is_exhausted):
            self.epochs.run.peeks |= 1 << self.epochs.current
        elif self.is_live:
            self._note_end()
        self.passes.go_away()

    def _note_end(self) -> None:
        passes = self.passes
        if self._is_entered_late and not (passes.is_exhausted
                                          or self._has_asked_position):
            outcome = ("ebsp has ended it where the script left the one before"
                       if self._has_enough() else "has left it early, but if "
                       "it counts its mini-batches, it has taken too many")
            self.group.warn(
                f"the script has entered an epoch in its middle, and {outcome}"
                "; write `enumerate(loader, ebsp.position())`")
        self.epochs.run.left_at = (0 if passes.is_exhausted
                                   else passes.n_computed)

    def _count(self, cut: Cut) -> None:
        self.passes.deliver(cut)
        self._totals.count(cut.count)

    def _is_between_steps(self) -> bool:
        return self.passes.n_passes == 0 and (self._n_unstepped == 0
                                              or not self.has_optimizer)

    def _go_on_late(self, most: int) -> None:
        self._n_late += 1
        if self._n_late > most:
            raise SystemExit(0)
