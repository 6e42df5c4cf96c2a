# SPDX-License-Identifier: Apache-2.0
"""The feed of a stream; see feeds.Feed."""
from __future__ import annotations

from dataclasses import replace
from time import monotonic
from typing import Any, Callable, Iterable, NoReturn, Protocol

from .. import _abi, _progress, _tree
from .._generators import Generators, States, are_equal
from .._group.cuts import Cut, Plan, make_key
from .._group.group import Group
from .bookmarks import Bookmark, digest_batch
from .collation import Collation, Slicer
from .cursor import Cursor
from .feeds import ROWS, SINGLES, Samples, count_rows, find_rows, slice_rows
from .loading import CommonNumbers

CATCHING_UP = "it reads its stream up to the run's mini-batch"
_REPEATING = "it begins its stream once for each epoch that it has missed"
_NOTHING = object()


class Collator(Protocol):
    """Makes mini-batches of a stream that yields Samples."""

    def begin_iteration(self, first: Samples) -> None: ...
    def survey(self) -> Collation: ...
    def collate(self, samples: Samples, rows: range) -> Any: ...


class StreamFeed:
    """Mini-batches whose samples have no numbers. Every worker reads the whole
    stream, with the same random numbers, and keeps its part."""

    def __init__(self, group: Group, generators: Generators,
                 stream: Iterable[Any],
                 collator: Collator | None = None) -> None:
        self._group, self._generators = group, generators
        self._numbers = CommonNumbers(group, generators)
        self.take_stream(stream, collator)
        self._iteration = self._position = self.first_key = 0
        self._plan = SINGLES
        self.opened_at = 0.0
        self._next: Any = _NOTHING
        self._last: list[Cut] = []  # with own rows
        self._seeds: States | None = None  # at the start of the stream
        self._digest: int | None = None  # of the members' first mini-batch
        self._digests: dict[int, int] = {}  # of some later ones, by position
        self._counts: dict[str, int] = {}  # of the lead's cursor
        self.first_missed = 0  # the iteration after this worker's last
        self.state_after_window: Any = None  # of the loader, which reads on
        self._bookmark: Bookmark | None = None  # of the lead
        self._on_resume: Callable[[bool], None] | None = None
        group.digests.call_on_comparing(self._judge)

    def take_stream(self, stream: Iterable[Any],
                    collator: Collator | None) -> None:
        """The iterations from now on read this one."""
        self.cursor, self._collator = Cursor(stream, self._numbers), collator
        self._opened: tuple[int, States] | None = None  # iteration and seeds
        self._has_samples = False  # this iteration yields Samples
        self.slicer = Slicer(self._group, self._survey, self._load_rows)

    def _survey(self) -> Collation:
        return (self._collator.survey() if self._collator and self._has_samples
                else ROWS)

    def read_epoch(self) -> int:
        return 0

    def note_other_epoch(self) -> None:
        """`open` compares the stream itself."""

    def reset(self) -> None:
        self._seeds = self._bookmark = self._on_resume = None
        self._digests = {}

    def open(self, iteration: int, position: int,
             plan: Plan | None = None) -> None:
        self._iteration, self._position = iteration, position
        self._plan, self._next = plan or SINGLES, _NOTHING
        self.first_key = make_key(iteration, position)
        cursor, is_disturbed = self.cursor, self.cursor.is_disturbed()
        if self._seeds is None:
            self._begin_iteration()
            self._skip(position)
        else:
            if is_disturbed:
                cursor.close()
            elif self._is_open(iteration) and cursor.n_read > position:
                if not cursor.can_reopen:
                    self._group.start_again()
                cursor.undo()
            is_same = self._rejoin(iteration) or self._repeat(iteration)
            self._numbers.begin(cursor.first_numbers, self._numbers.states)
            self._skip(position)
            self._judge_rejoined(is_same and cursor.has_met(self._digests))
        self.first_missed = iteration + 1

    def _judge_rejoined(self, is_same: bool) -> None:
        on_resume, self._on_resume = self._on_resume, None
        if not on_resume:
            has_missed = self.first_missed < self._iteration
            if has_missed and not (is_same or self._group.leads):
                self._withdraw()
            self._judge(is_same)
            return
        on_resume(is_same)
        if not is_same:  # the run goes on with this stream
            self._digest, self._digests = self.cursor.first_digest, {}

    def _begin_iteration(self) -> None:
        """A worker that has missed epochs gets a second chance to come to the
        lead's stream, and leaves before it would train on another."""
        group, iteration = self._group, self._iteration
        self._seeds = group.from_lead("the start of an epoch",
                                      self._generators.save)
        self._read_first(iteration, is_late=False)
        if self._is_behind(iteration):
            self._repeat(iteration)
        if self._compare_first():
            return
        if self.first_missed < iteration and not (self._is_same()
                                                  or self._repeat(iteration)):
            self._withdraw()
        self._judge(self._compare_first())

    def _compare_first(self) -> bool:
        """Returns whether all members have the lead's first mini-batch."""
        self._digest = own = self.cursor.first_digest
        if own is None:
            return True
        told = self._group.gather("the first mini-batch", own)
        self._digest = told.get(self._group.lead, own)
        return len(set(told.values())) == 1

    def _is_same(self) -> bool:
        return self._digest in (None, self.cursor.first_digest)

    def _is_behind(self, iteration: int) -> bool:
        """Whether a count lacks the iterations that this worker has missed."""
        n_missed = iteration - self.first_missed
        return any(0 < self._counts.get(path, count) - count <= n_missed
                   for path, count in self.cursor.counts.items())

    def _withdraw(self) -> NoReturn:
        self._group.withdraw(
            "its stream is not the lead worker's, after the epochs that it "
            "has missed: make each epoch's stream from a seed and the number "
            "of the epoch", _abi.CHOICE_FORCED)

    def _read_first(self, iteration: int, is_late: bool) -> None:
        numbers, seeds = self._numbers, self._seeds or self._generators.save()
        self._opened, self.opened_at = (iteration, seeds), monotonic()
        if self.first_missed == 0 < iteration:
            self.cursor.miss_first_epoch()
        self._take_first(self.cursor.open(seeds, is_late))
        if not is_late:  # alone, all of that is drawn before the first step
            numbers.merge()
            numbers.begin(numbers.states)

    def _take_first(self, first: list[Any]) -> None:
        """An iterator from before the join may yield collated mini-batches."""
        self._next, = first or [_NOTHING]
        self._has_samples = isinstance(self._next, Samples)
        if self._collator and self._has_samples:
            self._collator.begin_iteration(self._next)

    def _repeat(self, iteration: int) -> bool:
        """Many streams count their iterations, or draw a seed for each. So a
        worker makes up for those that it has missed. Returns whether it has
        come to the members' stream."""
        cursor = self.cursor
        n_missed = iteration - self.first_missed
        if n_missed <= 0 or not cursor.can_reopen:
            return False
        with _progress.show(self._group.client, _REPEATING) as show:
            for n in range(n_missed + 1):  # `undo` may have taken one back
                show(n, n_missed + 1)
                before = cursor.first_digest
                self._take_first(cursor.open_again())
                is_stuck = n > 0 and cursor.first_digest == before
                if ((self._is_same() or is_stuck)
                        and not self._is_behind(iteration)):
                    break
        return self._is_same()

    def _is_open(self, iteration: int) -> bool:
        return bool(self.cursor.n_read and self._opened
                    and self._opened[0] == iteration
                    and are_equal(self._opened[1], self._seeds))

    def _rejoin(self, iteration: int) -> bool:
        """Opens an iteration that the run has begun, unless it is open.
        Returns whether this worker has the members' stream. A jump that fails
        loses the cursor's place, so it has to promise more than that."""
        cursor, bookmark, is_same = self.cursor, self._bookmark, True
        if not self._is_open(iteration):
            self._read_first(iteration, is_late=True)
            is_same = self._is_same() and not self._is_behind(iteration)
        if bookmark:
            cursor.bookmarks.add(bookmark)
            if not is_same or bookmark.position > 2 * cursor.n_read:
                is_same |= cursor.jump(bookmark)
        return is_same

    def _skip(self, position: int) -> None:
        def goes_on() -> bool:
            show(self.cursor.n_read, position)
            return True

        if position > 0:
            self._next = _NOTHING
        with _progress.show(self._group.client, CATCHING_UP) as show:
            self.cursor.skip(position, goes_on)

    def prepare(self, iteration: int, epoch: int | None) -> bool:
        """Opens the cursor after `load`, in a worker that is no member.
        Returns whether that has the members' stream. `epoch` is what the
        script has yet to tell the stream, if it does. It is None if the script
        has come to its loader, so that its stream will not change any more."""
        def succeeds(is_same: bool) -> bool:
            if not is_same:
                self.cursor.undo()
            return is_same

        is_same = (succeeds(self._rejoin(iteration))
                   or epoch is not None and self.cursor.set_epoch(epoch)
                   and succeeds(self._rejoin(iteration))
                   or succeeds(self._repeat(iteration)))
        # A worker that has begun every earlier epoch may have rested in one.
        if not is_same and epoch is None and iteration > 0:
            self._withdraw()
        return is_same

    def has_next(self) -> bool:
        if self._position >= self._plan.end:
            self._next = _NOTHING
        elif self._next is _NOTHING:
            self._next, = self.cursor.read() or [_NOTHING]
            self._numbers.part()
            self._digest_next()
            self._judge_jump()
        if self._next is _NOTHING:
            self._numbers.merge()
        return self._next is not _NOTHING

    def take(self) -> tuple[Any, Cut] | None:
        if not self.has_next():
            return None
        self.slicer.judge()
        batch, self._next = self._next, _NOTHING
        cut = self._group.cutter.cut(make_key(self._iteration, self._position),
                                     count_rows(batch))
        # A pending cut goes to newcomers with its source, so a copy has that.
        last = replace(cut, source=batch)
        self._position, self._last = self._position + 1, [last]
        own = self.load_own(last)
        cut.is_padded = last.is_padded
        return own, cut

    def take_window(self) -> list[Cut] | None:
        key = make_key(self._iteration, self._position)
        batches: list[Any] = []
        while len(batches) < self._plan.size and self.has_next():
            batches.append(self._next)
            self._next, self._position = _NOTHING, self._position + 1
        if not batches:
            return None
        self.state_after_window = self.cursor.copy_state()
        sizes = [max(len(next(find_rows(x), ())), 1) for x in batches]
        cuts = self._group.cutter.cut_window(key, sizes, self._plan)
        for cut, batch in zip(cuts, batches):
            cut.source = batch
        self._last = [cut for cut in cuts if cut.own][-1:]
        return cuts

    def is_coming(self, cut: Cut) -> bool:
        return True

    def is_random(self) -> bool:
        return False

    def repeat(self) -> list[Any]:
        return list(map(self.load_own, self._last))

    def load_own(self, cut: Cut) -> Any:
        is_whole = self.slicer.needs_whole(cut)
        batch = self._collate(cut, range(cut.size) if is_whole else cut.own)
        return self.slicer.take_own(cut, batch, is_whole)

    def _collate(self, cut: Cut, rows: range) -> Any:
        """A whole mini-batch need not have one length."""
        if self._collator and isinstance(cut.source, Samples):
            return self._collator.collate(cut.source, rows)
        if len(rows) == cut.size:
            return cut.source
        count_rows(cut.source)  # which fails if it has not
        return slice_rows(cut.source, cut.size, rows)

    def _load_rows(self, cut: Cut, rows: range) -> Any:
        with self._generators.swapped(self._generators.save()):
            return self._collate(cut, rows)

    def close(self) -> None:
        """A worker that rests may go on from its place."""
        self._numbers.merge()
        self.state_after_window = None
        if self._group.is_member or self._group.is_over:
            self.cursor.close()

    def redraw(self) -> None:
        if self._numbers.states:
            self._generators.load(self._numbers.states)

    def save(self, position: int) -> Any:
        """Between two iterations the state has the counts of the next one."""
        counts = self.cursor.counts
        if not self._seeds:
            return {"counts": {path: n + 1 for path, n in counts.items()}}
        bookmark = self.cursor.bookmarks.find(position)
        return {
            **self._seeds, "digest": self._digest, "counts": counts,
            "digests": {**self._digests, **self.cursor.digests},
            "bookmark": bookmark and list(bookmark)}

    def load(self, state: Any) -> None:
        seeds = _tree.copy(state or {})
        if "lists" in seeds:  # an older ebsp has numbered a stateful loader
            seeds = dict(*seeds["seeds"][:1])
        seeds.pop("values", None)  # of an older ebsp, too
        self._counts = seeds.pop("counts", {})
        self._digest = seeds.pop("digest", None)
        self._digests = seeds.pop("digests", {})
        bookmark = seeds.pop("bookmark", None)
        self._bookmark = bookmark and Bookmark(*bookmark)
        self._seeds, self._on_resume = seeds or None, None

    def compare_resumed(self, tell: Callable[[bool], None]) -> bool:
        """Follows `load` of a checkpoint. The next `open` tells whether the
        stream is the same. Returns False if it cannot, as between two epochs.
        """
        self._on_resume = None if self._digest is None else tell
        return self._on_resume is not None

    def _digest_next(self) -> None:
        """With a stride, each iteration takes other positions."""
        if (self._next is not _NOTHING and self._group.size > 1
                and (self._position + self._iteration)
                % self.cursor.stride == 0):
            self._group.digests.add(
                make_key(self._iteration, self._position),
                digest_batch(self._next))

    def _judge_jump(self) -> None:
        """The other members compare their mini-batches with the lead's."""
        if self.cursor.has_jumped and self._group.leads:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "the stream has gone on from its "
                "state_dict, which may be incomplete", can_check=False)

    def _judge(self, are_equal: bool) -> None:
        if not are_equal and self._group.size > 1:
            self._group.differ(
                "the workers read different streams, and each trains on a "
                "part of its own", "seed the stream alike in all of them, and "
                "do not divide it by rank")
