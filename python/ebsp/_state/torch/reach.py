# SPDX-License-Identifier: Apache-2.0
"""Finds the objects that a pass may change.

They are in the attributes of the model and the trainer, or the script's own
code reaches them: in its modules, classes, closures and objects. The changes
of the script's other threads must stay. So beside such a thread a function
reaches only the globals that it names, and so does that thread.
"""
from __future__ import annotations

import contextlib
import functools
import sys
import threading
import traceback
from collections import OrderedDict
from types import (CellType, CodeType, FrameType, FunctionType, MethodType,
                   ModuleType)
from typing import Any, Callable, Dict, Iterable, Iterator

from torch import Tensor
from torch.nn import Module, Parameter
from torch.utils.data import Dataset

from ... import _objects
from ..._patch import python
from ..._script import get_module, is_of_script
from .anatomy import is_subclass

Objects = Dict[int, Any]  # by their ids

MOST_ITEMS = 1 << 14  # a larger container holds data, and is no log
_MOST_OBJECTS = 1 << 18  # that are looked at
_MOST_FOR_ROOT = 64  # further ones, so that any number of layers is covered
_UNSET = object()


class _Global:
    """A variable of a module, which acts like a cell."""

    def __init__(self, space: dict[str, Any], name: str) -> None:
        self._space, self._name = space, name

    @property
    def cell_contents(self) -> Any:
        return self._space.get(self._name, _UNSET)

    @cell_contents.setter
    def cell_contents(self, value: Any) -> None:
        if value is _UNSET:
            self._space.pop(self._name, None)
        else:
            self._space[self._name] = value


CELLS = CellType, _Global


def is_restored(kind: type) -> bool:
    """A library may repack its own kind of parameter in a pass, and note that
    where it cannot be taken back."""
    return issubclass(kind, Tensor) and (
        kind is Parameter or Parameter not in kind.__mro__
        or is_of_script(kind.__module__))


def is_empty(x: Any) -> bool:
    """Each module has a dozen such containers, for its hooks and members."""
    return type(x) in (dict, OrderedDict, set, list) and not x


def _list_items(x: Any) -> dict[Any, Any]:
    is_container = issubclass(type(x), (dict, list, tuple))
    return (_objects.list_parts(x, n_entries=MOST_ITEMS)
            if is_container and len(x) <= MOST_ITEMS else {})


def _list_holders(x: Any) -> Iterable[Any]:
    """The dictionaries and cells in which the script's code can assign."""
    kind = type(x)
    if kind is ModuleType:
        return [vars(x)] if is_of_script(x.__name__) else []
    if kind is FunctionType:
        is_own = is_of_script(str(x.__globals__.get("__name__")))
        return [x.__globals__, *(x.__closure__ or ())] if is_own else []
    if kind in CELLS:
        with contextlib.suppress(ValueError):  # it may be empty
            return [x.cell_contents]
    if issubclass(kind, type):
        return _objects.list_members(x)
    if is_restored(kind) and is_subclass(x):
        return [vars(x)]
    if issubclass(kind, Module) or (_objects.is_own(x)
                                    and not issubclass(kind, Dataset)):
        return [kind, vars(x)] if kind.__dictoffset__ else [kind]
    return []


def _list_names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if type(inner) is CodeType:
            yield from _list_names(inner)


class _ByName:
    """Gives all walks the same object for a global."""

    def __init__(self) -> None:
        self._globals: dict[tuple[int, str], _Global] = {}

    def list_globals(self, code: CodeType,
                     space: dict[str, Any]) -> list[_Global]:
        """The code may also name them as attributes of the script's modules.
        """
        names = set(_list_names(code))
        spaces = [space, *(vars(x) for x in map(space.get, names)
                           if type(x) is ModuleType
                           and is_of_script(x.__name__))]
        return [self._globals.setdefault((id(x), name), _Global(x, name))
                for x in spaces for name in names]

    def list_holders(self, x: Any) -> Iterable[Any]:
        kind = type(x)
        if kind is FunctionType and _list_holders(x):
            return [*self.list_globals(x.__code__, x.__globals__),
                    *(x.__closure__ or ())]
        if kind in (FunctionType, staticmethod, classmethod):
            return [getattr(x, "__wrapped__", None)]
        if kind in (MethodType, functools.partial):
            return _objects.list_parts(x).values()
        return [] if kind is ModuleType else _list_holders(x)


def _find(roots: Iterable[Any],
          list_holders: Callable[[Any], Iterable[Any]]) -> Objects:
    def enter(x: Any) -> dict[Any, Any]:
        if x is None or is_empty(x):
            return {}
        return _list_items(x) or dict(enumerate(list_holders(x)))

    parts = dict(enumerate(roots))
    return {id(x): x for _, x in _objects.walk(
        parts, enter, _MOST_OBJECTS + _MOST_FOR_ROOT * len(parts))}


def find_near(owners: Iterable[object], held: Iterable[object]) -> Objects:
    """The attributes of the owners, and the items of the containers."""
    return _find([*map(vars, owners), *held], lambda _: ())


def find_far(owners: Iterable[object],
             modules: Iterable[object]) -> tuple[Objects, Objects]:
    """What only this thread reaches, and what another one reaches, too."""
    if not (frames := _list_other_frames()):
        return _find([*owners, *modules], _list_holders), {}
    names = _ByName()
    own = _find(owners, names.list_holders)
    theirs = _find(
        (x for frame in frames for x in (
            *python.read_variables(frame).values(),
            *names.list_globals(frame.f_code, frame.f_globals))),
        lambda x: () if issubclass(type(x), Module) else names.list_holders(x))
    shared = {key: own.pop(key) for key in own.keys() & theirs.keys()}
    return own, shared


def _list_other_frames() -> list[FrameType]:
    """Those in which other threads run functions of the script."""
    return [frame for thread, top in sys._current_frames().items()
            if thread != threading.get_ident()
            for frame, _ in traceback.walk_stack(top)
            if is_of_script(get_module(frame))]
