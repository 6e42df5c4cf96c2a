# SPDX-License-Identifier: Apache-2.0
"""Finds the loader that trains, the mini-batches of each step, and the ends of
the epochs."""
from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

from ..._digest import digest
from ..._error import warn
from ..._follow import readings, samples
from ..._follow.readings import Drawn, Reading
from .exchange import Exchange

if TYPE_CHECKING:
    from .loop import Loop


def count_batches(loader: Any) -> int:
    """Those of an epoch, or 0. A sampler that repeats another one without an
    end has the epochs of that."""
    while loader is not None:
        with contextlib.suppress(TypeError, NotImplementedError):
            return len(loader)
        loader = getattr(loader, "batch_sampler", None) if hasattr(
            loader, "dataset") else getattr(loader, "sampler", None)
    return 0


class Samples(samples.Samples):
    def __init__(self, loop: Loop, exchange: Exchange) -> None:
        super().__init__(loop)
        self._steps, self._exchange = loop, exchange
        self._length = 0  # of its epoch
        self._n_readings = 0
        self._is_told = False  # its order, to the run
        self._is_plain = True  # the loop is known to allow a cached batch
        # The mini-batches and samples of this step, and those of the last one.
        self._n_batches = self._n_samples = self._n_before = 0

    # ---- the loader that trains ----

    def _begin_epoch(self, reading: Reading) -> bool:
        self._steps.end_updated_step()
        self._steps.seed(1)
        return not self._steps.is_evaluating()

    def _go_on_with(self, reading: Reading) -> None:
        self._training, self._is_told = reading, False
        self._length = count_batches(reading.loader)
        self._n_readings += 1

    def note_backward(self) -> None:
        """A backward pass shows which loader the loop reads."""
        super().note_backward()
        new = readings.list_new()
        readings.count_pass()
        self._is_plain &= len(new) <= 1
        if new and self._training not in new:
            self._go_on_with(new[0])
            self._template, self._has_cached = None, False
            self._n_batches = new[0].n_taken
            self._n_samples = self._n_batches * new[0].size
        if self._has_cached and self._exchange.is_own:
            self._is_plain = self._has_cached = False
            warn("a step has used an earlier mini-batch in place of its own, "
                 "because the loop has changed how it reads its loader: "
                 "from now on every worker loads all mini-batches, so later "
                 "steps are not affected")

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

    def defers(self, drawn: Drawn) -> bool:
        return drawn.reading is self._training

    def _wants_cached(self, drawn: Drawn) -> bool:
        return self._is_plain and not self.loading.is_free

    def _expects_skip(self, drawn: Drawn) -> bool:
        """The run deals a step only when the one before has ended. So the
        processes of a loader load all that lies behind the next own step."""
        n_skipped = self._exchange.goal - self._exchange.position - 1
        return drawn.number < drawn.reading.n_taken + n_skipped

    def _enter(self, drawn: Drawn) -> None:
        steps = self._steps
        steps.end_updated_step()
        if not self._n_batches:
            self._storing.note_taking(lag=0)
            steps.calls.forget_calls()
            steps.note_work()
        if drawn.rows is not None and not self._is_told:
            self._exchange.tell_order(self._n_readings, digest([drawn.rows]))
            self._is_told = True
        self._n_batches += 1
        self._n_samples += len(drawn.rows or ())
