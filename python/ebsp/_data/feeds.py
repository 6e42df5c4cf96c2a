# SPDX-License-Identifier: Apache-2.0
"""Gives all workers the same mini-batches, and each its part of them."""
from __future__ import annotations

import contextlib
import itertools
from collections import deque
from typing import Any, Callable, ContextManager, Iterable, Iterator, Protocol

from .. import _abi, _nested
from .._error import Error
from .._generators import Generators, States, are_equal
from .._group.cuts import Cut, Plan, make_key
from .._group.group import Group
from .bookmarks import digest_batch
from .collation import Collation, Slicer
from .loading import CommonNumbers

# Lists that stay after their mini-batch was taken, for a newcomer to a loop
# that reads ahead.
_KEPT_LISTS = 256
_KEPT_STATES = 8  # of the loader's generators, for the same purpose
_MANY = 1 << 30  # iterations of an older checkpoint, which does not count them
SINGLES = Plan(1, is_whole=False)


class Feed(Protocol):
    """The mini-batches of one iteration after the other."""

    first_key: int  # of the mini-batch at which it was opened
    slicer: Slicer

    def read_epoch(self) -> int:
        """The epoch that the script has told its sampler; else 0."""

    def note_other_epoch(self) -> None:
        """`read_epoch` gives another number than in the lead whose state this
        worker has loaded."""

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

    def take_window(self) -> list[Cut] | None:
        """The cuts of the next window."""

    def is_coming(self, cut: Cut) -> bool:
        """Whether the loader will come to the own rows of a cut by itself."""

    def load_own(self, cut: Cut) -> Any:
        """Loads these rows. If they are coming, it passes over earlier ones.
        """

    def is_random(self) -> bool:
        """Whether a second load is known to give other rows."""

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


class Surveyed(Protocol):
    """A loader whose rows may depend on the samples that come with them."""

    def begin_iteration(self) -> None: ...
    def survey(self) -> Collation: ...

    def load_aside(self, rows: list[Any]) -> Any:
        """Loads a single list quickly, with any random numbers."""


class Past:
    """What a sampler keeps from one iteration to the next. This one keeps
    nothing."""

    def may_exist(self) -> bool:
        """Is asked before the first list of an iteration is drawn."""
        return False

    def save(self) -> Any:
        """A copy of the part that keep= names, or None."""

    def rewound(self, saved: Any) -> ContextManager[None]:
        """In this context the sampler draws again what it has drawn since
        `save`. Afterwards it has the same state as before."""
        return contextlib.nullcontext()


def _to_list(rows: Any) -> list[Any]:
    """A sampler may fill the same list again."""
    return list(rows.tolist() if hasattr(rows, "tolist") else rows)


class NumberedFeed:
    """Mini-batches that are lists of numbers. Only the lead runs the sampler,
    so that it draws as it does alone, and it sends the lists to the others.
    """

    def __init__(self, group: Group, generators: Generators,
                 sample: Callable[[int], Iterable[Any]], at_once: int,
                 load: Callable[[Iterable[Any]], Iterator[Any]],
                 load_one: Callable[[list[Any]], Any],
                 read_epoch: Callable[[], int] = lambda: 0,
                 surveyed: tuple[Surveyed, Generators] | None = None,
                 past: Past = Past()) -> None:
        """`sample` gives the lists of an iteration, of which those of
        `at_once` steps may be drawn before they are needed. `load` turns lists
        into mini-batches in the same order, and may read ahead. `load_one`
        loads a single list meanwhile. `surveyed` comes with the generators
        that loading may draw from."""
        self._group, self._generators = group, generators
        self._sample, self._at_once, self._load = sample, at_once, load
        self._load_one, self._read_epoch = load_one, read_epoch
        self._surveyed = surveyed[0] if surveyed else None
        self._survey = surveyed[0].survey if surveyed else lambda: ROWS
        self._load_aside = surveyed[0].load_aside if surveyed else load_one
        self._has_drawn: bool | None = None  # the iteration's first load
        self.slicer = Slicer(group, self._survey, self._load_rows)
        self._numbers = CommonNumbers(group,
                                      surveyed[1] if surveyed else generators)
        self._past = past
        # The iterations that have lists, and those that this worker has drawn.
        self._n_begun = self._n_own = 0
        self._has_missed = False  # the draws of one of them
        self._has_past = False  # `past` may have existed in one of them
        self._has_strayed = False  # from the run's lists or epoch
        self._iteration = self.first_key = 0
        self._plan = SINGLES
        self._cuts: deque[list[Cut]] = deque()  # of windows that are not taken
        self._unloaded: deque[Cut] = deque()  # not yet given to `load`
        # Those that `load` has got, and whether with all of their samples.
        self._loading: deque[tuple[Cut, bool]] = deque()
        self._n_cut = 0
        self._batches: Iterator[Any] = iter(())
        self._last: list[Cut] = []  # that was taken and has own rows
        self.reset()

    def read_epoch(self) -> int:
        return self._read_epoch()

    def note_other_epoch(self) -> None:
        """A sampler in keep= may have counted the run's epoch as done."""
        self._has_strayed |= self._kept is None

    def reset(self) -> None:
        self._lists: dict[int, list[Any]] = {}  # by position
        self._n_known = 0
        self._is_complete = False
        self._position = 0  # of the mini-batch that is taken next
        self._front = 0  # the same in the members that were there before
        # The lead's generators before the sampler was opened, and before its
        # first list. With them a successor can draw the same lists. If all
        # load with the same random numbers, two more follow: before the loader
        # has started, and before it loads.
        self._seeds: list[Any] = []
        self._at_start: States = {}  # the third of these
        self._kept: Any = None  # the sampler's past before it was opened
        self._states: dict[int, States] = {}  # before a load, by its position
        self._numbers.forget()
        self._sampler: Iterator[Any] | None = None
        self._n_drawn = 0

    def open(self, iteration: int, position: int,
             plan: Plan | None = None) -> None:
        self._iteration, self._plan = iteration, plan or SINGLES
        self._position = self._n_cut = position
        self.first_key = make_key(iteration, position)
        self._cuts, self._unloaded, self._loading = deque(), deque(), deque()
        self._has_drawn = None
        if self._surveyed:
            self._surveyed.begin_iteration()
        self._batches = self._take_own(self._start_loader())

    def _start_loader(self) -> Iterator[Any]:
        """A loader draws a seed for its processes when it starts."""
        if self._n_known > 0:  # the run has drawn that already
            with self._generators.swapped(self._generators.save()):
                return self._load(self)
        if self._needs_common_numbers():
            self._at_start = self._generators.save()
            if not self._group.leads:
                self._fill()
        if len(self._seeds) <= 2:
            return self._load(self)
        with self._generators.swapped(dict(self._seeds[2])):
            return self._load(self)

    def _needs_common_numbers(self) -> bool:
        """Workers that load different mini-batches must not draw alike."""
        group = self._group
        if max(group.size, group.client.memory.workers) == 1:
            return False
        collation = self._survey()
        is_common = collation.slices and not self._plan.is_whole
        if collation.draws and not (is_common or collation.is_equal):
            self._numbers.note_other_numbers()
        return collation.draws and is_common

    def _take_own(self, batches: Iterator[Any]) -> Iterator[Any]:
        numbers, origin = self._numbers, make_key(self._iteration, 0)
        if len(self._seeds) > 2:
            numbers.begin(self._seeds[3],
                          self._states.get(self.first_key - origin))
        while True:
            with numbers.drawing():
                loaded = list(itertools.islice(batches, 1))
            if not loaded:
                return
            cut, is_whole = self._loading.popleft()
            if numbers.states:
                self._note_drawn(cut.key - origin + 1)
            yield self.slicer.take_own(cut, loaded.pop(), is_whole)

    def _note_drawn(self, position: int) -> None:
        """The mini-batches before this one are loaded. A trainer evaluates
        before it closes its loader, and that draws, too."""
        self._states[position] = dict(self._numbers.states)
        self._states.pop(position - _KEPT_STATES - 2 * self._plan.size, None)
        self._numbers.part()
        if position == self._plan.end or (self._is_complete
                                          and position == self._n_known):
            self._numbers.merge()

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
        self.slicer.judge()
        for batch in self._batches:
            cut, = self._advance()
            cut.whole = None  # only a window takes further rows
            return batch, cut
        return None

    def take_window(self) -> list[Cut] | None:
        if not (self.has_next() and (self._cuts or self._cut_window())):
            return None
        return self._advance()

    def is_coming(self, cut: Cut) -> bool:
        return self._is_loading(cut) or any(x is cut for x in self._unloaded)

    def _is_loading(self, cut: Cut) -> bool:
        return any(x is cut for x, _ in self._loading)

    def load_own(self, cut: Cut) -> Any:
        if not self.is_coming(cut):
            return self._load_out_of_turn(cut)
        while not self._is_loading(cut) and self._unloaded[0] is not cut:
            self._unloaded.popleft()
        while self._loading and self._loading[0][0] is not cut:
            next(self._batches)
        if self._has_drawn is not None:
            return next(self._batches)
        before, batch = self._generators.save(), next(self._batches)
        self._has_drawn = not are_equal(before, self._generators.save())
        return batch

    def is_random(self) -> bool:
        """Only the survey sees into the processes of a loader."""
        collation = self._survey()
        return self._has_drawn or collation.draws and collation.slices

    def _load_out_of_turn(self, cut: Cut) -> Any:
        """The generators stay as they are, so a whole mini-batch gets a seed:
        else it would have the augmentation of the next one."""
        if not (self._plan.is_whole and cut.rows and cut.count == cut.n_rows):
            return self.slicer.load_own(cut)
        with self._generators.swapped(self._generators.save()):
            if self.is_random():
                self._generators.diverge(cut.key)
            return self._load_aside(list(cut.rows))

    def _load_rows(self, cut: Cut, rows: range) -> Any:
        assert cut.rows is not None
        with self._generators.swapped(self._generators.save()):
            return self._load_one(cut.rows[rows.start:rows.stop])

    def repeat(self) -> list[Any]:
        return list(map(self.slicer.load_own, self._last))

    def close(self) -> None:
        self._numbers.merge()
        self._batches = iter(())

    def redraw(self) -> None:
        if self._n_known > 0:
            self._generators.load(self._repeat_sampler()[1])
            self._numbers.adopt()

    def save(self, position: int) -> Any:
        return {"lists": {k: v for k, v in self._lists.items()
                          if k >= position},
                "known": self._n_known, "complete": self._is_complete,
                "front": self._position, "seeds": self._seeds,
                "kept": self._kept, "begun": self._n_begun,
                "past": self._has_past,
                "states": {k: v for k, v in self._states.items()
                           if k == position}}

    def load(self, state: Any) -> None:
        self.reset()
        self._lists, self._seeds = dict(state["lists"]), state["seeds"]
        self._n_known, self._is_complete = state["known"], state["complete"]
        self._front, self._kept = state["front"], state.get("kept")
        self._n_begun = state.get("begun", _MANY)
        self._has_past |= state.get("past", False)
        self._states = dict(state.get("states", {}))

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
            is_whole = self.slicer.needs_whole(cut)
            self._loading.append((cut, is_whole))
            yield list(cut.rows or ()) if is_whole else cut.take(cut.rows)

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
            self._n_begun += bool(seeds)
            self._lists.update(enumerate(lists, self._n_known))
            self._n_known += len(lists)

    def _note_own(self, n_earlier: int) -> None:
        """This worker draws an iteration that follows so many. A sampler can
        keep its past where nothing shows it, so only a lead that has drawn
        each of them once is sure."""
        self._has_missed |= self._n_own != n_earlier
        self._has_past |= self._past.may_exist()
        self._n_own += 1

    def _guard_past(self, is_complete: bool) -> None:
        """A successor can only repeat the first iteration, and only if its
        own sampler is still new."""
        is_late = is_complete or self._n_own > 1 or self._kept is not None
        if is_late and self._has_past:
            self._group.keep_lead()
        if self._has_strayed or self._has_missed and self._has_past:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "the lead worker has missed draws of "
                "its sampler, which may depend on them", can_check=False)

    def _open_sampler(self) -> Iterator[Any]:
        self._kept = self._past.save()
        self._seeds = [self._generators.save()]
        self._sampler, self._n_drawn = iter(self._sample(self._iteration)), 0
        return self._sampler

    def _repeat_sampler(self) -> tuple[Iterator[Any], dict[str, Any]]:
        """Draws again what an earlier lead has drawn. Returns the sampler, and
        the states of the generators afterwards."""
        before, drawing = dict(self._seeds[0]), dict(self._seeds[1])
        n_asked = self._n_known + self._is_complete  # the last finds the end
        self._note_own(self._n_begun - 1)
        with self._past.rewound(self._kept):
            with self._generators.swapped(before):
                self._sampler = iter(self._sample(self._iteration))
            with self._generators.swapped(drawing):
                for i, rows in enumerate(itertools.islice(self._sampler,
                                                          n_asked)):
                    self._has_strayed |= i in self._lists and (
                        digest_batch(_to_list(rows))
                        != digest_batch(self._lists[i]))
        return self._sampler, drawing

    def _draw(self) -> tuple[list[list[Any]], bool, list[Any]]:
        sampler, is_first = self._sampler, self._n_known == 0
        if is_first:
            sampler = sampler or self._open_sampler()
            self._seeds.append(self._generators.save())
            self._note_own(self._n_begun)
        elif sampler is None or self._n_drawn != self._n_known:
            sampler, _ = self._repeat_sampler()
        wanted = max(self._count_missing(), self._at_once * self._plan.size)
        lists = list(map(_to_list, itertools.islice(sampler, wanted)))
        self._n_drawn = self._n_known + len(lists)
        if is_first and self._at_start:
            self._seeds += self._at_start, self._generators.save()
        self._guard_past(len(lists) < wanted)
        return lists, len(lists) < wanted, self._seeds if is_first else []


class Samples(list):  # type: ignore[type-arg]
    """The samples of a mini-batch before they are collated."""

    whole: Any = None  # what the loader has made of all of them, if anything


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
                    "join the DataLoader itself, before anything such as "
                    "fabric.setup_dataloaders wraps it; or else "
                    "join without the loader, and cut with ebsp.share")
    return lengths.pop()


def slice_rows(batch: Any, size: int, rows: range) -> Any:
    return _nested.convert(
        batch, lambda x: x[rows.start:rows.stop] if is_rows(x) else x, is_rows,
        keeps_mappings=True)


def take_rows(batch: Any, cut: Cut) -> Any:
    return slice_rows(batch, cut.size, cut.own)


ROWS = Collation(slice_rows, is_equal=True, draws=False)
