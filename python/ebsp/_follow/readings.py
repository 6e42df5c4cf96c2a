# SPDX-License-Identifier: Apache-2.0
"""Parts the drawing of a mini-batch from its loading, in any DataLoader.

The script keeps its own loader, sampler and processes, so the order of the
samples is the one that it has alone. It decides nothing before `serve`.
"""
from __future__ import annotations

import contextlib
import os
import threading
import weakref
from collections import deque
from dataclasses import dataclass, field
from functools import cached_property
from time import monotonic
from typing import Any, Callable, Iterator, Protocol

import torch
from torch.utils.data import BatchSampler, DataLoader, IterableDataset

from .._data.torch.loaders import clone
from .._data.torch.source import Source, clone_shielded
from .._patch import loops, names, pytorch
from .._script import Site, find_site
from . import first_draws


@dataclass
class Drawn:
    """A mini-batch that the sampler has drawn."""

    reading: Reading
    number: int  # counts from the start of the iteration
    rows: list[Any] | None  # None if the samples have no numbers
    sent: list[Any] | None = None  # those that a process loads ahead
    loaded: list[Any] = field(default_factory=list)  # the result, or nothing
    seconds: float = 0  # that the loop has waited for it

    @property
    def is_short(self) -> bool:
        loader = self.reading.loader
        usual = getattr(loader.batch_sampler, "batch_size", None)
        return self.rows is not None and len(self.rows) < (
            loader.batch_size or usual or 0)

    @property
    def is_usual(self) -> bool:
        """Whether it is loaded as most mini-batches of the script alone."""
        return self.number > 0 and (self.sent is not None
                                    or not self.reading.loader.num_workers)

    def load(self) -> Any:
        return self.loaded.pop() if self.loaded else self.reading.load(self)

    def load_anew(self) -> Any:
        """In a new process, whose random numbers follow the present seed."""
        assert self.rows is not None
        self.loaded, self.sent = [], None
        with unwatched():
            return self.reading.make_source().load_one(self.rows)

    def keep(self) -> None:
        self.loaded, self.sent = [self.load()], self.rows


class Server(Protocol):
    def begin(self, reading: Reading) -> None:
        """An iteration is about to draw its order."""

    def defers(self, drawn: Drawn) -> bool:
        """Whether it may be loaded later than alone."""

    def foresee(self, drawn: Drawn) -> list[Any] | None:
        """The samples that this worker will probably need of it."""

    def deliver(self, drawn: Drawn) -> Any:
        """Returns what the script gets."""

    def load_other(self, drawn: Drawn) -> Any:
        """As `deliver`, for a mini-batch that no pass will follow."""

    def end(self, reading: Reading, is_exhausted: bool) -> None: ...


class Reading:
    """One iteration over a loader."""

    def __init__(self, iterator: Any, loader: Any) -> None:
        self._iterator = weakref.ref(iterator)
        self.loader = clone(loader, DataLoader)  # it keeps no iterator alive
        for name in pytorch.list_iterators(loader):
            del vars(self.loader)[name]
        self.site: Site = find_site()
        self.has_numbers = (
            loops.is_of_pytorch(iterator) and loader.batch_sampler is not None
            and not isinstance(loader.dataset, IterableDataset)
            and loader.in_order)
        self.n_taken = 0  # by the script
        self.n_used = 0  # backward passes that have followed a new one
        self.size = 0  # of the last one taken, if its samples have numbers
        self.is_open = True
        self._n_drawn = 0
        self._ahead: deque[Drawn] = deque()  # drawn for the processes
        self._wanted: list[Any] | None = None  # by `load`

    @cached_property
    def source(self) -> Source:
        return self.make_source()

    def make_source(self) -> Source:
        seed = torch.Generator().manual_seed(torch.initial_seed())
        return Source(clone(self.loader, generator=seed))

    def count_batches(self) -> int | None:
        """Another sampler may draw random numbers to find its length."""
        with contextlib.suppress(TypeError):
            if type(self.loader.batch_sampler) is BatchSampler:
                return len(self.loader.batch_sampler)
        return None

    def _make_drawn(self, rows: Any) -> Drawn:
        """A sampler may fill the same list again."""
        self._n_drawn += 1
        return Drawn(self, self._n_drawn - 1,
                     None if rows is None else list(rows))

    def sample(self, draw_rows: Callable[[], Any]) -> Any:
        """The iterator asks which samples to load."""
        if self._wanted is not None:
            return self._wanted
        if not (self.has_numbers and self.loader.num_workers):
            return draw_rows()
        while True:
            self._ahead.append(drawn := self._make_drawn(draw_rows()))
            with unwatched():
                drawn.sent = _server.foresee(drawn) if _server else drawn.rows
            if drawn.sent is not None:
                return drawn.sent

    def draw(self, load_next: Callable[[Any], Any]) -> Drawn:
        """`load_next` is the iterator's own __next__."""
        self._load_next, iterator = load_next, self._iterator()
        if self.has_numbers and not self.loader.num_workers:
            return self._make_drawn(loops.sample(iterator))
        drawn = (self._ahead.popleft() if self._ahead
                 else self._make_drawn(None))
        if drawn.rows is None or drawn.sent is not None:
            with _loading(drawn):
                drawn.loaded.append(load_next(iterator))
        return drawn

    def load(self, drawn: Drawn) -> Any:
        """Loads a mini-batch that no process has loaded ahead."""
        assert drawn.rows is not None
        with _loading(drawn):
            if self.loader.num_workers:
                return self.source.load_aside(drawn.rows)
            try:
                self._wanted = drawn.rows
                return self._load_next(self._iterator())
            finally:
                self._wanted = None

    def close(self, is_exhausted: bool = False) -> None:
        was_open, self.is_open = self.is_open, False
        if was_open and _server and is_of_loop():
            _server.end(self, is_exhausted)


_readings: weakref.WeakKeyDictionary[Any, Reading] = (
    weakref.WeakKeyDictionary())  # by their iterators
_new: dict[Reading, None] = {}  # see list_new
_server: Server | None = None
_caller = os.getpid(), threading.get_ident()
_is_wanted: Callable[[], bool] = bool
_is_loading = _is_deferred = False


def is_of_loop() -> bool:
    """False in a data set, and in other threads and processes."""
    return not _is_loading and _caller == (os.getpid(), threading.get_ident())


def is_unwatched() -> bool:
    """Whether the thread of the loop runs code that is not the script's."""
    return _is_loading and _caller == (os.getpid(), threading.get_ident())


@contextlib.contextmanager
def unwatched() -> Iterator[None]:
    """A data set may read other loaders, and its transforms are modules."""
    global _is_loading
    if not is_of_loop():
        yield
        return
    try:
        _is_loading = True
        yield
    finally:
        _is_loading = False


@contextlib.contextmanager
def _loading(drawn: Drawn) -> Iterator[None]:
    began = monotonic()
    with unwatched():
        yield
    drawn.seconds += monotonic() - began


def watch(is_wanted: Callable[[], bool]) -> None:
    """An iteration is followed if it begins while the function says so."""
    global _is_wanted
    _is_wanted = is_wanted
    loops.watch_iterators(_begin, lambda loader: (
        clone_shielded(loader) if _follows(loader) else loader))
    loops.wrap_sampling(_sample)
    pytorch.wrap_next_batch(_next)


def _follows(loader: Any) -> bool:
    """fastai gives PyTorch's iterators an object of its own."""
    return isinstance(loader, DataLoader) and is_of_loop() and _is_wanted()


def serve(server: Server | None) -> None:
    """It decides what the caller's loop gets, until the training ends."""
    global _server, _caller
    _server, _caller = server, (os.getpid(), threading.get_ident())
    if server:
        names.on_undo(lambda: serve(None))


def is_served() -> bool:
    return _server is not None


def list_new() -> list[Reading]:
    """The iterations that go on, and that the script has read with gradients
    enabled since its last backward pass."""
    return [x for x in _new if x.is_open]


def count_pass() -> None:
    for reading in _new:
        reading.n_used += 1
    _new.clear()


def _begin(iterator: Any, loader: Any) -> None:
    if before := _readings.pop(iterator, None):
        before.close()
    if _follows(loader):
        _readings[iterator] = reading = Reading(iterator, loader)
        weakref.finalize(iterator, _forget, reading).atexit = False
        if _server:
            _server.begin(reading)
        else:
            first_draws.align(loader)


def _forget(reading: Reading) -> None:
    _new.pop(reading, None)
    reading.close()


def _sample(own: Any, iterator: Any) -> Any:
    def draw_rows() -> Any:
        with unwatched():
            return own(iterator)

    reading = _readings.get(iterator)
    return reading.sample(draw_rows) if reading else own(iterator)


def _next(own: Any, iterator: Any) -> Any:
    if not (reading := _readings.get(iterator)):
        return own(iterator)
    is_deferred = _is_deferred and is_of_loop()
    try:
        drawn = reading.draw(own)
    except StopIteration:
        if not is_deferred:
            reading.close(is_exhausted=True)
        raise
    if not is_deferred:
        return _deliver(drawn)
    if not (_server and _server.defers(drawn)):
        drawn.keep()
    return drawn


def _deliver(drawn: Drawn) -> Any:
    reading = drawn.reading
    if not is_of_loop():
        return drawn.load()
    if not torch.is_grad_enabled():
        return _server.load_other(drawn) if _server else drawn.load()
    reading.n_taken += 1
    reading.size = len(drawn.rows or ())
    _new[reading] = None
    return _server.deliver(drawn) if _server else drawn.load()


def defer(batches: Iterator[Any],
          place: Callable[[Any], Any]) -> Iterator[Any]:
    """For a wrapper that reads ahead only to know its last mini-batch. That is
    loaded when the script takes it, and then passed through `place`."""
    return _read_deferred(batches, place) if _is_wanted() else batches


def _read_deferred(batches: Iterator[Any],
                   place: Callable[[Any], Any]) -> Iterator[Any]:
    global _is_deferred
    reading = None
    while True:
        try:
            try:
                _is_deferred = is_of_loop()
                batch = next(batches)
            finally:
                _is_deferred = False
            if isinstance(batch, Drawn):
                reading, batch = batch.reading, place(_deliver(batch))
        except StopIteration:
            break
        yield batch
    if reading and _server:
        _server.end(reading, is_exhausted=True)
