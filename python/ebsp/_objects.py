# SPDX-License-Identifier: Apache-2.0
"""Walks over the script's objects.

An object may compute its attributes, even its class, so only `type` is asked.
"""
from __future__ import annotations

import contextlib
import functools
import itertools
import pickle
import random
import sys
import traceback
from argparse import Namespace
from collections import deque
from inspect import CO_OPTIMIZED
from types import FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any, Callable, Dict, Iterator, Tuple

from ._digest import digest
from ._patch import python
from ._script import get_module, is_installed, is_of_script
from ._sketches import spread

Path = Tuple[Any, ...]  # the keys that lead to a value
Parts = Dict[Any, Any]

_PLAIN = str, bytes, int, bool
_VALUES = 32  # of an array


def walk(roots: Parts, enter: Callable[[Any], Parts],
         most: int = 1 << 14) -> Iterator[tuple[Path, Any]]:
    """Yields at most so many values, the nearest ones first. `enter` gives the
    parts of a value, and is called once for each."""
    queue: deque[tuple[Path, Any]] = deque(((k,), x) for k, x in roots.items())
    seen = {id(sys.modules): sys.modules}
    while queue and (most := most - 1) >= 0:
        path, x = queue.popleft()
        yield path, x
        if type(x) not in _PLAIN and id(x) not in seen and len(queue) < most:
            seen[id(x)] = x
            with contextlib.suppress(Exception):  # it may be half built
                queue += [((*path, key), y) for key, y in enter(x).items()]


def list_parts(x: Any, *methods: str, n_items: int = 64,
               n_entries: int = 1024) -> Parts:
    """Some items of a list or entries of a dictionary, the variables of a
    function, or the attributes of an object and these of its methods."""
    kind = type(x)
    if issubclass(kind, dict):
        entries = list(itertools.islice(dict.items(x), n_entries))
        return {key if type(key) is str else i: y
                for i, (key, y) in enumerate(entries)
                if not (type(key) is str and key.startswith("__"))}
    base: Any
    for base in list, tuple, deque:
        if issubclass(kind, base):
            return {i: base.__getitem__(x, i)
                    for i in spread(base.__len__(x), n_items)}
    if kind is FunctionType:
        return _list_variables(x)
    if kind is MethodType:
        return {0: x.__func__, 1: x.__self__}
    if kind is functools.partial:
        return dict(enumerate([x.func, *x.args]), **x.keywords)
    if issubclass(kind, (type, ModuleType)) or is_array(x):
        return {}
    return {**get_attributes(x), **{name: getattr(kind, name) for name in
            methods if type(getattr(kind, name, None)) is FunctionType}}


def get_attributes(x: Any) -> Parts:
    return getattr(x, "__dict__", {}) if type(x).__dictoffset__ else {}


def _list_variables(function: FunctionType) -> Parts:
    """The values that it names among its globals, or in the functions around
    it."""
    code, space = function.__code__, function.__globals__
    found = {name: space[name] for name in code.co_names if name in space}
    for name, cell in zip(code.co_freevars, function.__closure__ or ()):
        with contextlib.suppress(ValueError):  # it may be empty
            found[name] = cell.cell_contents
    return found


def list_members(kind: type) -> list[Any]:
    """The methods and constants that the script has given a class."""
    return [x for base in kind.__mro__ if is_of_script(base.__module__)
            for x in vars(base).values()]


def read_frames(with_installed: bool = False) -> Parts:
    """The variables of the script's functions that have led to this call, and
    of their modules, under the name of each. An installed tool has functions
    like these."""
    found = {"__main__": vars(sys.modules["__main__"])}
    for frame, _ in traceback.walk_stack(sys._getframe()):
        module, code = get_module(frame), frame.f_code
        if is_of_script(module):
            found[module] = frame.f_globals
        elif not (with_installed and is_installed(frame)):
            continue
        if code.co_flags & CO_OPTIMIZED:
            name = f"{code.co_name}()"
            while name in found:  # an outer function of the same name
                name += "'"
            found[name] = python.read_variables(frame)
    return found


def is_own(x: Any) -> bool:
    """Whether only the script decides what is in this object."""
    return is_of_script(type(x).__module__) or issubclass(
        type(x), (dict, list, tuple, deque, Namespace, SimpleNamespace))


def is_array(x: Any) -> bool:
    return hasattr(type(x), "dtype") and hasattr(type(x), "shape")


def has_state(x: Any) -> bool:
    return all(hasattr(type(x), name)
               for name in ("state_dict", "load_state_dict"))


def is_generator(x: Any) -> bool:
    kind = type(x)
    return kind is random.Random or (
        kind.__name__ in ("Generator", "RandomState")
        and kind.__module__.startswith(("numpy.", "torch")))


def pick_values(array: Any) -> list[Any]:
    """They lie near its diagonal, so that no array has to be made flat."""
    with contextlib.suppress(Exception):  # such as a sparse tensor
        if hasattr(type(array), "tolist"):
            return list(array[tuple(
                (spread(n, _VALUES) * _VALUES)[:_VALUES] for n in array.shape
            )].reshape(-1).tolist())
    return []


def mark(x: Any) -> object:
    """Stands for a value without its parts, also in another process."""
    if type(x) in _PLAIN:
        return x
    if issubclass(type(x), (int, float)):  # NaN does not equal itself
        return repr(x.real)
    if is_generator(x):
        return digest([x.get_state().tolist() if hasattr(x, "device")
                       else pickle.dumps(x)])
    if is_array(x):
        return digest((values := pick_values(x)) and [x.shape, values])
    is_sized = issubclass(type(x), (dict, list, tuple, deque, set))
    return len(x) if is_sized else type(x).__name__


def glance(data: object) -> int:
    """Tells quickly whether a data set has changed, without loading a sample.
    The result means something only within one process."""
    return hash(tuple(
        id(x) if get_attributes(x) and not is_array(x) or is_generator(x)
        else mark(x) for _, x in walk({0: data}, lambda x: list_parts(
            x, "__getitem__", "__iter__", n_items=8, n_entries=64), 128)))
