# SPDX-License-Identifier: Apache-2.0
"""The order of the lists that a stream holds.

A stream that shuffles its shards in place depends on all earlier epochs. So
the lead tells how each list is permuted at the start of an iteration, and a
worker that has missed epochs permutes its own alike. Only numbers travel,
because the items may be paths of one machine.
"""
from __future__ import annotations

from typing import Any, Dict, List

from .._objects import list_parts, walk

Permutations = Dict[str, List[int]]  # by the path that leads to a list

_MOST_ITEMS = 100_000  # in a list
_MOST_VALUES = 512  # that are looked at


def _find_lists(stream: Any) -> dict[str, list[Any]]:
    found = walk({0: stream},
                 lambda x: list_parts(x, "__iter__", n_items=8, n_entries=64),
                 _MOST_VALUES)
    return {str(path): x for path, x in found
            if type(x) is list and 1 < len(x) <= _MOST_ITEMS}


def _list_ids(items: list[Any]) -> list[int]:
    return list(map(id, items))


class Orders:
    def __init__(self, stream: Any) -> None:
        self._stream = stream
        self._first = {path: list(x)
                       for path, x in _find_lists(stream).items()}

    def _find_permuted(self) -> dict[str, list[Any]]:
        """The lists that still have their first items, in any order."""
        return {path: x for path, x in _find_lists(self._stream).items()
                if sorted(_list_ids(x))
                == sorted(_list_ids(self._first.get(path, [])))}

    def save(self) -> Permutations:
        """Leaves out the lists that have their first order."""
        found = {}
        for path, x in self._find_permuted().items():
            now, first = _list_ids(x), _list_ids(self._first[path])
            if now != first:
                places = {key: i for i, key in enumerate(first)}
                found[path] = [places[key] for key in now]
        return found

    def load(self, permutations: Permutations) -> None:
        if permutations == self.save():
            return
        for path, x in self._find_permuted().items():
            places = permutations.get(path, range(len(x)))
            if len(places) == len(x):
                x[:] = [self._first[path][i] for i in places]
