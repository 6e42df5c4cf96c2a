# SPDX-License-Identifier: Apache-2.0
"""The script's other DataLoaders. One that is made from the sampler of the
joined loader, as accelerate's skip_first_batches makes it, is cut in its
place. Any other is named if the script trains on it."""
from __future__ import annotations

import itertools
import weakref
from typing import Any, Callable, Iterator

import torch
from torch.utils.data import DataLoader

from ..._libraries import accelerate, pytorch
from ..._lockstep.run import LockstepRun
from ..._stand_in import StandIn
from ..._whereabouts import name_line
from .._loaders import clone
from .source import Lists, Sources

# The run has been told how far the joined loader reads ahead.
_OF_PROCESSES = "num_workers", "prefetch_factor", "timeout"
_FEEDING_COUNTS = 3  # a look at one or two mini-batches shows fewer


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


class OtherLoaders:
    def __init__(self, run: LockstepRun, loader: Any,
                 sources: Sources | None) -> None:
        """`sources` is None if the samples of `loader` have no numbers."""
        self._run, self._loader, self._sources = run, loader, sources
        # The last loop over an unjoined loader: its iterator and its place.
        self._unjoined: tuple[Callable[[], object], str] = lambda: None, ""
        # The iterators of all unjoined loaders, each with the counts of its
        # mini-batches that backward passes have seen.
        self._beside: weakref.WeakKeyDictionary[Any, set[int]] = (
            weakref.WeakKeyDictionary())

    def watch(self) -> None:
        if self._run.loop:
            pytorch.wrap_iteration(self._iterate)

    def check_pass(self) -> None:
        """A backward pass of a live member begins."""
        if self._is_reading_unjoined() and self._run.group.size > 1:
            self._run.group.differ(
                "every worker computes a whole mini-batch of its own",
                self.explain_pass() or "")
        elif self._beside and self._run.group.size > 1:
            self._check_beside()

    def _check_beside(self) -> None:
        """An iterator that moves on between passes feeds them."""
        for iterator, counts in self._beside.items():
            counts.add(pytorch.count_yielded(iterator))
            if len(counts) == _FEEDING_COUNTS:
                self._run.group.doubt(
                    "the steps also read a loader that is not joined",
                    "each worker has whole mini-batches of it, in an order of "
                    "its own; pass each of their tensors through ebsp.share")

    def note_share(self) -> None:
        """The script cuts further samples itself."""
        self._beside.clear()

    def explain_pass(self) -> str | None:
        """Says so if the last backward pass was outside of the joined loop."""
        run = self._run
        if not run.loop or run.epochs.is_inside:
            return None
        advice = "train on the loader that ebsp.join has returned"
        if self._is_reading_unjoined():
            return (f"the loop at {self._unjoined[1]} makes a backward pass "
                    f"on a loader that is not joined; {advice}")
        return None if run.membership.is_live else (
            f"the backward pass was not on the joined loader; {advice}")

    def _is_reading_unjoined(self) -> bool:
        return (self._unjoined[0]() is not None
                and not self._run.epochs.is_inside)

    def _iterate(self, own: Any, loader: Any) -> Any:
        """A loader that is begun inside the joined loop stays whole."""
        loop = self._run.loop
        assert loop
        if (not torch.is_grad_enabled() or loop.has_trainer
                or isinstance(loader.batch_sampler, Lists)):
            return own(loader)
        if self._run.epochs.is_inside:
            return self._follow(own(loader))
        if self._sources and self._is_derived(loader):
            return self._cut(own, loader, self._sources)
        if (skip := self._count_skipped(loader)) is not None:
            # The wrapper drops these in place of the mini-batches.
            return itertools.chain([torch.zeros(1)] * skip, loop.iterate(
                StandIn(loader, own), skip=max(skip - loop.position(), 0)))
        iterator = own(loader)
        if not loader.persistent_workers:  # whose iterator outlives its loop
            self._unjoined = weakref.ref(iterator), name_line()
        return self._follow(iterator)

    def _follow(self, iterator: Any) -> Any:
        if self._sources:  # a joined stream may itself read several loaders
            self._beside[iterator] = set()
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
        return self._run.loop.iterate(StandIn(loader, own))
