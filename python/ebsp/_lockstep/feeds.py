# SPDX-License-Identifier: Apache-2.0
"""Gives all workers the same mini-batches, and each its part of them."""
from __future__ import annotations

import ctypes
import functools
import itertools
from collections import deque
from typing import Any, Callable, Iterable, Iterator, Protocol

from .. import _nested, _tree
from .._digest import digest
from .._error import Error
from .._generators import Generators
from .cuts import Cut, Plan, make_key
from .group import Group

# Lists that stay after their mini-batch was taken, for a newcomer to a loop
# that reads ahead.
_KEPT_LISTS = 256
_NOTHING = object()
_SINGLES = Plan(1, is_whole=False)


class Feed(Protocol):
    """The mini-batches of one iteration after the other."""

    first_key: int  # of the mini-batch at which it was opened

    def read_epoch(self) -> int:
        """The epoch that the script has told its sampler; else 0."""

    def reset(self) -> None:
        """A new iteration is about to begin."""

    def open(self, iteration: int, position: int,
             plan: Plan | None = None) -> None:
        """Begins to read, at this mini-batch. With a plan the loop calls
        `take_window` in place of `take`."""

    def has_next(self) -> bool: ...

    def take(self) -> tuple[Any, Cut] | None:
        """This worker's part of the next mini-batch. None if it has ceased to
        be a member."""

    def take_window(self) -> tuple[list[Cut], Iterator[Any]] | None:
        """The cuts of the next window, and what loads this worker's rows."""

    def defer(self, cut: Cut) -> Callable[[], Any]:
        """A function that loads the own rows of a cut, out of their turn."""

    def repeat(self) -> list[Any]:
        """This worker's last rows, loaded once more; empty before the first.
        """

    def close(self) -> None: ...

    def redraw(self) -> None:
        """Leaves the generators where this iteration has left those of a lead
        that drew nothing else."""

    def save(self, position: int) -> Any:
        """What a newcomer needs to open the iteration at this mini-batch."""

    def load(self, state: Any) -> None: ...


class NumberedFeed:
    """Mini-batches that are lists of numbers. Only the lead runs the sampler,
    so that it draws as it does alone, and it sends the lists to the others.
    Each worker loads only its own samples."""

    def __init__(self, group: Group, generators: Generators,
                 sample: Callable[[int], Iterable[Any]], at_once: int,
                 load: Callable[[Iterable[Any]], Iterator[Any]],
                 load_one: Callable[[list[Any]], Any],
                 read_epoch: Callable[[], int] = lambda: 0) -> None:
        """`sample` gives the lists of an iteration, of which those of
        `at_once` steps may be drawn before they are needed. `load` turns lists
        into mini-batches in the same order, and may read ahead. `load_one`
        loads a single list meanwhile."""
        self._group, self._generators = group, generators
        self._sample, self._at_once, self._load = sample, at_once, load
        self._load_one, self._read_epoch = load_one, read_epoch
        self._iteration = self.first_key = 0
        self._plan = _SINGLES
        self._cuts: deque[list[Cut]] = deque()  # of windows that are not taken
        self._unloaded: deque[Cut] = deque()  # not yet given to `load`
        self._n_cut = 0
        self._batches: Iterator[Any] = iter(())
        self._last: list[Cut] = []  # that was taken and has own rows
        self.reset()

    def read_epoch(self) -> int:
        return self._read_epoch()

    def reset(self) -> None:
        self._lists: dict[int, list[Any]] = {}  # by position
        self._n_known = 0
        self._is_complete = False
        self._position = 0  # of the mini-batch that is taken next
        self._front = 0  # the same in the members that were there before
        # The lead's generators before the sampler was opened, and before its
        # first list. With them a successor can draw the same lists.
        self._seeds: list[Any] = []
        self._sampler: Iterator[Any] | None = None
        self._n_drawn = 0

    def open(self, iteration: int, position: int,
             plan: Plan | None = None) -> None:
        self._iteration, self._plan = iteration, plan or _SINGLES
        self._position = self._n_cut = position
        self.first_key = make_key(iteration, position)
        self._cuts, self._unloaded = deque(), deque()
        if self._n_known == 0:
            self._batches = self._load(self)
            return
        # A loader draws a seed when it starts, which the run has done already.
        with self._generators.swapped(self._generators.save()):
            self._batches = self._load(self)

    def __iter__(self) -> Iterator[list[Any]]:
        """This is the sampler of the loader."""
        if self._group.leads and self._n_known == 0:
            self._open_sampler()
        return self._cut_lists()

    def has_next(self) -> bool:
        self._fill()
        return self._position < min(self._n_known, self._plan.end)

    def take(self) -> tuple[Any, Cut] | None:
        if not self.has_next():
            return None
        for batch in self._batches:
            return batch, self._advance()[0]
        return None

    def take_window(self) -> tuple[list[Cut], Iterator[Any]] | None:
        if not (self.has_next() and (self._cuts or self._cut_window())):
            return None
        return self._advance(), self._batches

    def defer(self, cut: Cut) -> Callable[[], Any]:
        def load() -> Any:
            """A loader draws a seed, which the script alone does not."""
            with self._generators.swapped(self._generators.save()):
                return self._load_one(cut.take(cut.rows))

        return load

    def repeat(self) -> list[Any]:
        return [self.defer(cut)() for cut in self._last]

    def close(self) -> None:
        self._batches = iter(())

    def redraw(self) -> None:
        if self._n_known > 0:
            self._generators.load(self._repeat_sampler()[1])

    def save(self, position: int) -> Any:
        return {"lists": {k: v for k, v in self._lists.items()
                          if k >= position},
                "known": self._n_known, "complete": self._is_complete,
                "front": self._position, "seeds": self._seeds}

    def load(self, state: Any) -> None:
        self.reset()
        self._lists, self._seeds = dict(state["lists"]), state["seeds"]
        self._n_known, self._is_complete = state["known"], state["complete"]
        self._front = state["front"]

    def _advance(self) -> list[Cut]:
        cuts = self._cuts.popleft()
        self._last = [cut for cut in cuts if cut.own][-1:]
        kept = _KEPT_LISTS + 2 * self._plan.size
        for _ in range(cuts[-1].key - cuts[0].key + 1):
            self._position += 1
            self._lists.pop(self._position - kept, None)
        return cuts

    def _cut_lists(self) -> Iterator[list[Any]]:
        while self._unloaded or self._cut_window():
            cut = self._unloaded.popleft()
            yield cut.take(cut.rows)

    def _cut_window(self) -> bool:
        """Returns whether the iteration has another one."""
        first, plan = self._n_cut, self._plan
        if first + plan.size > self._n_known:
            self._fill()
        end = min(first + plan.size, self._n_known, plan.end)
        if end <= first:
            return False
        cuts = self._group.cutter.cut_window(
            make_key(self._iteration, first),
            [self._lists[position] for position in range(first, end)], plan)
        self._n_cut = end
        self._cuts.append(cuts)
        self._unloaded.extend(x for x in cuts if x.own or not x.is_whole)
        return True

    def _count_missing(self) -> int:
        """A loader may get only one list of each window."""
        front, plan = max(self._position, self._front), self._plan
        return min(front + (self._group.ahead + 1) * plan.size,
                   plan.end) - self._n_known

    def _fill(self) -> None:
        """Gets as many lists as any member's loader may ask for before the
        next mini-batch is taken."""
        while not self._is_complete and self._count_missing() > 0:
            drawn = self._group.from_lead("the next mini-batch", self._draw)
            if drawn is None:
                return
            lists, self._is_complete, seeds = drawn
            self._seeds = seeds or self._seeds
            self._lists.update(enumerate(lists, self._n_known))
            self._n_known += len(lists)

    def _open_sampler(self) -> Iterator[Any]:
        self._seeds = [self._generators.save()]
        self._sampler, self._n_drawn = iter(self._sample(self._iteration)), 0
        return self._sampler

    def _repeat_sampler(self) -> tuple[Iterator[Any], dict[str, Any]]:
        """Draws again what an earlier lead has drawn. Returns the sampler, and
        the states of the generators afterwards."""
        before, drawing = dict(self._seeds[0]), dict(self._seeds[1])
        n_asked = self._n_known + self._is_complete  # the last finds the end
        with self._generators.swapped(before):
            self._sampler = iter(self._sample(self._iteration))
        with self._generators.swapped(drawing):
            deque(itertools.islice(self._sampler, n_asked), 0)
        return self._sampler, drawing

    def _draw(self) -> tuple[list[list[Any]], bool, list[Any]]:
        sampler, is_first = self._sampler, self._n_known == 0
        if is_first:
            sampler = sampler or self._open_sampler()
            self._seeds.append(self._generators.save())
        elif sampler is None or self._n_drawn != self._n_known:
            sampler, _ = self._repeat_sampler()
        wanted = max(self._count_missing(), self._at_once * self._plan.size)
        # A sampler may fill the same list again.
        lists = [rows.tolist() if hasattr(rows, "tolist") else list(rows)
                 for rows in itertools.islice(sampler, wanted)]
        self._n_drawn = self._n_known + len(lists)
        return lists, len(lists) < wanted, self._seeds if is_first else []


class StreamFeed:
    """Mini-batches whose samples have no numbers. Every worker reads the whole
    stream and keeps its part. The stream draws from the lead's generators in
    all of them, and the loop from others meanwhile."""

    def __init__(self, group: Group, generators: Generators,
                 stream: Iterable[Any],
                 collate: Callable[[Any], Any] = lambda part: part) -> None:
        self._group, self._generators = group, generators
        self._stream, self._collate = stream, collate
        self._iteration = self._position = self.first_key = 0
        self._plan = _SINGLES
        self._batches: Iterator[Any] = iter(())
        self._next: Any = _NOTHING
        self._last: list[tuple[Any, Cut]] = []  # with own rows
        self._seeds: dict[str, Any] | None = None  # at the start of the stream
        self._drawing: dict[str, Any] | None = None  # and now

    def read_epoch(self) -> int:
        return 0

    def reset(self) -> None:
        self._seeds = None

    def open(self, iteration: int, position: int,
             plan: Plan | None = None) -> None:
        self._iteration, self._position = iteration, position
        self._plan = plan or _SINGLES
        self.first_key = make_key(iteration, position)
        is_new = self._seeds is None
        if is_new:
            self._seeds = self._group.from_lead("the start of an epoch",
                                                self._generators.save)
        self._drawing = dict(self._seeds or self._generators.save())
        self._generators.diverge(self._group.rank, iteration)
        with self._generators.swapped(self._drawing):
            self._batches = iter(self._stream)
            deque(itertools.islice(self._batches, position), 0)
        self._next = _NOTHING
        if is_new and self.has_next():
            self._compare()

    def has_next(self) -> bool:
        if (self._next is _NOTHING and self._drawing
                and self._position < self._plan.end):
            with self._generators.swapped(self._drawing):
                self._next = next(self._batches, _NOTHING)
        return self._next is not _NOTHING

    def take(self) -> tuple[Any, Cut] | None:
        if not self.has_next():
            return None
        batch, self._next = self._next, _NOTHING
        size = count_rows(batch)
        cut = self._group.cutter.cut(make_key(self._iteration, self._position),
                                     size)
        self._position, self._last = self._position + 1, [(batch, cut)]
        return self._collate(take_rows(batch, cut)), cut

    def take_window(self) -> tuple[list[Cut], Iterator[Any]] | None:
        key = make_key(self._iteration, self._position)
        batches: list[Any] = []
        while len(batches) < self._plan.size and self.has_next():
            batches.append(self._next)
            self._next, self._position = _NOTHING, self._position + 1
        if not batches:
            return None
        sizes = [max(len(next(find_rows(x), ())), 1) for x in batches]
        cuts = self._group.cutter.cut_window(key, sizes, self._plan)
        for cut, batch in zip(cuts, batches):
            cut.source = batch
        self._last = [(cut.source, cut) for cut in cuts if cut.own][-1:]
        return cuts, (self._take_own(x.source, x) for x in cuts if x.own)

    def defer(self, cut: Cut) -> Callable[[], Any]:
        return functools.partial(self._take_own, cut.source, cut)

    def repeat(self) -> list[Any]:
        return [self._take_own(*last) for last in self._last]

    def _take_own(self, batch: Any, cut: Cut) -> Any:
        """A whole mini-batch need not have one length."""
        if len(cut.own) == cut.size:
            return self._collate(batch)
        count_rows(batch)  # which fails if it has not
        return self._collate(take_rows(batch, cut))

    def close(self) -> None:
        if self._drawing and self._group.leads:
            self._generators.load(self._drawing)
        self._batches, self._drawing = iter(()), None

    def redraw(self) -> None:
        """`close` has done that."""

    def save(self, position: int) -> Any:
        return self._seeds

    def load(self, state: Any) -> None:
        self._seeds = state

    def _compare(self) -> None:
        own = digest(ctypes.string_at(part.address, part.size)
                     for part in _tree.pack(self._next))
        if len(set(self._group.gather("the first mini-batch",
                                      own).values())) > 1:
            self._group.differ(
                "the workers read different streams, and each trains on a "
                "part of its own, so samples are lost or repeated", "seed the "
                "stream alike in all of them, and do not divide it by rank")


class Samples(list):  # type: ignore[type-arg]
    """The samples of a mini-batch before they are collated."""


def is_rows(x: Any) -> bool:
    """An array, or a list such as one of texts, with a row for each sample."""
    if isinstance(x, (list, tuple)):
        return isinstance(x, Samples) or all(
            isinstance(v, (str, bytes, int, float)) for v in x)
    return bool(getattr(x, "ndim", 0))


def find_rows(batch: Any) -> Iterator[Any]:
    return _nested.find(batch, is_rows)


def count_rows(batch: Any) -> int:
    lengths = set(map(len, find_rows(batch)))
    if len(lengths) != 1:
        found = (f"its arrays have the lengths {sorted(lengths)}" if lengths
                 else f"a {type(batch).__name__} has no arrays")
        raise Error(f"cannot cut a mini-batch along its first axis: {found}; "
                    "join without the loader, and cut with ebsp.share")
    return lengths.pop()


def take_rows(batch: Any, cut: Cut) -> Any:
    return _nested.convert(batch, lambda x: cut.take(x) if is_rows(x) else x,
                           is_rows, keeps_mappings=True)
