# SPDX-License-Identifier: Apache-2.0
"""Has the script's DataLoader load this worker's part of each mini-batch."""
from __future__ import annotations

import weakref
from functools import partial
from types import FrameType
from typing import Any, Callable, Iterator, Sequence

import torch
from torch.utils.data import (BatchSampler, DataLoader, DistributedSampler,
                              IterableDataset, default_collate)

from ..._data.collation import Collation
from ..._data.feeds import Feed, NumberedFeed, Samples
from ..._data.stream_feed import StreamFeed
from ..._data.torch.forwarding import only_forwards
from ..._data.torch.generators import TorchGenerators
from ..._data.torch.loaders import list_layers, substitute
from ..._data.torch.samplers import Samplers, is_of_library
from ..._data.torch.sketch import sketch_samples
from ..._data.torch.source import Sources, clone_shielded, count_ahead
from ..._data.torch.survey import Surveyor, copy_samples, survey_samples
from ..._digest import digest
from ..._error import Error
from ..._group.events import Data
from ..._group.group import Group
from ..._objects import has_state
from ..._patch import pytorch
from ..._script import find_division
from ..._state.torch.replica import Replica
from ..loop import Loop

# Lists that the lead draws together from a sampler of a known library. Other
# samplers may follow the training, and are not read earlier than alone.
_LISTS_AT_ONCE = 64


def _has_numbers(loader: Any) -> bool:
    return (isinstance(loader, DataLoader) and loader.batch_sampler is not None
            and not isinstance(loader.dataset, IterableDataset))


def _is_stream(loader: Any) -> bool:
    """A loader with `state_dict` keeps its own place among its samples. That
    is right only if it reads whole mini-batches from its own sampler."""
    return has_state(loader) or not _has_numbers(loader)


def _samplers(loader: Any) -> Iterator[Any]:
    return list_layers(loader.batch_sampler if _has_numbers(loader) else None)


def _digest_split(dataset: Any) -> int:
    """Which samples a data set has, without loading any."""
    parts = []
    while hasattr(dataset, "indices") and hasattr(dataset, "dataset"):
        parts.append([int(i) for i in dataset.indices[:64]])
        dataset = dataset.dataset
    return digest([parts, len(dataset)])


def describe(loader: Any) -> dict[str, Any]:
    """The fields of struct ebsp_start that are about the data."""
    for layer in _samplers(loader):
        if isinstance(layer, DistributedSampler) and layer.num_replicas > 1:
            raise Error("ebsp cuts the mini-batches itself: use shuffle=True "
                        "in place of DistributedSampler, or start the script "
                        "unchanged with `ebsp run --ddp`")
    if not _has_numbers(loader):
        return {"batch": getattr(loader, "batch_size", None) or 0}
    start = {"ahead": count_ahead(loader), "sketch": sketch_samples(loader)}
    sampler: Any = loader.batch_sampler
    try:
        start["data"] = _digest_split(loader.dataset)
        samples = min(len(sampler.sampler), len(sampler) * sampler.batch_size)
        start.update(batch=min(sampler.batch_size, samples),
                     samples=samples if samples < 1 << 38 else 0)
    except (AttributeError, OverflowError, TypeError):
        pass  # the run does without them
    return start


def describe_data(loader: Any, sketch: Sequence[float]) -> Data:
    """`sketch` is that of `describe`."""
    def make() -> Sequence[float]:
        with torch.no_grad():  # so that no part takes its loop for a training
            return sketch_samples(loader)

    return Data(lambda: getattr(loader, "dataset", loader),
                make if _has_numbers(loader) else None, sketch,
                getattr(loader, "persistent_workers", False))


def list_epochs(loader: Any) -> list[tuple[Any, int]]:
    """The samplers that have set_epoch, each with what it was told last."""
    return [(x, x.epoch) for x in _samplers(loader) if hasattr(x, "set_epoch")
            and type(getattr(x, "epoch", None)) is int]


def _read_epoch(loader: Any) -> int:
    return next((epoch for _, epoch in list_epochs(loader)), 0)


class _StreamCollator:
    """Takes the place of a stream's collate function, so that the samples come
    out of the loader. See stream_feed.Collator."""

    def __init__(self, loader: Any) -> None:
        self._own = loader.collate_fn
        # A loader pins only if there is a GPU.
        self._pins = loader.pin_memory and torch.cuda.is_available()
        self._surveyor = Surveyor(self._own,
                                  partial(survey_samples, self._own))
        self._collation = Collation()

    def __call__(self, samples: list[Any]) -> Samples:
        """A function that draws random numbers is called here, where it gets
        those of the script alone."""
        batch = Samples(samples)
        if self._collation.draws:
            batch.whole = self._own(copy_samples(samples))
        return batch

    def begin_iteration(self, first: Samples) -> None:
        self._surveyor.begin_iteration()
        self._collation = self._surveyor(first)

    def survey(self) -> Collation:
        return self._collation

    def collate(self, samples: Samples, rows: range) -> Any:
        batch = samples.whole
        if batch is None or len(rows) < len(samples):
            batch = self._own(copy_samples(samples[rows.start:rows.stop]))
        else:
            batch = copy_samples([batch])[0]
        return pytorch.pin_batch(batch) if self._pins else batch


def can_follow(loader: Any, sources: Sources | None, ahead: int) -> bool:
    """Whether it can take the place of a joined loader with these sources. The
    run has been told how far that reads ahead."""
    if _is_stream(loader):
        return not sources
    return bool(sources) and count_ahead(loader) <= ahead


def make_sources(loader: Any) -> Sources | None:
    return None if _is_stream(loader) else Sources(loader)


def make_feed(loader: Any, sources: Sources | None, replica: Replica,
              get_prepared: Callable[[], Any], group: Group) -> Feed:
    generators = replica.generators
    if sources:
        draws_ahead = all(map(is_of_library, _samplers(loader)))
        return NumberedFeed(group, generators, sources.sample,
                            _LISTS_AT_ONCE if draws_ahead else 1, sources.load,
                            sources.load_one, lambda: _read_epoch(loader),
                            (sources, TorchGenerators()),
                            Samplers(sources, replica, get_prepared))
    return StreamFeed(group, generators, *_open_stream(loader))


def _open_stream(loader: Any) -> tuple[Any, _StreamCollator | None]:
    if not isinstance(loader, DataLoader):
        return loader, None
    # Such a loader's persistent processes also serve the script's own loops.
    is_shared = has_state(loader) and loader.persistent_workers
    if (isinstance(loader.batch_sampler, BatchSampler) and not is_shared
            and loader.collate_fn is not default_collate
            and only_forwards(loader)):
        collator = _StreamCollator(loader)
        return clone_shielded(loader, collate_fn=collator,
                              pin_memory=False), collator
    return clone_shielded(loader), None


def change(loader: Any, sources: Sources | None, feed: Feed | None) -> None:
    """Puts a loader that `can_follow` in the place of the joined one."""
    if sources:
        sources.join(loader)
    elif isinstance(feed, StreamFeed):
        feed.take_stream(*_open_stream(loader))


def join(loader: Any, sources: Sources | None, feed: Feed | None, loop: Loop,
         on_division: Callable[[str, bool], None]) -> Any:
    """An object like `loader` that gives shares while the script trains.
    `on_division` gets the places at which the script divides by the length of
    an epoch, and whether that counts samples. The script may keep the result
    for longer than its model, so that does not keep the run alive."""
    get_loop, get_listener = weakref.ref(loop), weakref.WeakMethod(on_division)
    get_sources = weakref.ref(sources) if sources else None

    def on_length(caller: FrameType, is_of_samples: bool) -> None:
        listener = get_listener()
        if listener and (place := find_division(caller, is_of_samples)):
            listener(place, is_of_samples)

    def begin() -> Iterator[Any]:
        if not (loop := get_loop()) or loop.is_closed:
            batches: Iterator[Any] = iter(loader)
            return batches
        if get_sources and (alive := get_sources()):
            alive.choose().begin()
        return loop.iterate(loader)

    def begin_when_read() -> Iterator[Any]:
        yield from begin()

    def train(caller: FrameType) -> Iterator[Any]:
        """A trainer's adapter begins each epoch. The trainer's own iterator
        stays unread, and must not use up the place of a resumed run."""
        loop = get_loop()
        return begin_when_read() if loop and loop.has_trainer else begin()

    if not (has_state(loader) and isinstance(feed, StreamFeed)):
        return substitute(loader, train, on_length)
    get_feed = weakref.ref(feed)

    def state_dict(_: object) -> Any:
        held = getattr(get_feed(), "state_after_window", None)
        return loader.state_dict() if held is None else held

    return substitute(loader, train, on_length, state_dict=state_dict)
