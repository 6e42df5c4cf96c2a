# SPDX-License-Identifier: Apache-2.0
"""Tells quickly whether a data set has changed, without loading a sample."""
from __future__ import annotations

import contextlib
import itertools
from collections import deque
from types import ModuleType
from typing import Any, Iterable

from ._script import list_variables
from ._sketch import spread

_READERS = "__getitem__", "__iter__"
_MOST_OBJECTS = 128
_MOST_ATTRIBUTES = 64
_ITEMS = 8  # of a list
_VALUES = 32  # of an array


def glance(data: object) -> int:
    """A hash of a few of the values that the object refers to, from the
    nearest ones on. It means something only within one process."""
    marks: list[object] = []
    waiting = deque([data])
    for _ in range(_MOST_OBJECTS):
        if not waiting:
            break
        with contextlib.suppress(Exception):  # such as a sparse tensor
            mark, parts = _look_at(waiting.popleft())
            marks.append(mark)
            waiting.extend(parts)
    return hash(tuple(marks))


def _look_at(x: Any) -> tuple[object, Iterable[object]]:
    """Returns what stands for the object itself, and some of its parts."""
    kind = type(x)
    if kind in (str, bytes, int):
        return x, ()
    if kind is float:  # NaN has no steady hash
        return x.hex(), ()
    if issubclass(kind, dict):
        return dict.__len__(x), itertools.islice(dict.values(x),
                                                 _MOST_ATTRIBUTES)
    if issubclass(kind, (list, tuple)):
        base: Any = list if issubclass(kind, list) else tuple
        n = base.__len__(x)
        return n, [base.__getitem__(x, i) for i in spread(n, _ITEMS)]
    if hasattr(kind, "tolist") and hasattr(kind, "reshape"):
        return _pick_values(x), ()
    if issubclass(kind, (type, ModuleType)) or not kind.__dictoffset__:
        return id(x), ()
    readers = x, *(getattr(kind, name, None) for name in _READERS)
    return id(x), [vars(x), *itertools.chain(*map(list_variables, readers))]


def _pick_values(array: Any) -> str:
    """They lie near its diagonal, so that no array has to be made flat."""
    places = tuple([*itertools.islice(itertools.cycle(spread(n, _VALUES)),
                                      _VALUES)] for n in array.shape)
    return f"{array.shape} {array[places].tolist()}"
