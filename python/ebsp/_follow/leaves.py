# SPDX-License-Identifier: Apache-2.0
"""The tensors and plain values in a mini-batch or an output, under names that
are the same in all workers."""
from __future__ import annotations

import dataclasses
from collections.abc import MutableMapping
from types import ModuleType, SimpleNamespace
from typing import Any, Callable

import torch
from torch import Tensor

from .. import _nested
from .._objects import get_attributes, is_array
from .._script import is_of_script

_SCALARS = {bool, int, float, str, bytes, type(None)}
_EMPTY = {*_SCALARS, slice, torch.device, torch.dtype, torch.Size}
_MOST_DEPTH = 6  # objects may refer to each other

Visit = Callable[[str, Any], Any]


def _is_plain(x: Any) -> bool:
    if type(x) in (list, tuple):
        return all(type(item) in _SCALARS for item in x)
    return type(x) in _SCALARS or type(x).__module__ == "numpy" and is_array(x)


def _list_parts(x: Any) -> tuple[dict[Any, Any], bool]:
    """Also returns whether they are all data. The object of a library, such
    as a cache of keys and values, has numbers for its own use."""
    if isinstance(x, (list, tuple)):
        return dict(enumerate(x)), True
    if isinstance(x, MutableMapping):
        return dict(x.items()), True
    if dataclasses.is_dataclass(type(x)):
        return {field.name: getattr(x, field.name, None)
                for field in dataclasses.fields(x)}, True
    if callable(x) or isinstance(x, ModuleType):
        return {}, False
    return dict(get_attributes(x)), (isinstance(x, SimpleNamespace)
                                     or is_of_script(type(x).__module__))


def _set_parts(x: Any, parts: dict[Any, Any]) -> Any:
    if isinstance(x, tuple):
        return _nested.rebuild(x, (parts.get(*pair) for pair in enumerate(x)))
    for key, part in parts.items():
        if isinstance(x, (list, MutableMapping)):
            x[key] = part
        else:
            object.__setattr__(x, key, part)  # a data class may be frozen
    return x


def visit(x: Any, name: str, function: Visit, depth: int = _MOST_DEPTH,
          is_data: bool = True) -> Any:
    """The function gets each leaf after its name, which begins with `name`.
    What it returns takes the place of the leaf. Returns `x`, or a new tuple.
    """
    if isinstance(x, Tensor):
        return function(name, x)
    if _is_plain(x):
        return function(name, x) if is_data else x
    parts, has_data = _list_parts(x) if depth else ({}, False)
    changed = {key: new for key, part in parts.items() if part is not (
        new := visit(part, f"{name}/{key}", function, depth - 1,
                     is_data and has_data))}
    return _set_parts(x, changed) if changed else x


def list_tensors(value: Any, depth: int = _MOST_DEPTH) -> list[Tensor]:
    """It runs for each operation on a marked tensor, and so makes no names."""
    kind = type(value)
    found: list[Tensor] = []
    if kind in _EMPTY:
        return []
    if kind is tuple or kind is list:
        parts = value
    elif isinstance(value, Tensor):
        return [value]
    else:
        parts = (value if kind is dict else _list_parts(value)[0]).values()
    for x in parts:
        if type(x) in _EMPTY:
            continue
        if isinstance(x, Tensor):
            found.append(x)
        elif depth > 1:
            found += list_tensors(x, depth - 1)
    return found
