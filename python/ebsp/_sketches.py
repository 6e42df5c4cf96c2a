# SPDX-License-Identifier: Apache-2.0
"""Sums up samples in a few numbers, by which a run compares its workers.

A hash would not do: floats differ in their last bits from processor to
processor, and pixels from decoder to decoder."""
from __future__ import annotations

import math
from numbers import Integral, Real
from typing import Any, Iterable, Mapping, Sequence, Tuple

from . import _locations, _nested
from ._abi import SKETCH_SIZE
from ._digest import digest

Pair = Tuple[float, float]

UNKNOWN: Pair = 0, 0
_FIELDS = SKETCH_SIZE // 2
_TOLERANCE = 0.01  # as in ebsp/client.h
_MOST_VALUES = 256  # of one array
# The weight of value i is cos(i * i * x), which no order of data follows.
_FREQUENCIES = math.sqrt(2), math.sqrt(3)


def spread(n: int, most: int) -> list[int]:
    """At most so many of the numbers below n. Their distances vary, because
    labels may repeat with a period."""
    if n <= most:
        return list(range(n))
    return [k * n // most + k * k % 7 % (n // most) for k in range(most)]


class Field:
    """One part of all samples, such as their labels. It holds only numbers of
    Python, so it can travel between processes."""

    def __init__(self, value: Any = None) -> None:
        self.exact: list[object] = []
        self.floats: list[float] = []
        for x in _nested.walk(value):
            self._add(x)

    def _add(self, x: Any) -> None:
        if isinstance(x, (str, bytes)):
            self.exact.append(digest([_locations.strip(x)]))
        elif isinstance(x, Integral):
            self.exact.append(int(x))
        elif isinstance(x, Real):
            self.floats.append(float(x))
        elif hasattr(x, "dtype") and hasattr(x, "reshape"):
            self._add_array(x)

    def _add_array(self, array: Any) -> None:
        """It is one of NumPy or of PyTorch."""
        try:
            flat = array.reshape(-1)
            values = flat[spread(len(flat), _MOST_VALUES)].tolist()
        except Exception:  # sparse, nested or on the meta device
            return
        are_pixels = str(array.dtype).endswith("uint8") and array.ndim > 1
        if are_pixels or values and isinstance(values[0], float):
            self.floats += values
        else:
            self.exact += Field(values).exact

    def sum_up(self) -> Pair:
        floats = [x if math.isfinite(x) else 0 for x in self.floats]
        if not (floats or self.exact):
            return UNKNOWN
        norm = math.hypot(*floats) or 1
        first, second = (
            1 + digest([k, self.exact]) % 10 ** 6 + math.log(norm)
            + sum(math.cos(i * i * k) * x for i, x in enumerate(floats)) / norm
            for k in _FREQUENCIES)
        return first, second


def split(sample: Any) -> list[Field]:
    """The fields of a sample are the items of its tuple or dictionary."""
    if isinstance(sample, Mapping):
        return [Field(sample[key]) for key in sorted(sample, key=str)]
    is_tuple = isinstance(sample, (list, tuple)) and len(sample) <= _FIELDS
    return list(map(Field, sample)) if is_tuple else [Field(sample)]


def sum_up(samples: Iterable[Sequence[Field]]) -> list[Pair]:
    """Two numbers for each field. Fields beyond the room share them."""
    totals = [Field() for _ in range(_FIELDS)]
    for fields in samples:
        for i, field in enumerate(fields):
            totals[i % _FIELDS].exact += field.exact
            totals[i % _FIELDS].floats += field.floats
    return [total.sum_up() for total in totals]


def are_alike(a: Sequence[float], b: Sequence[float]) -> bool:
    """Compares two sketches where both know a field."""
    return all(abs(x - y) <= _TOLERANCE for x, y in zip(a, b) if x and y)


def flatten(pairs: Iterable[Pair]) -> tuple[float, ...]:
    """The value for `sketch` of struct ebsp_start."""
    return tuple(x for pair in pairs for x in pair)
