# SPDX-License-Identifier: Apache-2.0
"""Where the samples are in a collated mini-batch.

If the same samples are collated once and twice, padding stays as it is, and
just the axes of the samples double. That needs no knowledge of the collator.
"""
from __future__ import annotations

import copy
import enum
from numbers import Number
from types import ModuleType
from typing import Any, Callable, Iterator, NamedTuple

import torch
from torch import Tensor

from ..._nested import rebuild
from ..._objects import Path, is_array
from ..collation import Misfit
from ..feeds import is_rows

_LISTS = list, tuple


def get_shape(x: Any) -> tuple[int, ...]:
    if isinstance(x, _LISTS):
        return (len(x),)
    return tuple(x.shape) if is_array(x) else ()


def list_items(x: Any) -> dict[Any, Any]:
    """Those of a container, or the attributes of an object that holds data."""
    if isinstance(x, _LISTS):
        return dict(enumerate(x))
    if isinstance(x, dict):
        return dict(x)
    # The graphs of PyTorch Geometric hold data, although they can be called.
    is_code = callable(x) and not hasattr(type(x), "__getitem__")
    if is_array(x) or is_code or isinstance(x, (enum.Enum, ModuleType)):
        return {}
    slots = getattr(type(x), "__slots__", ())
    return {**{name: getattr(x, name) for name in slots if hasattr(x, name)
               and not name.startswith("__")}, **getattr(x, "__dict__", {})}


def map_items(x: Any, function: Callable[[Any, Any], Any]) -> Any:
    """A copy with what the function makes of each key and item."""
    items = {key: function(key, item) for key, item in list_items(x).items()}
    if isinstance(x, _LISTS):
        return rebuild(x, items.values())
    new = copy.copy(x) if items else x
    for key, item in items.items():
        if isinstance(x, dict):
            new[key] = item
        else:  # a dataclass may be frozen
            object.__setattr__(new, key, item)
    return new


def walk(x: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    yield path, x
    for key, item in list_items(x).items():
        yield from walk(item, (*path, key))


def as_numbers(x: Any) -> Tensor | None:
    """A number, an array or a list of numbers as a real tensor."""
    if not (is_array(x) or isinstance(x, Number) or is_rows(x)):
        return None
    try:
        found = torch.as_tensor(x if isinstance(x, Tensor) else copy.copy(x))
    except (TypeError, ValueError, RuntimeError):  # such as texts
        return None
    return (found.abs() if found.is_complex() else found).cpu()


def is_same(a: Any, b: Any) -> bool:
    """To rounding. An object that shows no data is compared by its class."""
    if a is b:
        return True
    if type(a) is not type(b) or get_shape(a) != get_shape(b):
        return False
    x, y = as_numbers(a), as_numbers(b)
    if x is not None and y is not None:
        return x.dtype == y.dtype and (
            torch.allclose(x, y, equal_nan=True) if x.is_floating_point()
            else torch.equal(x, y))
    if isinstance(a, (str, bytes)):
        return bool(a == b)
    own, other = list_items(a), list_items(b)
    return own.keys() == other.keys() and all(
        is_same(own[key], other[key]) for key in own)


def select(x: Any, axis: int, spans: list[range]) -> Any:
    """Copies parts of an array or a list."""
    if isinstance(x, Tensor):
        part = torch.cat([x.narrow(axis, span.start, len(span))
                          for span in spans], axis)
        is_pinned = torch.cuda.is_initialized() and x.is_pinned()
        return part.pin_memory() if is_pinned else part
    numbers = [i for span in spans for i in span]
    if isinstance(x, _LISTS):
        return rebuild(x, [x[i] for i in numbers])
    return x.take(numbers, axis)


def _names_rows(once: Any, twice: Any, size: int, is_random: bool) -> bool:
    """Whether the values count the rows, as offsets or a permutation do. They
    would point beyond a slice."""
    a, b = as_numbers(once), as_numbers(twice)
    if a is None or b is None or not a.numel():
        return False
    a, b = a.double(), b.double()
    if is_random:
        return bool(a.max() < size <= b.max() < 2 * size and a.ndim == 1)
    new = b[~torch.isin(b, a)]
    return len(new) > 0 and torch.equal(new, new.round())


class _Rule(NamedTuple):
    axis: int = 0
    n_rows: int = 1  # for each sample; with 0 the value is common to all


class Layout:
    """A value that it has not seen must have the samples on its first axis."""

    def __init__(self) -> None:
        # By the path, and by whether the value is a list.
        self._rules: dict[tuple[Path, bool], _Rule] = {}
        self._counts: set[Path] = set()  # these give the number of samples
        # With several rows for a sample: all first rows come first.
        self.has_blocks = False

    @property
    def most_rows(self) -> int:
        return max((x.n_rows for x in self._rules.values()), default=0)

    def learn(self, once: Any, twice: Any, other: Any, size: int,
              path: Path = ()) -> None:
        """`once` has `size` samples, and `twice` has each of them twice.
        `other` is like `once`, with other random numbers."""
        shape, doubled = get_shape(once), get_shape(twice)
        key = path, isinstance(once, _LISTS)
        if shape != doubled:
            axes = [i for i, n in enumerate(shape) if n % size == 0
                    and doubled == (*shape[:i], 2 * n, *shape[i + 1:])]
            if not axes or _names_rows(once, twice, size,
                                       not is_same(once, other)):
                raise Misfit
            self._rules[key] = _Rule(axes[0], shape[axes[0]] // size)
        elif type(once) is int and (once, twice) == (size, 2 * size):
            self._counts.add(path)
        elif is_array(once) or is_rows(once) or isinstance(once, Number):
            a, b = as_numbers(once), as_numbers(twice)
            if a is not None and a.any() and is_same(2 * a, b):
                raise Misfit  # a total, such as that of the tokens
            if shape:
                self._rules[key] = _Rule(n_rows=0)
        elif once is twice and list_items(once):  # such as a vocabulary
            self._rules[key] = _Rule(n_rows=0)
        else:
            doubles, others = list_items(twice), list_items(other)
            for name, item in list_items(once).items():
                self.learn(item, doubles.get(name), others.get(name), size,
                           (*path, name))

    def slice(self, x: Any, size: int, rows: range, path: Path = ()) -> Any:
        """See Collation.slice."""
        if path in self._counts:
            return len(rows)
        rule = self._rules.get((path, isinstance(x, _LISTS)))
        if x is None or rule is None and not is_rows(x):
            return map_items(x, lambda key, item: self.slice(
                item, size, rows, (*path, key)))
        axis, n = rule or _Rule()
        if n == 0:
            return x
        if get_shape(x)[axis:axis + 1] != (n * size,):
            raise Misfit
        if self.has_blocks:
            return select(x, axis, [range(i + rows.start, i + rows.stop)
                                    for i in range(0, n * size, size)])
        return select(x, axis, [range(n * rows.start, n * rows.stop)])
