# SPDX-License-Identifier: Apache-2.0
"""Finds the loader that trains, and the ends of its epochs.

A skipped step gets an earlier mini-batch, which must never reach an own step.
So the loop gets such a stand-in only if each step takes its own mini-batches
from one loader, and does not store them. In any other loop every worker loads
everything.
"""
from __future__ import annotations

import contextlib
from typing import Any, Protocol

from ..._digest import digest
from ..._error import warn
from ..._skip import readings
from ..._skip.calls import Calls
from ..._skip.readings import Drawn, Reading
from ..._skip.storing import Storing
from ..._skip.template import Template, keep
from .exchange import Exchange


class Steps(Protocol):
    calls: Calls
    keeps: bool  # this step will stand in for later ones
    skips: bool
    n_passes: int

    def seed(self, number: int) -> None: ...
    def is_evaluating(self) -> bool: ...
    def note_work(self) -> None: ...

    def end_updated_step(self) -> None:
        """Ends a step in which only some optimizers have stepped."""


def count_batches(loader: Any) -> int:
    """Those of an epoch, or 0. A sampler that repeats another one without an
    end has the epochs of that."""
    while loader is not None:
        with contextlib.suppress(TypeError, NotImplementedError):
            return len(loader)
        loader = getattr(loader, "batch_sampler", None) if hasattr(
            loader, "dataset") else getattr(loader, "sampler", None)
    return 0


class Samples:
    """See readings.Server."""

    def __init__(self, steps: Steps, exchange: Exchange) -> None:
        self._steps, self._exchange = steps, exchange
        self._training: Reading | None = None
        self._length = 0  # of its epoch
        self._n_readings = 0
        self._is_told = False  # its order, to the run
        self._storing = Storing()
        self._template: Template | None = None
        self._is_plain = True  # the loop has been seen to allow a stand-in
        self._has_stand_in = False  # as the last mini-batch
        # The mini-batches and samples of this step, and those of the last one.
        self._n_batches = self._n_samples = self._n_before = 0

    # ---- the loader that trains ----

    @property
    def has_loader(self) -> bool:
        return bool(self._training and self._training.is_open)

    def begin(self, reading: Reading) -> None:
        """Only the lead may have evaluated, which draws random numbers."""
        if not (last := self._training):
            return
        has_data = reading.loader.dataset is last.loader.dataset
        if has_data or reading.site == last.site:
            self._steps.end_updated_step()
            self._steps.seed(1)
        if (has_data and reading.site == last.site
                and not self._steps.is_evaluating()):
            self._choose(reading)

    def _choose(self, reading: Reading) -> None:
        self._training, self._is_told = reading, False
        self._length = count_batches(reading.loader)
        self._n_readings += 1

    def note_backward(self) -> None:
        """A backward pass shows which loader the loop reads."""
        new = readings.list_new()
        readings.count_pass()
        self._is_plain &= len(new) <= 1
        if new and self._training not in new:
            self._choose(new[0])
            self._template, self._has_stand_in = None, False
            self._n_batches = new[0].n_taken
            self._n_samples = self._n_batches * new[0].size
        if self._has_stand_in and self._exchange.is_own:
            self._is_plain = self._has_stand_in = False
            warn("a step has used an earlier mini-batch in place of its own, "
                 "because the loop has changed how it reads its loader")

    def count_samples(self) -> int:
        """Those of this step, or 0 if its mini-batches may be of another."""
        n = self._n_batches
        return self._n_samples * (self._is_plain and n <= self._steps.n_passes)

    def end_step(self) -> None:
        """A loop that reads ahead takes one more in its first step."""
        n, reading = self._n_batches, self._training
        if reading and self.has_loader:
            is_second = reading.n_taken == n + self._n_before
            self._is_plain &= 0 < n <= self._steps.n_passes and not (
                is_second and n < self._n_before and self.count_steps_left())
        self._n_before, self._n_batches, self._n_samples = n, 0, 0

    # ---- the end of an epoch ----

    def count_steps_left(self) -> int | None:
        """After the step that ends now. Trainers count their mini-batches and
        never come to the end of the loader, so the length has to tell it."""
        if not (self._training and self._length
                and (n := self._n_batches or self._n_before)):
            return None
        return -(-(-self._training.n_taken % self._length) // n)

    def end(self, reading: Reading, is_exhausted: bool) -> None:
        """Python may free an iterator at any time, so only the end of its
        samples is a place for a wait."""
        if reading is self._training and is_exhausted:
            self._steps.end_updated_step()
            self._exchange.await_steps()

    # ---- mini-batches ----

    def _may_stand_in(self, drawn: Drawn) -> bool:
        """A script may count the samples of a short last mini-batch."""
        return bool(drawn.reading is self._training and self._template
                    and self._is_plain and self._storing.is_ruled_out
                    and not drawn.is_short)

    def defers(self, drawn: Drawn) -> bool:
        return drawn.reading is self._training

    def foresee(self, drawn: Drawn) -> list[Any] | None:
        """The run deals a step only when the one before has ended. So the
        processes of a loader load all that lies behind the next own step."""
        exchange = self._exchange
        n_skipped = exchange.goal - exchange.position - 1
        is_skipped = drawn.number < drawn.reading.n_taken + n_skipped
        return None if is_skipped and self._may_stand_in(drawn) else drawn.rows

    def deliver(self, drawn: Drawn) -> Any:
        reading, steps = drawn.reading, self._steps
        if reading is not self._training:
            return reading.load(drawn, drawn.rows)
        steps.end_updated_step()
        if not self._n_batches:
            self._storing.look(lag=0)
            steps.calls.forget_calls()
            steps.note_work()
        if drawn.rows is not None and not self._is_told:
            self._exchange.tell_order(self._n_readings, digest([drawn.rows]))
            self._is_told = True
        self._n_batches += 1
        self._n_samples += len(drawn.rows or ())
        self._has_stand_in = steps.skips and self._may_stand_in(drawn)
        if self._has_stand_in:
            assert self._template
            return self._template.make()
        batch = self._storing.mark(reading.load(drawn, drawn.rows))
        if steps.keeps and not drawn.is_short or not self._template:
            self._template = keep(batch)
        return batch
