# SPDX-License-Identifier: Apache-2.0
"""The paths of attributes, keys and indices from the script's variables to its
objects. They are the same in scripts that have taken the same branches."""
from __future__ import annotations

import sys
from types import FunctionType, MemberDescriptorType, ModuleType
from typing import Any, Callable, Iterator

from torch.utils.data import DataLoader, Dataset, Sampler

from .. import _objects
from .._error import PACKAGE
from .._objects import Parts, Path
from .._script import is_of_script

MOST_OBJECTS = 1 << 20

_PLAIN = {type(None), bool, int, float, bytes, type}
_CONTAINERS = {dict, list, tuple}
# The lead and a replay read other samples, and need not have the same state in
# the libraries that only serve the script.
_SERVANTS = {PACKAGE, "datasets", "logging", "multiprocessing", "threading"}


def _may_matter(x: Any) -> bool:
    """A text may name a temporary file."""
    if type(x) is str:
        return x.startswith(("/", "./"))
    return type(x) not in _PLAIN and (type(x) not in _CONTAINERS or bool(x))


def _list_parts(x: Any) -> Parts:
    kind = type(x)
    if kind is ModuleType:
        return _list_parts(vars(x)) if is_of_script(x.__name__) else {}
    module = str(x.__module__ if kind is FunctionType else kind.__module__)
    if (issubclass(kind, (Dataset, DataLoader, Sampler))
            or module.partition(".")[0] in _SERVANTS
            or module.startswith("torch.utils.data")
            or kind is FunctionType and not is_of_script(module)):
        return {}
    parts = _objects.list_parts(x, n_items=sys.maxsize, n_entries=sys.maxsize)
    if issubclass(kind, (dict, list)):  # it may have attributes, too
        parts = {**_objects.get_attributes(x), **parts}
    elif is_of_script(module):
        parts.update((slot.__name__, getattr(x, slot.__name__, None))
                     for slot in _objects.list_members(kind)
                     if type(slot) is MemberDescriptorType)
    return {key: y for key, y in parts.items() if _may_matter(y)}


class Paths:
    """Serves for one moment of the script."""

    def __init__(self) -> None:
        self._roots = {
            f"{frame} {name}": x for frame, variables
            in sorted(_objects.read_frames(with_installed=True).items())
            for name, x in sorted(_list_parts(variables).items(),
                                  key=lambda item: str(item[0]))}
        self._parts: dict[int, Parts] = {}  # by id

    def walk(self, is_skipped: Callable[[Any], bool]
             ) -> Iterator[tuple[Path, Any]]:
        """Yields the nearest objects first, and at most MOST_OBJECTS."""
        return _objects.walk(self._roots, lambda x: {} if is_skipped(x)
                             else _list_parts(x), MOST_OBJECTS)

    def follow(self, path: Path) -> Any:
        """None if the path leads nowhere."""
        x = self._roots.get(path[0])
        for key in path[1:]:
            if id(x) not in self._parts:
                self._parts[id(x)] = _list_parts(x)
            x = self._parts[id(x)].get(key)
        return x


def name_variable(path: Path) -> str:
    return str(path[0]).rpartition(" ")[2]
