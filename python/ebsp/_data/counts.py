# SPDX-License-Identifier: Apache-2.0
"""Finds the numbers in a stream that count how often it has begun.

Equal first mini-batches do not show that two streams are in the same epoch,
because two epochs may begin with the same shard. Their counts may show it.
"""
from __future__ import annotations

from types import FunctionType
from typing import Any, Iterator

from .._objects import Parts, has_state, is_own, list_parts, mark, walk
from .._script import is_of_script
from .bookmarks import find_dataset

_MOST_VALUES = 512
_PERSISTS = "persistent_workers"


def _enter(x: Any) -> Parts:
    """Leaves out how a library reads: its iterators, and all but the numbers
    in its streams that have a state_dict."""
    parts = list_parts(x, "__iter__", n_entries=64)
    if type(x) is FunctionType:
        return parts if is_of_script(x.__module__) else {}
    if is_own(x):
        return parts
    if has_state(x):
        return {name: y for name, y in parts.items()
                if type(y) in (int, bool)}
    return {} if issubclass(type(x), Iterator) else parts


def read_values(stream: Any) -> Parts:
    """Some values in a stream, by their paths. Only an integer that has a name
    stays bare, because it may be a count."""
    roots = {"dataset": find_dataset(stream),
             _PERSISTS: getattr(stream, _PERSISTS, False)}
    return {path: x if type(x) is int and type(path[-1]) is str else [mark(x)]
            for path, x in walk(roots, _enter, _MOST_VALUES)}


def find_counts(before: Parts, after: Parts, n_begun: int) -> dict[str, int]:
    """Compares the values around a beginning of the stream. If that changes
    more than numbers, such as a generator which the script has seeded, then to
    repeat it may spoil the stream, and nothing is taken for a count.
    Persistent processes hide their counts, so `n_begun` stands for those."""
    counts = {_PERSISTS: n_begun for path, x in after.items()
              if path[-1] == _PERSISTS and x == [True]}
    changed = {path: x for path, x in after.items() if before.get(path) != x}
    if all(type(x) is int for x in changed.values()):
        counts.update((str(path), x) for path, x in changed.items()
                      if before.get(path) == x - 1)
    return counts
