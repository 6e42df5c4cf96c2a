# SPDX-License-Identifier: Apache-2.0
"""The script's other DataLoaders. One that is made from the sampler of the
joined loader, as accelerate's skip_first_batches makes it, is cut in its
place. Any other is named if the script trains on it."""
from __future__ import annotations

import contextlib
import itertools
import sys
import threading
import traceback
import weakref
from collections import deque
from typing import Any, Callable, Iterator

import torch
from torch.utils.data import DataLoader

from ... import _data, _loop, _nested
from ..._data.torch.loaders import clone
from ..._data.torch.source import Lists, Sources
from ..._objects import is_array, mark
from ..._patch import accelerate, pytorch
from ..._script import get_module, name_line
from ..._substitute import Substitute
from ..run import LockstepRun

_READERS = _data.__name__, _loop.__name__  # of the joined loader
# The run has been told how far the joined loader reads ahead.
_OF_PROCESSES = "num_workers", "prefetch_factor", "timeout"
_FEEDING_PASSES = 3  # a look at one or two mini-batches shows fewer
_KEPT_BATCHES = 4  # a script may read so many before it shares the first
_FOR_LOOP = ("put its samples into the joined data set, or outside of windows "
             "pass each of its tensors unchanged to ebsp.share")
_FOR_TRAINER = ("let each item of the training data set hold a sample of both "
                "kinds")


def _list_samplers(loader: Any) -> list[Any]:
    """All that its batch sampler consists of."""
    found: list[Any] = []
    new = [getattr(loader, "batch_sampler", None)]
    while new:
        sampler = new.pop()
        if sampler is not None and not any(sampler is x for x in found):
            found.append(sampler)
            new += [getattr(sampler, name, None)
                    for name in ("sampler", "batch_sampler")]
    return found


class _Reading:
    """An iteration over a loader that is not joined."""

    def __init__(self, place: str = "") -> None:
        self.place = place  # of its loop, if that is outside of the joined one
        # The tensors of its last mini-batches that have not been shared.
        self._whole: deque[list[Any]] = deque(maxlen=_KEPT_BATCHES)
        self._n_read = self._n_shared = 0  # since the last pass that counted
        self._n_fed = 0  # passes in a row that had more read than shared
        self.was_shared = False  # any of its mini-batches

    def add(self, batch: Any) -> None:
        self._whole.append(list(_nested.find(batch, is_array)) or [batch])
        self._n_read += 1

    def strike(self, rows: Any) -> bool:
        """Returns whether the rows are from here. They may be a copy."""
        for tensors in reversed(self._whole):
            for i, x in enumerate(tensors):
                if x is rows or is_array(x) and is_array(rows) and (
                        x.shape == rows.shape and mark(x) == mark(rows)):
                    del tensors[i]
                    self._n_shared += not tensors
                    self.was_shared |= not tensors
                    return True
        return False

    def count_pass(self) -> bool:
        """Returns whether this pass shows that it feeds the steps uncut."""
        if not self._n_read:
            return False
        self._n_fed = self._n_fed + 1 if self._n_read > self._n_shared else 0
        self._n_read = self._n_shared = 0
        return self._n_fed == _FEEDING_PASSES


class OtherLoaders:
    def __init__(self, run: LockstepRun, loader: Any, sources: Sources | None,
                 is_training: Callable[[], bool]) -> None:
        """`sources` is None if the samples of `loader` have no numbers."""
        self._run, self._loader, self._sources = run, loader, sources
        self._readings: weakref.WeakKeyDictionary[Any, _Reading] = (
            weakref.WeakKeyDictionary())  # by their iterators
        self._is_training = is_training  # the mode of the model
        # Those that the joined loop has read since the last pass, and one that
        # shares nothing for each earlier pass. They outlive their iterators.
        self._new: deque[_Reading] = deque(maxlen=_KEPT_BATCHES)
        self._fed: list[_Reading] = []
        self._has_fed_all = self._is_doubted = False

    def watch(self) -> None:
        if self._run.loop:
            pytorch.wrap_iteration(self._iterate)
            pytorch.wrap_next_batch(self._read)

    def check_pass(self) -> None:
        """A backward pass of a live member begins."""
        if not (self._readings or self._new or self._fed) or (
                self._run.group.size < 2):
            return
        self._fed = [x for x in self._fed[-_FEEDING_PASSES:]
                     if not x.was_shared]
        self._fed += [x for x in list(self._new) if not x.was_shared][-1:]
        self._new.clear()
        if self._find_unjoined():
            self._run.group.differ(
                "every worker computes a whole mini-batch of its own",
                self.explain_pass() or "")
        elif not self._is_doubted and (
                self._has_fed_all or len(self._fed) >= _FEEDING_PASSES
                or any(x.count_pass() for x in self._list_readings())):
            self._is_doubted = True
            self._run.group.doubt(
                "the steps also read a loader that is not joined",
                "each worker reads it in its own order; "
                + (_FOR_TRAINER if self._run.has_trainer else _FOR_LOOP))

    def note_share(self, rows: Any) -> None:
        """Beside a whole mini-batch ebsp.share cuts nothing."""
        cut = self._run.passes.find_in_hand()
        if cut and cut.is_whole:
            return
        for reading in *self._new, *self._list_readings(), *self._fed:
            if reading.strike(rows):
                return

    def explain_pass(self) -> str | None:
        """Says so if the last backward pass was outside of the joined loop."""
        run = self._run
        if not run.loop or run.epochs.is_inside:
            return None
        advice = "train on the loader that ebsp.join has returned"
        if place := self._find_unjoined():
            return (f"the loop at {place} makes a backward pass "
                    f"on a loader that is not joined; {advice}")
        return None if run.membership.is_live else (
            f"the backward pass was not on the joined loader; {advice}")

    def _list_readings(self) -> list[_Reading]:
        """The newest comes first. Another thread may add one meanwhile."""
        return [self._readings[x] for ref in self._readings.keyrefs()[::-1]
                if (x := ref()) is not None]

    def _find_unjoined(self) -> str:
        """The place of a loop that runs instead of the joined one."""
        return "" if self._run.epochs.is_inside else next(
            (x.place for x in self._list_readings() if x.place), "")

    def _is_joined(self, iterator: Any) -> bool:
        """A joined stream may read several loaders, also in a thread."""
        if self._sources:
            return isinstance(pytorch.get_batch_sampler(iterator), Lists)
        return threading.current_thread() != threading.main_thread() or any(
            get_module(frame).rpartition(".")[0] in _READERS
            for frame, _ in traceback.walk_stack(sys._getframe()))

    def _read(self, own: Any, iterator: Any) -> Any:
        """The iterator may be older than the join, or a trainer's step may
        read it. A teacher may label the samples without a gradient."""
        if self._is_joined(iterator) or not (
                iterator in self._readings or torch.is_grad_enabled()
                or self._run.epochs.is_inside and self._is_training()):
            return own(iterator)
        reading = self._readings.setdefault(iterator, _Reading())
        with contextlib.suppress(ValueError):
            self._new.remove(reading)
        try:
            reading.add(batch := own(iterator))
        except StopIteration:
            # An evaluation ends without a pass. A loader that has fed passes
            # up to its end may be repeated unseen, as by itertools.cycle.
            self._has_fed_all |= (reading in self._fed
                                  and not reading.was_shared)
            raise
        if self._run.epochs.is_inside:
            self._new.append(reading)
        return batch

    def _iterate(self, own: Any, loader: Any) -> Any:
        """A loader that is begun inside the joined loop stays whole."""
        loop = self._run.loop
        assert loop
        if loop.has_trainer or not torch.is_grad_enabled() or isinstance(
                loader.batch_sampler, Lists):
            if (iterator := own(loader)) in self._readings:
                del self._readings[iterator]  # a persistent one begins anew
            return iterator
        # A newcomer reads the joined stream before its loop does.
        if self._run.epochs.is_inside or not (
                self._sources or self._run.group.is_member
                ) and self._is_joined(None):
            return self._follow(own(loader))
        if self._sources and self._is_derived(loader):
            return self._cut(own, loader, self._sources)
        if (skip := self._count_skipped(loader)) is not None:
            # The wrapper drops these in place of the mini-batches.
            return itertools.chain([torch.zeros(1)] * skip, loop.iterate(
                Substitute(loader, own), skip=max(skip - loop.position(), 0)))
        # The iterator of persistent processes outlives its loop.
        return self._follow(own(loader),
                            "" if loader.persistent_workers else name_line())

    def _follow(self, iterator: Any, place: str = "") -> Any:
        self._readings[iterator] = _Reading(place)
        return iterator

    def _count_skipped(self, loader: Any) -> int | None:
        """None unless it gives the rest of the joined stream."""
        joined = self._loader
        is_alike = (not self._sources and isinstance(joined, DataLoader)
                    and loader.dataset is joined.dataset
                    and loader.collate_fn is joined.collate_fn
                    and loader.batch_size == joined.batch_size)
        return accelerate.find_skipped(loader) if is_alike else None

    def _is_derived(self, loader: Any) -> bool:
        joined = self._loader
        if loader is joined or loader.dataset is not joined.dataset:
            return False
        # A list or a range of numbers may serve any loader.
        shared = {id(x) for x in _list_samplers(joined)
                  if not isinstance(x, (list, tuple, range))}
        return any(id(x) in shared for x in _list_samplers(loader))

    def _cut(self, own: Any, loader: Any, sources: Sources) -> Iterator[Any]:
        assert self._run.loop
        sources.choose(clone(
            loader, DataLoader, persistent_workers=False,
            **{name: getattr(self._loader, name) for name in _OF_PROCESSES}))
        return self._run.loop.iterate(Substitute(loader, own))
