# SPDX-License-Identifier: Apache-2.0
"""Has the script's DataLoader load this worker's part of each mini-batch."""
from __future__ import annotations

import re
import sys
from typing import Any, Callable, Iterable, Iterator

import torch
from torch.utils.data import (BatchSampler, DataLoader, DistributedSampler,
                              IterableDataset, default_collate)

from ..._digest import digest
from ..._error import Error
from ..._lockstep.feeds import Feed, NumberedFeed, Samples, StreamFeed
from ..._lockstep.run import LockstepRun
from ..._script import DIVISION, DIVISION_BY_SAMPLES, find_use
from .._loaders import clone, list_layers

# Lists that the lead draws together from one of PyTorch's own samplers. Other
# samplers may follow the training, and are not read earlier than alone.
_LISTS_AT_ONCE = 64


def _has_numbers(loader: Any) -> bool:
    return (isinstance(loader, DataLoader) and loader.batch_sampler is not None
            and not isinstance(loader.dataset, IterableDataset))


def _samplers(loader: Any) -> Iterator[Any]:
    return list_layers(loader.batch_sampler if _has_numbers(loader) else None)


def _digest_split(dataset: Any) -> int:
    """Which samples a data set has, without loading any."""
    parts = []
    while hasattr(dataset, "indices") and hasattr(dataset, "dataset"):
        parts.append([int(i) for i in dataset.indices[:64]])
        dataset = dataset.dataset
    return digest([parts, len(dataset)])


def describe(loader: Any) -> dict[str, int]:
    """The fields of struct ebsp_start that are about the data."""
    for layer in _samplers(loader):
        if isinstance(layer, DistributedSampler) and layer.num_replicas > 1:
            raise Error("ebsp cuts the mini-batches itself: use shuffle=True "
                        "in place of DistributedSampler, or start the script "
                        "without ebsp.join, with `ebsp run --ddp`")
    if not _has_numbers(loader):
        return {"batch": getattr(loader, "batch_size", None) or 0}
    start = {"ahead": loader.num_workers * (loader.prefetch_factor or 0)}
    sampler: Any = loader.batch_sampler
    try:
        start["data"] = _digest_split(loader.dataset)
        samples = min(len(sampler.sampler), len(sampler) * sampler.batch_size)
        start.update(batch=min(sampler.batch_size, samples),
                     samples=samples if samples < 1 << 38 else 0)
    except (AttributeError, OverflowError, TypeError):
        pass  # the run does without them
    return start


def find_generators(loader: Any) -> list[torch.Generator]:
    found = (getattr(x, "generator", None)
             for x in (loader, *_samplers(loader)))
    return list({id(x): x for x in found
                 if isinstance(x, torch.Generator)}.values())


def find_epoch(loader: Any) -> int:
    """What the script has passed to its sampler's set_epoch; else 0."""
    for layer in _samplers(loader):
        if hasattr(layer, "set_epoch") and type(getattr(layer, "epoch",
                                                        None)) is int:
            return int(layer.epoch)
    return 0


def make_feed(loader: Any, run: LockstepRun) -> Feed:
    group, generators = run.group, run.replica.generators
    if _has_numbers(loader):
        is_own = all(type(x).__module__.startswith("torch.")
                     for x in _samplers(loader))
        fed = clone(loader, in_order=True)

        def load(lists: Iterable[Any]) -> Iterator[Any]:
            vars(fed)["batch_sampler"] = lists
            return iter(fed)

        sampler: Iterable[Any] = loader.batch_sampler
        return NumberedFeed(group, generators, lambda _: sampler,
                            _LISTS_AT_ONCE if is_own else 1, load)
    if not isinstance(loader, DataLoader):
        return StreamFeed(group, generators, loader)
    if (isinstance(loader.batch_sampler, BatchSampler)
            and loader.collate_fn is not default_collate):
        # Only the script's own function knows where the samples end up.
        return StreamFeed(group, generators,
                          clone(loader, collate_fn=Samples, pin_memory=False),
                          loader.collate_fn)
    return StreamFeed(group, generators, clone(loader))


def stand_in(loader: Any, run: LockstepRun,
             on_division: Callable[[str, bool], None] | None = None) -> Any:
    """An object like `loader` that gives shares while the script trains, and
    whole mini-batches under torch.no_grad(). `on_division` gets the places at
    which the script divides by the length of an epoch, and whether that counts
    samples."""
    is_cut = False  # the last iteration

    def check_caller(use: re.Pattern[str]) -> None:
        place = is_cut and find_use(sys._getframe(2), use)
        if place and on_division:
            on_division(place, use is DIVISION_BY_SAMPLES)

    def watched(name: str) -> property:
        def get(_: object) -> Any:
            check_caller(DIVISION_BY_SAMPLES)
            return getattr(loader, name)
        return property(get)

    class Joined:
        def __iter__(self) -> Iterator[Any]:
            nonlocal is_cut
            is_cut = torch.is_grad_enabled()
            return run.iterate(loader) if is_cut else iter(loader)

        def __len__(self) -> int:
            check_caller(DIVISION)
            return len(loader)

        def __getattr__(self, name: str) -> Any:
            return getattr(loader, name)

    if not isinstance(loader, DataLoader):
        return Joined()
    kind = type(loader)
    return clone(loader, type(kind.__name__, (kind,), {
        "__iter__": Joined.__iter__, "__len__": Joined.__len__,
        "dataset": watched("dataset"), "sampler": watched("sampler")}))
