# SPDX-License-Identifier: Apache-2.0
"""Walks over values that are nested in mappings, lists and tuples."""
from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Callable, Iterable, Iterator, Sequence

Test = Callable[[Any], bool]


def is_container(x: Any) -> bool:
    return isinstance(x, (list, tuple, Mapping))


def _is_nothing(x: Any) -> bool:
    return False


def walk(x: Any, is_leaf: Test = _is_nothing) -> Iterator[Any]:
    """Yields `x` and all that is in it, each container before its items. It
    does not enter those that `is_leaf` accepts."""
    yield x
    if is_container(x) and not is_leaf(x):
        for item in x.values() if isinstance(x, Mapping) else x:
            yield from walk(item, is_leaf)


def find(x: Any, is_wanted: Test) -> Iterator[Any]:
    """Yields the outermost values in `x` that are wanted."""
    return filter(is_wanted, walk(x, is_wanted))


def rebuild(sequence: Any, items: Iterable[Any]) -> Any:
    kind = type(sequence)
    return kind(*items) if hasattr(sequence, "_fields") else kind(items)


def convert(x: Any, function: Callable[[Any], Any],
            is_leaf: Test = _is_nothing, keeps_mappings: bool = False) -> Any:
    """A value like `x`, with what `function` makes of each leaf. Mappings
    become dictionaries, or with `keeps_mappings` keep their class.

    The function gets the items of a mapping in the order of their keys' text,
    which is the same in workers that have filled it in different orders."""
    if is_leaf(x) or not is_container(x):
        return function(x)
    if not isinstance(x, Mapping):
        return rebuild(x, (convert(item, function, is_leaf, keeps_mappings)
                           for item in x))
    items = dict.fromkeys(x)
    for key in sorted(x, key=str):
        items[key] = convert(x[key], function, is_leaf, keeps_mappings)
    kind: Any = type(x)
    return kind(items) if keeps_mappings else items


def merge(own: Any, values: Sequence[Any],
          function: Callable[[Any, list[Any]], Any]) -> Any:
    """A value like `own`. For each leaf `function` gets that of `own`, and
    those of `values`. A mapping has the keys of all, and 0 where one lacks
    them."""
    if isinstance(own, Mapping):
        keys = dict.fromkeys(key for value in values for key in value)
        return {key: merge(own.get(key), [x.get(key, 0) for x in values],
                           function) for key in keys}
    if is_container(own):
        return rebuild(own, (merge(x, column, function)
                             for x, *column in zip(own, *values)))
    return function(own, list(values))
