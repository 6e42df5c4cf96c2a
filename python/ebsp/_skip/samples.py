# SPDX-License-Identifier: Apache-2.0
"""Finds the loader that trains, and how far the loop reads ahead. Tells the
loop where each mini-batch begins, and the run where each epoch does."""
from __future__ import annotations

import weakref
from collections import deque
from functools import partial
from typing import Any, Callable, Protocol

import torch

from .. import _abi, _nested
from .._data.feeds import count_rows
from .._data.torch.generators import TorchGenerators
from .._data.torch.loaders import find_generators
from .._digest import digest
from .._error import Error
from .._follow import readings, samples
from .._follow.loop import Role
from .._follow.readings import Drawn, Reading
from .._group.events import Epoch
from .._journal.draws import Draws
from .._lockstep.torch.run import TorchRun
from .._split.channel import Stage
from .._state.torch.table import fingerprint
from .loop import Loop
from .reloading import Reloading
from .values import Values


def _digest(drawn: Drawn) -> int:
    """Machines may round the floats of a stream differently."""
    if drawn.rows is not None:
        return digest([list(drawn.rows)])
    return digest(fingerprint(x)
                  for x in _nested.find(drawn.loaded, torch.is_tensor)
                  if not x.is_floating_point())


class Advance(Protocol):
    def __call__(self, may_give_state: bool, is_in_loader: bool) -> None:
        """As Loop.advance, but it also lets this worker enter or stop."""


class Samples(samples.Samples):
    def __init__(self, run: TorchRun, loop: Loop, values: Values,
                 advance: Advance, end_epoch: Callable[[], None],
                 draws: Draws) -> None:
        super().__init__(loop)
        self._run, self._group, self._loop = run, run.group, loop
        self._advance, self._end_epoch = advance, end_epoch
        self._values, self._draws = values, draws
        self._other: Reading | None = None  # that has fed the last pass
        self._lag = 0  # the mini-batches that the loop takes ahead
        self._pending: deque[int] = deque()  # their sizes
        self._offset = 0  # from the numbers of the reading to the loop's
        self._orders: weakref.WeakKeyDictionary[Reading, Any] = (
            weakref.WeakKeyDictionary())
        self._tries_cached = False  # to show whether they are harmless
        self._ready_size = 1  # of the mini-batches that the data set makes
        self._is_begun = False  # a mini-batch that has had no pass yet
        self.is_exhausted = False  # the loader, since the last mini-batch
        self.last_digest = 0
        self.reloading = Reloading()

    # ---- the loader that trains ----

    def _begin_epoch(self, reading: Reading) -> bool:
        loop, membership = self._loop, self._run.membership
        if not torch.is_grad_enabled():
            return False
        loop.go_away()
        generators = TorchGenerators(find_generators(reading.loader),
                                     self._run.tensors.devices)
        states, is_evaluation = None, loop.is_evaluating()
        if membership.is_live:
            own = [generators.save(), is_evaluation]
            states, is_evaluation = loop.split.channel.exchange(
                Stage.EPOCH, 0, own).get(self._group.lead, own)
        if not membership.is_live:
            states = loop.replay.find_order(loop.batch, is_evaluation)
        if states:
            generators.load(states)
            self._orders[reading] = {loop.batch: states}
        return not is_evaluation

    def _go_on_with(self, reading: Reading) -> None:
        self.reloading.begin_epoch(reading)
        self._choose(reading, self._lag, self._loop.batch + 1)

    def forget(self) -> None:
        """Another training may begin, whose first pass must be a real one."""
        self._loop.calls.bypass.end_between_calls()
        if not self._pending:
            self._training = self._other = None
        self._loop.calls.forget_outputs()

    def _choose(self, reading: Reading, lag: int, offset: int) -> None:
        self._training, self._lag, self._offset = reading, lag, offset
        if self._run.membership.is_live:
            self._loop.replay.note_order(self._orders.get(reading, {}))

    def _follow_readings(self) -> None:
        """A backward pass shows which loader the loop reads, and how far."""
        new, before = readings.list_new(), self._other
        readings.count_pass()
        self._other = new[0] if len(new) == 1 else None
        if len(new) > 1 or len(self._pending) > self._lag:
            self._training = None
        elif (other := self._other) and other is not self._training and (
                other is before or not self.has_loader):
            lag = other.n_taken - other.n_used
            if lag <= 1:
                self._choose(other, lag, self._loop.batch + 1 - other.n_used)
                self._pending = deque([self._loop.size] * lag)
                self._enter_epoch()

    def _enter_epoch(self) -> None:
        run = self._run
        if not run.epochs.is_inside and (self.has_loader
                                         or not self._training):
            run.epochs.go_inside()
            self._tell(Epoch.IS_ENTERED if self._loop.is_in_window
                       or not run.membership.is_live else Epoch.BEGINS)

    def end(self, reading: Reading, is_exhausted: bool) -> None:
        """Python may free an iterator at any time, so only the end of its
        samples is a place for a call."""
        if reading is not self._training:
            return
        self._loop.calls.bypass.end_between_calls()
        if is_exhausted:
            self.is_exhausted = True
            self._loop.go_away()
            if self._run.passes.is_between_steps() and not self._lag:
                self._run.local.average()
        if not self._lag:
            self._loop.calls.begin_batch()  # so that no call is skipped
            self._is_begun = False
        if self._run.epochs.is_inside:
            self._run.epochs.go_outside()
            self._run.stopwatch.go_away()
            self._end_epoch()
            self._tell(Epoch.ENDS)

    def _tell(self, what: Epoch) -> None:
        if what is not Epoch.ENDS:
            self._run.membership.last_lines.begin_epoch()
        with readings.unwatched():
            for listener in self._run.listeners:
                listener.on_epoch(what)
                if what is Epoch.ENDS:
                    listener.describe_epoch()

    # ---- mini-batches that begin with their forward pass ----

    def note_forward(self, rows: int) -> None:
        if self._is_begun or self.has_loader and not self._pending:
            return
        pending = self._pending
        if [rows == size for size in pending] == [False, True]:
            pending.popleft()  # the loop had only peeked at the first one
            self._lag = 0
        self._advance(True, False)
        self._enter_epoch()
        loaded = [x.size for x in readings.list_new()]
        if not rows or len(loaded) == 1 < loaded[0]:  # a sample may have rows
            rows = max(loaded, default=0)
        size = pending.popleft() if pending else rows
        self._begin(size or self._loop.size, may_keep=not self._template
                    or self._lag > 0 or not self._training)
        self._loop.correct_size(size == 1 and rows or self._loop.size)

    def note_backward(self) -> None:
        if self._loop.calls.may_have_missed_forward:
            self.note_forward(0)
        super().note_backward()
        self._is_begun = False
        self._follow_readings()

    def _begin(self, size: int, n_left: int | None = None,
               may_keep: bool = True) -> None:
        self._is_begun, self.is_exhausted = True, False
        self._loop.begin(size, n_left, may_keep)

    # ---- mini-batches from the loader ----

    def defers(self, drawn: Drawn) -> bool:
        return drawn.reading is self._training and self._loop.may_skip(
            drawn.number + self._offset - self._loop.batch)

    def _expects_skip(self, drawn: Drawn) -> bool:
        batch, replay = drawn.number + self._offset, self._loop.replay
        if replay.is_on and self._group.leads and self.reloading.is_due(
                drawn.reading, self._offset, batch, replay.goal):
            return False
        is_skipped = not self._loop.expects_own(batch)
        self.reloading.has_skipped |= is_skipped
        return is_skipped

    def _wants_cached(self, drawn: Drawn) -> bool:
        """The lead uses none before another member has shown them harmless.
        How long processes take to load is not known in time for that trial."""
        loop, agreement = self._loop, self._loop.agreement
        is_replayed = drawn.number + self._offset < loop.replay.goal - 1
        if agreement.needs_samples or self._lag and not is_replayed:
            return False
        if self._run.membership.is_live and loop.outputs.needs_loads:
            return False
        if agreement.allows_cached or not self._run.membership.is_live:
            return not self.loading.is_free
        self._tries_cached |= loop.batch in agreement.trial and bool(
            drawn.reading.loader.num_workers or not self.loading.is_free)
        return self._tries_cached and not self._group.leads

    def _enter(self, drawn: Drawn) -> None:
        reading, loop = drawn.reading, self._loop
        self._offset = loop.batch + 1 + len(self._pending) - drawn.number
        self._storing.note_taking(self._lag)
        self.last_digest = _digest(drawn)
        if not self._lag:
            self._check_used()
            self._advance(may_give_state=True, is_in_loader=True)
            self._enter_epoch()
            loop.calls.forget_calls()
        self._group.digests.add(drawn.number + self._offset, self.last_digest)
        if self._lag:
            self._pending.append(self._count(drawn))
        else:
            length = reading.count_batches()
            self._begin(self._count(drawn), length and length - drawn.number,
                        not (drawn.is_short and self._template))
            loop.calls.bypass.count_batch(loop.is_alone)

    def _give(self, drawn: Drawn) -> Any:
        loop, began_ns = self._loop, self._group.read_clock()
        if self._has_cached and self._run.membership.is_live:
            loop.agreement.note_cached()
        batch = self._draws.load(partial(super()._give, drawn))
        self._values.note_samples(batch)
        if not self._lag:
            batch = self._make_true(drawn, batch)
        self._run.stopwatch.count_loading(self._group.read_clock() - began_ns)
        if not self._lag:
            loop.correct_size(self._count(drawn))
        return batch

    def load_other(self, drawn: Drawn) -> Any:
        """A loop may take its mini-batches without gradients."""
        self._loop.calls.bypass.end_between_calls()
        batch = super().load_other(drawn)
        if not self._loop.is_evaluating():
            self._values.note_samples(batch)
        return batch

    def _make_true(self, drawn: Drawn, batch: Any) -> Any:
        """A loop that reads ahead gets no cached batch while it is live."""
        loop, uses = self._loop, self._loop.calls.uses
        if self._has_cached and (uses.lacks_plain_values()
                                 or not uses.fits(batch)):
            self._has_cached = False
            batch = super()._give(drawn)
        if not uses.fits(batch):
            loop.learn()
        return uses.take_batch(
            batch, loop.role is Role.SKIPS, self._has_cached, drawn.is_short,
            may_differ=drawn.reading.loader.num_workers > 0)

    def _check_used(self) -> None:
        """The script may have left out a mini-batch for its size."""
        if (self._is_begun and self._run.membership.is_live
                and self._loop.role is Role.SKIPS):
            self._group.judge(_abi.REPORT_UNCHECKED, "the loop makes no "
                              "backward pass on some of its mini-batches",
                              can_check=False)

    def _count(self, drawn: Drawn) -> int:
        if _has_rows(drawn):
            return len(drawn.rows or ())
        return self._ready_size

    def _load(self, drawn: Drawn) -> Any:
        is_anew = (drawn.rows is not None and drawn.reading.loader.num_workers
                   and self._loop.loads_anew())
        batch = self._loop.load_whole(drawn.load_anew if is_anew
                                      else drawn.load)
        if not _has_rows(drawn):
            try:
                self._ready_size = count_rows(batch) or 1
            except Error:  # its arrays have no common first axis
                self._ready_size = 1
        return batch


def _has_rows(drawn: Drawn) -> bool:
    """Whether the sampler's list has an item for each sample."""
    return drawn.rows is not None and (len(drawn.rows) > 1 or drawn.is_short)
