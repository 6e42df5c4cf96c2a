# SPDX-License-Identifier: Apache-2.0
"""Reads a stream, and moves forward in it to a given mini-batch."""
from __future__ import annotations

import contextlib
import copy
from itertools import islice
from typing import Any, Callable, Iterable, Iterator

from .. import _tree
from .._generators import States
from .._patch import torchdata
from .bookmarks import (N_COMPARED, Attributes, Bookmark, Bookmarks, Change,
                        digest_batch, find_dataset, find_holder, load_state,
                        save_state)
from .counts import find_counts, read_values
from .loading import CommonNumbers

# The bytes of a stream that are hashed for each mini-batch, on average. To
# pack an array takes about as long as to hash _ARRAY_BYTES.
_HASHED_BYTES, _ARRAY_BYTES = 256 << 10, 2 << 10
_LEADING_BITS = 3  # four digests are kept while the position doubles


class Cursor:
    """A list in a result has one mini-batch, or none at the stream's end."""

    def __init__(self, stream: Iterable[Any], numbers: CommonNumbers) -> None:
        self._stream, self._numbers = stream, numbers
        self._holder = find_holder(stream)
        self._batches: Iterator[Any] = iter(())
        self.n_read = self._n_begun = 0
        self.has_jumped = False  # in any iteration
        self.bookmarks = Bookmarks(None)
        # Of this iteration's first mini-batch, and of later ones by position.
        self.first_digest: int | None = None
        self.digests: dict[int, int] = {}
        self.stride = 1  # between two that may be hashed
        # The stream's counts and the generators after that first one.
        self.counts: dict[str, int] = {}
        self.first_numbers: States = {}
        # How the stream was before this iteration.
        self._seeds: States = {}
        self._origin, self._first_state = Attributes(None), b""
        self._is_misled = False  # by a bookmark, so it tries no further one
        self._loaded: list[Change] = []  # by the last jump
        self._digest_after_jump = 0
        self._watched = Attributes(None)

    @property
    def has_state(self) -> bool:
        return self._holder is not None

    @property
    def may_keep_past(self) -> bool:
        """Only a plain sequence is known to stay as it is when it is read.
        """
        return type(self._stream) not in (list, tuple, range)

    @property
    def can_reopen(self) -> bool:
        """An iterator of the script's own class may rewind in __iter__."""
        return (hasattr(self._stream, "__dict__")
                or not isinstance(self._stream, Iterator))

    def open(self, seeds: States, is_late: bool) -> list[Any]:
        """Reads the first mini-batch. `is_late`: a jump may follow."""
        self.close()
        self._seeds, self._origin = seeds, Attributes(self._stream)
        self.bookmarks, self._first_state = Bookmarks(self._holder), b""
        first = self._begin(saves=is_late and self.has_state)
        loaded, self._loaded = self._loaded, []
        if not (loaded and self.first_digest == self._digest_after_jump):
            return first
        self.undo()  # the stream has begun at the last epoch's bookmark
        for change in loaded:
            change.undo()
        return self.open(seeds, is_late)

    def miss_first_epoch(self) -> None:
        """Drops what the stream has prepared for its first epoch."""
        torchdata.drop_prepared_iterator(self._stream)

    def open_again(self) -> list[Any]:
        """Keeps what the last opening has done to the stream, until `undo`."""
        self._batches = iter(())
        return self._begin(saves=False)

    def _begin(self, saves: bool) -> list[Any]:
        self._numbers.begin(self._seeds)
        with self._numbers.drawing():
            if saves:
                self._first_state = save_state(find_dataset(self._stream))
            before = read_values(self._stream)
            self._batches, self.n_read = iter(self._stream), 1
            first = list(islice(self._batches, 1))
        self._n_begun += 1
        self.counts = find_counts(before, read_values(self._stream),
                                  self._n_begun)
        self.first_numbers = dict(self._numbers.states)
        self.first_digest, self.digests = None, {}
        for batch in first:
            self.first_digest = digest_batch(batch)
            cost = sum(x.size + _ARRAY_BYTES for x in _tree.pack(batch))
            self.stride = 1 + cost // _HASHED_BYTES
        return first

    def _note(self, batch: Any) -> None:
        """Counts a mini-batch. The digests get ever further apart, so that
        they fit into a state however long the epoch is."""
        n, rest = divmod(self.n_read, self.stride)
        gap = 1 << max(n.bit_length() - _LEADING_BITS, 0)
        if rest == 0 and n % gap == 0:
            self.digests[self.n_read] = digest_batch(batch)
        self.n_read += 1

    def has_met(self, digests: dict[int, int]) -> bool:
        """Whether no mini-batch that it has read contradicts these."""
        return all(digests.get(position, own) == own
                   for position, own in self.digests.items())

    def read(self) -> list[Any]:
        with self._numbers.drawing():
            found = list(islice(self._batches, 1))
        for batch in found:
            self._note(batch)
            self.bookmarks.note_read(batch, self.n_read, self._numbers.states)
        return found

    def skip(self, position: int, goes_on: Callable[[], bool]) -> None:
        """Reads up to this mini-batch, and asks after each one."""
        with self._numbers.drawing():
            while self.n_read < position:
                self._note(next(self._batches, None))
                if not goes_on():
                    return

    def close(self) -> None:
        """Some streams, such as those of `datasets`, would begin every later
        epoch at a state that was loaded once."""
        self._batches, self.n_read = iter(()), 0
        self._watched = Attributes(None)
        for change in filter(Change.lingers, self._loaded):
            change.undo_unless_in_state()
        self._loaded = list(filter(Change.lingers, self._loaded))

    def undo(self) -> None:
        """Closes the stream, and makes it what it was before this iteration.
        """
        self._batches, self.n_read, self._loaded = iter(()), 0, []
        if self._first_state:
            with contextlib.suppress(Exception):
                load_state(find_dataset(self._stream), self._first_state)
        for change in self._origin.list_changes():
            change.undo()

    # ---- bookmarks ----

    def jump(self, bookmark: Bookmark) -> bool:
        """Returns whether it has come to the bookmark's end. After a failure
        it is at the stream's second mini-batch."""
        if self._is_misled or not self.has_state:
            return False
        self._batches = iter(())
        before = Attributes(self._stream)
        self._is_misled = not self._gives_same_batches(bookmark)
        if self._is_misled:
            self.undo()
            self._begin(saves=True)
            return False
        self._numbers.begin(self._seeds, bookmark.numbers[1])
        self._loaded = before.list_changes() + self._loaded
        self._digest_after_jump = bookmark.digests[0]
        self.n_read, self.has_jumped = bookmark.end, True
        return True

    def _gives_same_batches(self, bookmark: Bookmark) -> bool:
        numbers = self._numbers
        with contextlib.suppress(Exception):
            numbers.begin(self._seeds)
            with numbers.drawing():
                load_state(self._holder, bookmark.state)
                self._batches = iter(self._stream)
            numbers.begin(self._seeds, bookmark.numbers[0])
            with numbers.drawing():
                return bookmark.digests == list(
                    map(digest_batch, islice(self._batches, N_COMPARED)))
        return False

    # ---- what the script does to the stream ----

    def copy_state(self) -> Any:
        """What the loader's own `state_dict` gives now, or None."""
        with contextlib.suppress(Exception):  # the script may never ask for it
            return copy.deepcopy(getattr(self._stream, "state_dict")())
        return None

    def set_epoch(self, epoch: int) -> bool:
        """Returns whether the stream has that method."""
        for x in self._stream, find_dataset(self._stream):
            if hasattr(x, "set_epoch"):
                self._is_misled = False
                x.set_epoch(epoch)
                return True
        return False

    def watch(self) -> None:
        self._watched = Attributes(self._stream)

    def is_disturbed(self) -> bool:
        """Tells, once, whether the stream has been changed since `watch`."""
        watched, self._watched = self._watched, Attributes(None)
        return bool(watched.list_changes())
