# SPDX-License-Identifier: Apache-2.0
"""Takes back what a further pass has changed in the script's objects.

A pass may append its loss to a list, count its samples, or update a meter.
Such values are in the attributes of the model and the trainer, or the script's
own code reaches them: in its modules, classes, closures and objects. What is
in a file, or in an object of another library, cannot be taken back.
"""
from __future__ import annotations

import contextlib
import functools
import io
import sys
import sysconfig
import threading
import traceback
from collections import deque
from types import CellType, FunctionType, ModuleType
from typing import Any, Callable, Iterable, Iterator, Sequence

import torch
from torch import Tensor
from torch.nn import Module
from torch.utils.data import Dataset

from ..._script import LIBRARIES

# Larger ones hold data or weights, and are no counter or log.
_MOST_ITEMS, _MOST_NUMBERS = 1 << 14, 1 << 20
_MOST_OBJECTS = 1 << 18  # that are looked at
_MOST_COPIED = 1 << 24  # numbers of all tensors


@functools.lru_cache(maxsize=None)
def is_of_script(module: str) -> bool:
    """Whether the module belongs neither to Python nor to a library."""
    if module == "__main__":
        return True
    path = str(getattr(sys.modules.get(module), "__dict__", {}).get("__file__")
               or "")
    return (bool(path) and module.partition(".")[0] not in LIBRARIES
            and "-packages/" not in path
            and not path.startswith(sysconfig.get_path("stdlib")))


def has_own_code(layer: Module) -> bool:
    """Whether the script has written its class, and `leaving_none` can take
    back what that does in training, such as an update of a codebook."""
    return is_of_script(type(layer).__module__) and all(
        x.numel() <= _MOST_NUMBERS for x in layer.buffers(recurse=False))


def _has_other_thread() -> bool:
    """Whether one runs code of the script. Its changes must stay."""
    return any(is_of_script(str(frame.f_globals.get("__name__")))
               for thread, top in sys._current_frames().items()
               if thread != threading.get_ident()
               for frame, _ in traceback.walk_stack(top))


def _list_in_script(x: Any) -> Iterable[Any]:
    """What the code of the script reaches through this object."""
    kind = type(x)  # an object may compute its attributes, even its class
    if kind is ModuleType:
        return [vars(x)] if is_of_script(x.__name__) else []
    if kind is FunctionType:
        is_own = is_of_script(str(x.__globals__.get("__name__")))
        return [x.__globals__, *(x.__closure__ or ())] if is_own else []
    if kind is CellType:
        with contextlib.suppress(ValueError):  # it may be empty
            return [x.cell_contents]
    if issubclass(kind, type):
        return [value for base in x.__mro__ if is_of_script(base.__module__)
                for value in vars(base).values()]
    if is_of_script(kind.__module__) and not issubclass(kind, Dataset):
        return [kind, vars(x)] if kind.__dictoffset__ else [kind]
    return []


def _remember(x: Any) -> Callable[[], None] | None:
    """Returns what restores the object in place, if a pass may change it."""
    kind = type(x)
    if kind is Tensor:
        is_plain = x.layout is torch.strided and not (
            x.is_meta or x.is_inference() or x.is_quantized)
        if is_plain:
            return functools.partial(_restore_tensor, x, x.detach().clone())
    elif kind is CellType:
        with contextlib.suppress(ValueError):
            return functools.partial(_restore_cell, x, x.cell_contents)
    elif issubclass(kind, dict) and len(x) <= _MOST_ITEMS:
        return functools.partial(_restore_dict, x, dict(dict.items(x)))
    elif kind in (list, deque, set) and len(x) <= _MOST_ITEMS:
        return functools.partial(_restore_items, x, list(x))
    return None


def _restore_tensor(x: Tensor, saved: Tensor) -> None:
    if x.shape != saved.shape or x.dtype != saved.dtype:
        x.data = saved
    elif x.is_contiguous() and not torch.equal(x, saved):
        x.data.copy_(saved)


def _restore_cell(cell: Any, saved: Any) -> None:
    cell.cell_contents = saved


def _restore_dict(x: dict[Any, Any], saved: dict[Any, Any]) -> None:
    now = dict(dict.items(x))
    with contextlib.suppress(Exception):  # a subclass may refuse
        for key in now.keys() - saved.keys():
            del x[key]
        for key, value in saved.items():
            if key not in now or now[key] is not value:
                x[key] = value


def _restore_items(x: Any, saved: list[Any]) -> None:
    if list(map(id, x)) != list(map(id, saved)):
        x.clear()
        (x.update if isinstance(x, set) else x.extend)(saved)


def _walk(roots: list[Any], enters_script: bool) -> dict[int, Any]:
    """The objects by their id, the nearest ones first."""
    found: dict[int, Any] = {}
    queue = deque(roots)
    while queue and len(found) < _MOST_OBJECTS:
        x = queue.popleft()
        if id(x) in found or x is sys.modules:
            continue
        found[id(x)] = x
        if issubclass(type(x), dict) and len(x) <= _MOST_ITEMS:
            queue.extend(value for key, value in dict.items(x)
                         if not (type(key) is str and key.startswith("__")))
        elif enters_script:
            queue.extend(_list_in_script(x))
    return found


def _remember_all(objects: Iterable[Any]) -> list[Callable[[], None]]:
    restorers, n_left = [], _MOST_COPIED
    for x in objects:
        n = x.numel() if type(x) is Tensor else 0
        if n <= min(n_left, _MOST_NUMBERS) and (restore := _remember(x)):
            restorers.append(restore)
            n_left -= n
    return restorers


@contextlib.contextmanager
def leaving_none(owners: Sequence[object]) -> Iterator[None]:
    """In this context the script also prints nothing to standard output. What
    a module of the script does when it is imported happens only once, and so
    must stay."""
    parameters = [x.data for layer in owners  # which its code may set
                  if isinstance(layer, Module) and has_own_code(layer)
                  for x in layer.parameters(recurse=False)]
    near = _walk([*map(vars, owners), *parameters], enters_script=False)
    far = {} if _has_other_thread() else _walk(
        [*owners, sys.modules["__main__"]], enters_script=True)
    restorers = _remember_all(near.values())
    further = _remember_all(x for key, x in far.items() if key not in near)
    imported = set(sys.modules)
    try:
        with contextlib.redirect_stdout(io.StringIO()):
            yield
    finally:
        if not any(map(is_of_script, set(sys.modules) - imported)):
            restorers += further
        for restore in restorers:
            restore()
