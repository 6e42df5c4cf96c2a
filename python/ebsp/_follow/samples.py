# SPDX-License-Identifier: Apache-2.0
"""Gives the loop what this worker needs of each mini-batch of the loader that
trains: all of it, or a *cached batch*, which is an earlier one.

A cached batch must never reach a pass that counts. So the loop gets one only
if each turn takes its own mini-batches from one loader, and does not store
them. In any other loop every worker loads everything, and so it does if a load
changes what the later ones give.
"""
from __future__ import annotations

import abc
from typing import Any

import torch

from .._data.torch.survey import depends_on_past
from .loading import Loading
from .loop import Loop, Role
from .readings import Drawn, Reading, unwatched
from .storing import Storing
from .template import Template, keep


class Samples(abc.ABC):
    """See readings.Server."""

    def __init__(self, loop: Loop) -> None:
        self._turns = loop
        self._training: Reading | None = None
        self._storing = Storing()
        self._template: Template | None = None
        self._newest: Template | None = None  # until its backward pass
        self.loading = Loading()
        self._has_cached = False  # as the last mini-batch
        self._tested: object = None  # the data set of the next line
        self._depends_on_past = False

    @property
    def has_loader(self) -> bool:
        return bool(self._training and self._training.is_open)

    def begin(self, reading: Reading) -> None:
        """A new iteration trains if the same line reads the same data set."""
        if not (last := self._training):
            return
        likeness = (reading.site == last.site,
                    reading.loader.dataset is last.loader.dataset)
        if all(likeness):  # each worker's Python frees it at another time
            last.close()
        if any(likeness) and self._begin_epoch(reading) and all(likeness):
            self._go_on_with(reading)

    def foresee(self, drawn: Drawn) -> list[Any] | None:
        if self._is_evaluated(drawn):
            is_skipped = self._turns.calls.repeats.skips(drawn)
        else:
            is_skipped = (self.defers(drawn) and self._may_use_cached(drawn)
                          and self._expects_skip(drawn))
        return None if is_skipped else drawn.rows

    def deliver(self, drawn: Drawn) -> Any:
        if drawn.reading is not self._training:
            return self.load_other(drawn)
        self._enter(drawn)
        self._has_cached = (self._turns.role is Role.SKIPS
                            and self._may_use_cached(drawn))
        return self._give(drawn)

    def load_other(self, drawn: Drawn) -> Any:
        return (self._turns.calls.repeats.load(drawn)
                if self._is_evaluated(drawn) else drawn.load())

    def _is_evaluated(self, drawn: Drawn) -> bool:
        return drawn.reading is not self._training and (
            not torch.is_grad_enabled() or self._turns.is_evaluating())

    def note_backward(self) -> None:
        self._template, self._newest = self._newest or self._template, None

    def _may_use_cached(self, drawn: Drawn) -> bool:
        """A script may count the samples of a short last mini-batch."""
        return bool(self._template and self._storing.is_ruled_out
                    and not drawn.is_short and self._wants_cached(drawn)
                    and not self._needs_all_loads(drawn))

    def _needs_all_loads(self, drawn: Drawn) -> bool:
        """The processes of a loader have copies of the data set, whose past
        ends with them."""
        loader = drawn.reading.loader
        if loader.num_workers or not drawn.rows:
            return False
        if loader.dataset is not self._tested:
            with unwatched():
                self._depends_on_past = depends_on_past(
                    drawn.reading.make_source().load_one, drawn.rows)
            self._tested = loader.dataset
        return self._depends_on_past

    def _give(self, drawn: Drawn) -> Any:
        if self._has_cached:
            assert self._template
            return self._template.make()
        batch = self._load(drawn)
        if drawn.is_usual:
            self.loading.count(drawn.seconds)
        if self._turns.keeps:
            batch = self._storing.mark(batch)
            if not (drawn.is_short and self._template):
                self._newest = keep(batch)
        return batch

    # ---- what a way to run decides ----

    @abc.abstractmethod
    def _begin_epoch(self, reading: Reading) -> bool:
        """Gives all workers the same random numbers for the order, although
        only the lead may have evaluated. False if this is an evaluation."""

    @abc.abstractmethod
    def _go_on_with(self, reading: Reading) -> None: ...

    @abc.abstractmethod
    def defers(self, drawn: Drawn) -> bool: ...

    @abc.abstractmethod
    def _expects_skip(self, drawn: Drawn) -> bool:
        """The processes of the loader ask that, some turns ahead."""

    @abc.abstractmethod
    def _wants_cached(self, drawn: Drawn) -> bool: ...

    @abc.abstractmethod
    def _enter(self, drawn: Drawn) -> None:
        """The script takes it, which may begin a turn."""

    def _load(self, drawn: Drawn) -> Any:
        return drawn.load()
