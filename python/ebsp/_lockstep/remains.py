# SPDX-License-Identifier: Apache-2.0
"""What a stream keeps of its earlier epochs.

Equal mini-batches do not show that two streams go on alike: two epochs may
begin with the same shard. So workers also compare the values that have changed
in their streams since the join. Constants, such as the name of a temporary
file, may differ between processes.
"""
from __future__ import annotations

from types import FunctionType
from typing import Any, Iterator, NamedTuple

from .._digest import digest
from .._objects import Parts, has_state, is_own, list_parts, mark, walk
from .._script import is_of_script
from .bookmarks import find_dataset

_MOST_VALUES = 512


class Remains(NamedTuple):
    digest: int  # of the values that have changed
    counts: dict[str, int]  # of the stream's beginnings, by their paths
    are_hidden: bool  # a loader's persistent processes may hold others


def _enter(x: Any) -> Parts:
    """Leaves out what does not affect an epoch: the threads and queues of a
    library's iterator, and the old place in its stream with a state_dict."""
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
             "persistent_workers": getattr(stream, "persistent_workers", False)}
    return {path: x if type(x) is int and type(path[-1]) is str
            else [mark(x)] for path, x in walk(roots, _enter, _MOST_VALUES)}


def find_remains(at_join: Parts, before: Parts, after: Parts,
                 n_begun: int) -> Remains:
    """`before` and `after` are the values around the stream's last beginning.
    If that has changed more than numbers, such as a generator which the script
    has seeded, then to repeat it may spoil the stream, and it has no counts."""
    are_hidden = any(path[-1] == "persistent_workers" and x == [True]
                     for path, x in after.items())
    changed = {path: x for path, x in after.items() if before.get(path) != x}
    counts = {"processes": n_begun} if are_hidden else {}
    if all(type(x) is int for x in changed.values()):
        counts.update((str(path), x) for path, x in changed.items()
                      if before.get(path) == x - 1)
    return Remains(digest(x for x in after.items()
                          if at_join.get(x[0]) != x[1]), counts, are_hidden)
