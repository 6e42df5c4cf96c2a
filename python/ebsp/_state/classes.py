# SPDX-License-Identifier: Apache-2.0
"""The classes of which a state may have objects.

A state comes from a file or a peer. So it can only name a class that the
process has already, and an object gets its attributes without any call.
"""
from __future__ import annotations

import abc
import contextlib
import enum
import functools
import sys
from argparse import Namespace
from types import MemberDescriptorType, SimpleNamespace
from typing import Any, Generic, Iterable, Iterator

from .._error import Error
from .._objects import get_attributes
from .._script import LIBRARIES, is_of_script

# The classes written in C from which one may derive.
_BASES: tuple[Any, ...] = SimpleNamespace, dict, list, tuple, object
_NEUTRAL = {*_BASES, *Namespace.__mro__, abc.ABC, Generic}


def get_name(kind: type) -> list[str]:
    return [kind.__module__, kind.__qualname__]


def find(module: str, name: str) -> Any:
    """Also finds a class that a function has defined, and imports nothing."""
    named = get_attributes(sys.modules.get(module)).get(name)
    if isinstance(named, type):
        return named
    kinds: list[type] = [object]
    while kinds:
        kind = kinds.pop()
        if kind.__qualname__ == name and kind.__module__ == module:
            return kind
        heirs: list[type] = type.__subclasses__(kind)
        kinds += [x for x in heirs if x.__base__ is kind]
    raise Error(f"the state of the run has an object of {module}.{name}: "
                "import or define that class before ebsp.join")


def find_base(kind: type) -> Any:
    return next(base for base in _BASES if issubclass(kind, base))


def _get_package(kind: type) -> str:
    return kind.__module__.partition(".")[0]


def _belongs_to(kind: type, owners: Iterable[type]) -> bool:
    """Whether it is of an owner's package, or that owner's module has imported
    it. What Python and PyTorch define has more state than its attributes."""
    package = _get_package(kind)
    return package not in (*LIBRARIES, *sys.stdlib_module_names) and any(
        _get_package(base) == package or kind is get_attributes(
            sys.modules.get(base.__module__)).get(kind.__name__)
        for owner in owners for base in owner.__mro__)


@functools.lru_cache(maxsize=256)
def is_plain(kind: type, owners: tuple[type, ...]) -> bool:
    """Whether its objects are only their items and attributes, and may be in
    the state of an object of one of these classes."""
    if (kind in (dict, list, tuple, object) or hasattr(kind, "__del__")
            or issubclass(kind, enum.Enum)):
        return False
    if not (issubclass(kind, tuple) and hasattr(kind, "_fields") or all(
            base in _NEUTRAL or is_of_script(base.__module__)
            or _belongs_to(base, owners) for base in kind.__mro__)):
        return False
    try:
        find_base(kind).__new__(kind)
    except TypeError:  # a part of it is written in C
        return False
    return True


def _list_slots(kind: type) -> Iterator[tuple[str, Any]]:
    return ((name, slot) for base in kind.__mro__ if "__slots__" in vars(base)
            for name, slot in vars(base).items()
            if isinstance(slot, MemberDescriptorType))


def read_attributes(x: Any) -> dict[str, Any]:
    found = dict(get_attributes(x))
    for name, slot in _list_slots(type(x)):
        with contextlib.suppress(AttributeError):  # it may be empty
            found[name] = slot.__get__(x)
    return found


def write_attributes(x: Any, attributes: dict[str, Any]) -> None:
    """Libraries trust special names: NumPy reads memory at the address that
    `__array_interface__` has. So an object gets none of these."""
    slots = dict(_list_slots(type(x)))
    for name, value in attributes.items():
        if name in slots:
            slots[name].__set__(x, value)
        elif not str(name).startswith("__"):
            vars(x)[name] = value
