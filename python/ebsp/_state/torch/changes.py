# SPDX-License-Identifier: Apache-2.0
"""Finds what a piece of a script has changed in its objects, so that workers
which have left it out can make the same changes.

A change is a path of attributes and keys, and the new value at its end.
"""
from __future__ import annotations

import inspect
import numbers
import sys
from collections import OrderedDict, defaultdict, deque
from typing import Any, Collection, Dict, Sequence, Tuple

import torch
from torch import Tensor, nn
from torch.utils.data import Dataset

from ... import _nested
from ..._digest import digest
from ..._error import PACKAGE
from ..._objects import Path, is_array, walk
from ..._patch.pytorch import get_version

Numbers = Dict[Path, Tuple[Any, Any]]  # each value, and its description

# The objects of these packages keep no results of the script.
_PACKAGES = {"accelerate", "datasets", "lightning", "lightning_fabric",
             "logging", "peft", "pytorch_lightning", "threading", "tokenizers",
             "torch", "transformers", PACKAGE}
_MOST_ITEMS = 1000  # of a container whose items are looked at
_MOST_NUMBERS = 1 << 20  # of an array that is hashed
_SCALARS = type(None), numbers.Number, str, bytes
_IGNORED = object()


def _is_ignored(x: Any) -> bool:
    return not isinstance(x, (Tensor, nn.Module)) and (
        callable(x) or isinstance(x, Dataset)
        or type(x).__module__.partition(".")[0] in _PACKAGES)


def _find_items(x: Any) -> dict[Any, Any] | None:
    """The attributes or entries of a value, if paths lead through it."""
    if isinstance(x, (Tensor, list, *_SCALARS)):
        return None
    items = x if isinstance(x, dict) else getattr(x, "__dict__", None)
    if (isinstance(items, dict) and len(items) <= _MOST_ITEMS
            and all(isinstance(key, (str, int)) for key in items)):
        return items
    return None


def describe(x: Any, depth: int = 2) -> Any:
    """Differs after `x` was replaced, or changed in place."""
    if isinstance(x, _SCALARS):
        return repr(x)
    if isinstance(x, Tensor):
        return id(x), x.is_inference() or get_version(x)
    if is_array(x) and hasattr(x, "tobytes"):
        return id(x), x.size > _MOST_NUMBERS or digest([x.tobytes()])
    if not isinstance(x, (list, tuple, deque, set, dict)):
        return id(x)
    items = x.values() if isinstance(x, dict) else x
    return len(x), ([describe(item, depth - 1) for item in items]
                    if depth and len(x) <= _MOST_ITEMS else id(x))


def is_plain(value: Any) -> bool:
    """Whether it arrives in another worker as it is."""
    return all(type(x) in (list, tuple, dict, OrderedDict, bool, int, float,
                           str, bytes, type(None))
               or isinstance(x, Tensor)
               or type(x).__module__ == "numpy" and is_array(x)
               and not x.dtype.hasobject
               for x in _nested.walk(value))


def get_stored(x: Any, names: Sequence[str]) -> dict[str, Any]:
    """These attributes of an object or its class. No property is run."""
    return {name: inspect.getattr_static(x, name, None) for name in names}


def find_numbers(roots: dict[str, Any]) -> Numbers:
    """The nearest numbers, arrays and lists outside of models. This look is
    cheap enough for each pass, and does not wait for a GPU."""
    def enter(x: Any) -> dict[Any, Any]:
        is_model = isinstance(x, nn.Module) and not hasattr(x, "update_count")
        return {} if is_model or _is_ignored(x) else _find_items(x) or {}

    return {path: (x, describe(x, 1))
            for path, x in walk(roots, enter, _MOST_ITEMS)
            if isinstance(x, (numbers.Number, list, deque)) or is_array(x)}


def find_changed(before: Numbers, after: Numbers) -> dict[Path, Any]:
    return {path: x for path, (x, sign) in after.items()
            if path not in before or before[path][1] != sign}


class Changes:
    def __init__(self, objects: Sequence[Any],
                 left_out: Collection[str] = ()) -> None:
        """It begins to watch now. `left_out` names attributes."""
        self._objects, self._left_out = objects, left_out
        self._before = self._look()

    def collect(self) -> list[Any] | None:
        """None if some change cannot be repeated in another worker."""
        before, after = self._before, self._look()
        changed = {path: x for path, (x, sign) in after.items()
                   if x is not _IGNORED
                   and (path not in before or before[path][1] != sign)}
        if before.keys() - after.keys() or not is_plain([*changed.values()]):
            return None
        return [(path, x, _nested.convert(x, _is_on_device))
                for path, x in changed.items()]

    def _look(self) -> dict[Path, tuple[Any, Any]]:
        """Keeps the values, so that no new one gets the id of an old one."""
        def enter(x: Any) -> dict[Any, Any]:
            items = {} if _is_ignored(x) or id(x) in roots else _find_items(x)
            return {key: item for key, item in list((items or {}).items())
                    if key not in self._left_out}

        roots = set(map(id, self._objects))
        seen = set(roots)
        found: dict[Path, tuple[Any, Any]] = {}
        # A root that is a dictionary is entered through its copy.
        tops = [dict(_find_items(x) or {}) for x in self._objects]
        for path, x in walk(dict(enumerate(tops)), enter, sys.maxsize):
            if _is_ignored(x) or id(x) in seen:
                found[path] = _IGNORED, None
            elif (inner := _find_items(x)) is None:
                found[path] = x, describe(x)
            else:  # entries follow one by one, so a dictionary begins empty
                seen.add(id(x))
                found[path] = ({}, dict) if inner is x else (x, id(x))
        return found


def _is_on_device(x: Any) -> bool:
    return isinstance(x, Tensor) and x.device.type != "cpu"


def repeat(changes: list[Any], objects: Sequence[Any],
           device: torch.device) -> None:
    """Makes the changes in this worker's objects. What was on the device of
    the other worker goes to `device`."""
    def place(x: Any, were_on_device: list[bool]) -> Any:
        return x.to(device) if were_on_device[0] else x

    for (root, *keys, last), value, places in changes:
        items = _get_items(objects[root])
        for key in keys:
            items = _get_items(items[key])
        _assign(items, last, _nested.merge(value, [places], place))


def _get_items(x: Any) -> Any:
    return x if isinstance(x, dict) else vars(x)


def _assign(items: dict[Any, Any], key: Any, value: Any) -> None:
    """Containers stay the same objects, which the script may refer to."""
    old = items[key] if isinstance(items, defaultdict) else items.get(key)
    if isinstance(old, list) and isinstance(value, list):
        old[:] = value
    elif isinstance(old, dict) and isinstance(value, dict):
        old.clear()
        old.update(value)
    elif isinstance(old, Tensor) and isinstance(value, Tensor):
        items[key] = value.to(old.device)
    else:
        items[key] = value
