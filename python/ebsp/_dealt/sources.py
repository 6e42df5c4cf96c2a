# SPDX-License-Identifier: Apache-2.0
"""Where mini-batches come from: dealt by number, or the worker's own."""
from __future__ import annotations

from collections import deque
from typing import Any, Callable, Iterable, Iterator, NamedTuple, Protocol

from .. import _nested
from .._client.client import Client
from .._digest import derive_seed

_ANY_EPOCH = 2 ** 32 - 1


class Source(Protocol):
    def find_epoch(self) -> int:
        """Before the first mini-batch: the first epoch that is not done."""

    def read(self, epoch: int) -> Iterator[tuple[Any, int]]:
        """Yields the mini-batches that are left, each with its size."""

    def put_back(self) -> None:
        """Makes the next `read` begin with the last mini-batch again."""


class Plan(NamedTuple):
    """The mini-batches of an epoch; every worker computes the same."""

    indices: Callable[[int], Any]  # of the samples of a mini-batch
    digest: int


def count_indices(indices: Any) -> int:
    """A loader that does not batch has single indices in place of lists."""
    if isinstance(indices, (list, tuple, range)):
        return len(indices)
    return count_samples(indices) or 1


def count_samples(batch: Any) -> int:
    """The length of the first array in a mini-batch; 0 without one."""
    arrays = _nested.find(batch, lambda x: bool(getattr(x, "ndim", 0)))
    return next(filter(None, map(len, arrays)), 0)


class DealtSource:
    """The mini-batches whose numbers the coordinator deals to this worker."""

    def __init__(self, client: Client, make_plan: Callable[[int, int], Plan],
                 fetch: Callable[[Iterator[Any]], Iterable[Any]]) -> None:
        """`make_plan` gets a seed and the epoch. `fetch` turns indices into
        mini-batches in the same order, and may read ahead."""
        self._client = client
        self._make_plan = make_plan
        self._fetch = fetch
        self._plans: dict[int, Plan] = {}  # by epoch
        self._taken: deque[Any] = deque()  # indices, not yet delivered
        self._last: Any = None

    def find_epoch(self) -> int:
        """An order comes with a mini-batch, which tells its epoch."""
        if not self._taken:
            self._take(_ANY_EPOCH)
        return min(self._plans, default=self._client.start.epochs)

    def read(self, epoch: int) -> Iterator[tuple[Any, int]]:
        if epoch < min(self._plans, default=0):  # find_epoch has looked ahead
            return
        if epoch not in self._plans:
            self._plans.clear()
        # After `fetch` has seen the end, a lost worker may leave us more.
        while self._taken or self._take(epoch):
            for batch in self._fetch(self._indices(epoch)):
                self._last = self._taken.popleft()
                yield batch, count_indices(self._last)

    def put_back(self) -> None:
        self._taken.appendleft(self._last)

    def _indices(self, epoch: int) -> Iterator[Any]:
        yield from list(self._taken)
        while self._take(epoch):
            yield self._taken[-1]

    def _take(self, epoch: int) -> bool:
        """Plans an epoch only when it turns out to have work for us."""
        plan = self._plans.get(epoch)
        dealt = self._client.batch(epoch, plan.digest if plan else 0)
        if dealt is None:
            return False
        origin, number = dealt
        if origin not in self._plans:
            seed = derive_seed(self._client.memory.seed, origin)
            self._plans[origin] = self._make_plan(seed, origin)
        self._taken.append(self._plans[origin].indices(number))
        return True


class OwnSource:
    """Mini-batches without numbers: an epoch is one pass over an iterable."""

    def __init__(self, client: Client, batches: Iterable[Any]) -> None:
        self._client = client
        self._batches = batches
        self._epoch = -1
        self._rest: Iterator[Any] = iter(())  # of that epoch
        self._last: tuple[Any, int] = (None, 0)
        self._repeats = False

    def find_epoch(self) -> int:
        """The run does not count the epochs of a worker's own data."""
        return 0

    def read(self, epoch: int) -> Iterator[tuple[Any, int]]:
        if epoch != self._epoch:
            self._epoch, self._rest = epoch, iter(self._batches)
        if self._repeats:
            self._repeats = False
            yield self._last
        for batch in self._rest:
            self._client.batch(epoch)  # ends the time of an evaluation
            self._last = batch, count_samples(batch) or 1
            yield self._last

    def put_back(self) -> None:
        self._repeats = True
