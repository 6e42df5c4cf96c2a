# SPDX-License-Identifier: Apache-2.0
"""Places in a stream to which `load_state_dict` may lead.

That saves reading, and is the only way into a later epoch of a stream that
keeps a generator or a position of its own.

A stream's state may lack a part, such as a shuffle buffer. So a bookmark also
has digests of the mini-batches that follow it, and is used only if the stream
gives these again.
"""
from __future__ import annotations

import contextlib
from collections import deque
from time import monotonic
from typing import Any, Iterator, NamedTuple

from .. import _locations, _tree
from .._digest import digest
from .._generators import States
from .._objects import has_state

N_COMPARED = 4  # mini-batches after a bookmark
_TIME_PER_BOOKMARK = 1000  # as a multiple of the time that one takes
_MOST_BYTES = 8 << 20  # of a state, which travels in a note
_KEPT = 8  # bookmarks, because a loop reads ahead of its steps
_DEPTH = 3  # of streams inside each other
_SCALARS = (int, float, str, bytes)
_ABSENT = object()


class Bookmark(NamedTuple):
    position: int  # of the mini-batch that follows it
    state: bytes
    digests: list[int]
    numbers: list[States]  # the loader's, before and after those mini-batches

    @property
    def end(self) -> int:
        return self.position + N_COMPARED


def digest_batch(batch: Any) -> int:
    return digest(part.read()
                  for part in _tree.pack(_locations.strip(batch)))


def find_dataset(stream: Any) -> Any:
    return getattr(stream, "dataset", stream)


def find_holder(stream: Any) -> Any:
    """The object whose state says where the stream is, or None. A loader's
    processes read copies of its data set, and persistent ones would keep a
    loaded state for later epochs."""
    if getattr(stream, "persistent_workers", False):
        return None
    if has_state(stream):
        return stream
    dataset = find_dataset(stream)
    is_copied = getattr(stream, "num_workers", 0)
    return dataset if has_state(dataset) and not is_copied else None


def save_state(holder: Any) -> bytes:
    """Empty if that fails. The script alone may never ask for this state."""
    with contextlib.suppress(Exception):
        parts = _tree.pack(holder.state_dict())
        if sum(part.size for part in parts) <= _MOST_BYTES:
            return _tree.join(parts)
    return b""


def load_state(holder: Any, state: bytes) -> None:
    holder.load_state_dict(_tree.unpack(memoryview(state)))


class Bookmarks:
    """Those of one iteration."""

    def __init__(self, holder: Any) -> None:
        self._holder = holder
        self._done: deque[Bookmark] = deque(maxlen=_KEPT)
        self._open: Bookmark | None = None  # which lacks digests
        self._due = 0.0

    def add(self, bookmark: Bookmark) -> None:
        self._done.append(bookmark)

    def find(self, position: int) -> Bookmark | None:
        """The last one from which a reader can come to this mini-batch."""
        found = [x for x in self._done if x.end <= position]
        return max(found, key=lambda x: x.position) if found else None

    def note_read(self, batch: Any, n_read: int, numbers: States) -> None:
        if self._holder is None:
            return
        began, last = monotonic(), self._open
        if last and n_read == last.position + len(last.digests) + 1:
            last.digests.append(digest_batch(batch))
            if n_read == last.end:
                last.numbers.append(dict(numbers))
                self.add(last)
                self._open = None
        elif began >= self._due:
            state, self._due = save_state(self._holder), began
            self._open = (Bookmark(n_read, state, [], [dict(numbers)])
                          if state else None)
        else:
            return
        self._due += _TIME_PER_BOOKMARK * (monotonic() - began)


def _list_layers(x: Any, depth: int = _DEPTH) -> Iterator[Any]:
    if hasattr(x, "__dict__"):
        yield x
        for name, inner in list(vars(x).items()) if depth else ():
            if name == "dataset" or has_state(inner):
                yield from _list_layers(inner, depth - 1)


def _is_same(a: Any, b: Any) -> bool:
    return a is b or type(a) is type(b) and type(a) in _SCALARS and a == b


class Change(NamedTuple):
    """Of one attribute."""

    owner: Any
    name: str
    old: Any
    new: Any

    def undo(self) -> None:
        if self.old is _ABSENT:
            vars(self.owner).pop(self.name, None)
        else:
            vars(self.owner)[self.name] = self.old

    def lingers(self) -> bool:
        """Whether it is plain data that the stream has not replaced since."""
        return (isinstance(self.new, (*_SCALARS, dict, list, tuple))
                and vars(self.owner).get(self.name) is self.new)

    def undo_unless_in_state(self) -> None:
        state = save_state(self.owner)
        self.undo()
        if save_state(self.owner) != state:
            vars(self.owner)[self.name] = self.new


class Attributes:
    """Those of a stream and of the streams inside it, at one moment."""

    def __init__(self, stream: Any) -> None:
        self._layers = [(x, dict(vars(x))) for x in _list_layers(stream)]

    def list_changes(self) -> list[Change]:
        return [Change(x, name, old.get(name, _ABSENT), new)
                for x, old in self._layers
                for name, new in list(vars(x).items())
                if not _is_same(old.get(name, _ABSENT), new)]
