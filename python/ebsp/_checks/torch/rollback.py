# SPDX-License-Identifier: Apache-2.0
"""Takes back what a further pass has changed in the script's objects.

A pass may append its loss to a list, count its samples, or update a meter.
Such values are in the attributes of the model and the trainer, or the script's
own code reaches them: in its modules, classes, closures and objects. What is
in a file, or in an object of another library, cannot be taken back.

Small tensors are copied beforehand. Parameters and large tensors are copied
only when the pass writes to them. All copies lie in main memory.
"""
from __future__ import annotations

import contextlib
import functools
import io
import random
import re
import sys
import threading
import traceback
from collections import deque
from types import CellType, FunctionType, ModuleType
from typing import Any, Callable, Iterable, Iterator, Sequence

import torch
from torch import Tensor
from torch.nn import Module, Parameter
from torch.overrides import TorchFunctionMode
from torch.utils.data import Dataset

from ... import _nested, _objects
from ..._patch import pytorch
from ..._script import get_module, is_of_script
from ..._state.torch import dense
from ..._state.torch.anatomy import is_dense, is_subclass, strip

# Larger ones hold data or weights, and are no counter or log.
_MOST_ITEMS, _MOST_NUMBERS = 1 << 14, 1 << 20
_MOST_OBJECTS = 1 << 18  # that are looked at
_MOST_FOR_ROOT = 64  # further ones, so that any number of layers is covered
_MOST_COPIED = 1 << 24  # numbers of all tensors
# The globals in which torch.compile keeps its code.
_OF_COMPILER = re.compile(r"__.*|.*_\d+_c\d+")
# The functions of PyTorch that write to their first argument.
_WRITES = re.compile(r".*[^_]_|__setitem__|__i(?!n|ter).*")


def _has_other_thread() -> bool:
    """Whether one runs code of the script. Its changes must stay."""
    return any(is_of_script(get_module(frame))
               for thread, top in sys._current_frames().items()
               if thread != threading.get_ident()
               for frame, _ in traceback.walk_stack(top))


def _is_restored(kind: type) -> bool:
    """A library may repack its own kind of parameter in a pass, and note that
    where it cannot be taken back."""
    return issubclass(kind, Tensor) and (
        kind is Parameter or Parameter not in kind.__mro__
        or is_of_script(kind.__module__))


def _list_items(x: Any) -> dict[Any, Any]:
    is_container = issubclass(type(x), (dict, list, tuple))
    return (_objects.list_parts(x, n_entries=_MOST_ITEMS)
            if is_container and len(x) <= _MOST_ITEMS else {})


def _list_holders(x: Any) -> Iterable[Any]:
    """The dictionaries and cells in which the script's code can assign."""
    kind = type(x)
    if kind is ModuleType:
        return [vars(x)] if is_of_script(x.__name__) else []
    if kind is FunctionType:
        is_own = is_of_script(str(x.__globals__.get("__name__")))
        return [x.__globals__, *(x.__closure__ or ())] if is_own else []
    if kind is CellType:
        with contextlib.suppress(ValueError):  # it may be empty
            return [x.cell_contents]
    if issubclass(kind, type):
        return _objects.list_members(x)
    if _is_restored(kind) and is_subclass(x):
        return [vars(x)]
    if issubclass(kind, Module) or (_objects.is_own(x)
                                    and not issubclass(kind, Dataset)):
        return [kind, vars(x)] if kind.__dictoffset__ else [kind]
    return []


def _remember(x: Any) -> Callable[[], None] | None:
    """Returns what restores the object in place, if a pass may change it."""
    kind = type(x)
    numpy = sys.modules.get("numpy")
    if kind is random.Random:
        return functools.partial(x.setstate, x.getstate())
    if kind is torch.Generator or numpy and kind is numpy.random.RandomState:
        return functools.partial(x.set_state, x.get_state())
    if numpy and kind is numpy.random.Generator:
        return functools.partial(setattr, x.bit_generator, "state",
                                 x.bit_generator.state)
    if numpy and kind is numpy.ndarray:
        if x.size <= _MOST_ITEMS and x.flags.writeable:
            return functools.partial(numpy.copyto, x, x.copy())
    elif kind is CellType:
        with contextlib.suppress(ValueError):
            return functools.partial(setattr, x, "cell_contents",
                                     x.cell_contents)
    elif issubclass(kind, dict) and len(x) <= _MOST_ITEMS:
        return functools.partial(_restore_dict, x, dict(dict.items(x)))
    elif kind in (list, deque, set) and len(x) <= _MOST_ITEMS:
        return functools.partial(_restore_items, x, list(x))
    return None


def _find_memory(x: Any) -> int:
    """The address of a dense tensor's storage, and 0 for anything else."""
    if not _is_restored(type(x)) or not is_dense(x) or x.is_inference():
        return 0
    with contextlib.suppress(RuntimeError):  # under vmap it has none
        return int(x.data_ptr() - x.storage_offset() * x.element_size())
    return 0


class _Tensors(TorchFunctionMode):  # type: ignore[misc]
    """Remembers the tensors among some objects. As a context it sees the
    writes to them, also through `data` and through views."""

    def __init__(self, objects: Iterable[Any]) -> None:
        super().__init__()
        self._data = {x: strip(x).data for x in objects if _find_memory(x)}
        self._leaves = {x for x in self._data if x.is_leaf}
        self._copies: dict[Tensor, Tensor] = {}
        self._watched: dict[int, list[Tensor]] = {}  # by their memory
        n_left = _MOST_COPIED
        for x in self._data:
            if (Parameter not in type(x).__mro__
                    and x.numel() <= min(n_left, _MOST_NUMBERS)):
                n_left -= x.numel()
                self._copy(x)
            else:
                self._watched.setdefault(_find_memory(x), []).append(x)

    def _copy(self, x: Tensor) -> None:
        self._copies[x] = dense.copy(self._data[x], torch.device("cpu"))

    def __torch_function__(self, func: Any, types: Any, args: Any = (),
                           kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        written = kwargs.get("out")
        if _WRITES.fullmatch(getattr(func, "__name__", "")):
            written = args[:1] or kwargs
        elif kwargs.get("inplace") or kwargs.get("max_norm"):
            written = args
        for target in () if written is None else _nested.walk(written):
            for x in self._watched.pop(_find_memory(target), ()):
                self._copy(x)
        return func(*args, **kwargs)

    def restore(self, x: Tensor) -> None:
        data, saved = self._data[x], self._copies.get(x)
        if x.data_ptr() != data.data_ptr() or x.shape != data.shape:
            x.data = data
        if saved is not None and not torch.equal(
                dense.as_integers(data).cpu(), dense.as_integers(saved)):
            with contextlib.suppress(RuntimeError):  # it may be expanded
                data.copy_(saved)
        if x.grad_fn and x in self._leaves and not pytorch.is_view(x):
            x.detach_()  # as after `total += loss`


def _restore_dict(x: dict[Any, Any], saved: dict[Any, Any]) -> None:
    now = dict(dict.items(x))
    with contextlib.suppress(Exception):  # a subclass may refuse
        for key in now.keys() - saved.keys():
            if not ("__name__" in saved and _OF_COMPILER.fullmatch(key)):
                del x[key]
        for key, value in saved.items():
            if key not in now or now[key] is not value:
                x[key] = value


def _restore_items(x: Any, saved: list[Any]) -> None:
    if list(map(id, x)) != list(map(id, saved)):
        x.clear()
        (x.update if isinstance(x, set) else x.extend)(saved)


def _find(roots: Iterable[Any], enter: Any) -> dict[int, Any]:
    parts = dict(enumerate(roots))
    most = _MOST_OBJECTS + _MOST_FOR_ROOT * len(parts)
    return {id(x): x for _, x in _objects.walk(parts, enter, most)}


@contextlib.contextmanager
def rolling_back(owners: Sequence[object]) -> Iterator[None]:
    """In this context the script also prints nothing to standard output. What
    a module of the script does when it is imported happens only once, and so
    must stay."""
    near = _find(map(vars, owners), _list_items)
    far = {} if _has_other_thread() else _find(
        [*owners, sys.modules["__main__"]],
        lambda x: _list_items(x) or dict(enumerate(_list_holders(x))))
    found = {**near, **far}
    tensors = _Tensors(found.values())
    restorers = {key: functools.partial(tensors.restore, x) if _find_memory(x)
                 else _remember(x) for key, x in found.items()}
    imported = set(sys.modules)
    try:
        with contextlib.redirect_stdout(io.StringIO()), tensors:
            yield
    finally:
        has_imported = any(map(is_of_script, set(sys.modules) - imported))
        for key in near if has_imported else found:
            if restore := restorers[key]:
                restore()
