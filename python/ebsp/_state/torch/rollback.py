# SPDX-License-Identifier: Apache-2.0
"""Takes back what a further pass has changed in the script's objects.

A pass may append its loss to a list, count its samples, or update a meter.
reach.py finds such values. What is in a file, or in an object of another
library, cannot be taken back.

Small tensors are copied beforehand. Parameters and large tensors are copied
only when the pass writes to them. All copies lie in main memory.
"""
from __future__ import annotations

import contextlib
import functools
import io
import pickle
import random
import re
import sys
from collections import deque
from typing import (Any, Callable, ContextManager, Iterable, Iterator,
                    NamedTuple, Sequence)

import torch
from torch import Tensor
from torch.nn import Parameter
from torch.overrides import TorchFunctionMode

from ... import _nested, _objects
from ..._patch import pytorch
from ..._script import is_of_script
from . import dense, reach
from .anatomy import is_dense, strip
from .reach import CELLS, MOST_ITEMS, is_restored

_MOST_NUMBERS = 1 << 20  # a larger tensor is no counter or log
_MOST_COPIED = 1 << 24  # numbers of all tensors
# The globals in which torch.compile keeps its code.
_OF_COMPILER = re.compile(r"__.*|.*_\d+_c\d+")
# The functions of PyTorch that write to their first argument.
_WRITES = re.compile(r".*[^_]_|__setitem__|__i(?!n|ter).*")


class _Saved(NamedTuple):
    content: Any
    restore: Callable[[Any], None]  # puts the content back into the object


def _remember(x: Any) -> _Saved | None:
    """None if a pass cannot change the object."""
    kind = type(x)
    numpy = sys.modules.get("numpy")
    if kind is random.Random:
        return _Saved(x.getstate(), x.setstate)
    if kind is torch.Generator or numpy and kind is numpy.random.RandomState:
        return _Saved(x.get_state(), x.set_state)
    if numpy and kind is numpy.random.Generator:
        return _Saved(x.bit_generator.state,
                      functools.partial(setattr, x.bit_generator, "state"))
    if numpy and kind is numpy.ndarray:
        if x.size <= MOST_ITEMS and x.flags.writeable:
            return _Saved(x.copy(), functools.partial(numpy.copyto, x))
    elif kind in CELLS:
        with contextlib.suppress(ValueError):
            return _Saved(x.cell_contents,
                          functools.partial(setattr, x, "cell_contents"))
    elif issubclass(kind, dict) and len(x) <= MOST_ITEMS:
        return _Saved(dict(dict.items(x)), functools.partial(_restore_dict, x))
    elif kind in (list, deque, set) and len(x) <= MOST_ITEMS:
        return _Saved(list(x), functools.partial(_restore_items, x))
    return None


def _remember_as_empty(x: Any) -> _Saved:
    return _Saved(type(x)(), lambda _: x.clear())


def _find_change(x: Any, before: Any) -> list[Any]:
    """What is new in an object whose content was `before`. The list is empty
    if nothing is."""
    if not (saved := _remember(x)):
        return [x]
    now = saved.content
    if type(x) in CELLS:
        return [now] * (now is not before)
    if isinstance(x, dict):
        return [*before.keys() - now.keys(), *(
            y for key, y in now.items()
            if key not in before or before[key] is not y)]
    if isinstance(now, list):
        return [now] * (list(map(id, now)) != list(map(id, before)))
    if isinstance(now, Tensor):  # its pickle names the address of its memory
        return [now] * (not now.equal(before))
    return [now] * (pickle.dumps(now) != pickle.dumps(before))


def _find_memory(x: Any) -> int:
    """The address of a dense tensor's storage, and 0 for anything else."""
    if not is_restored(type(x)) or not is_dense(x) or x.is_inference():
        return 0
    with contextlib.suppress(RuntimeError):  # under vmap it has none
        return int(x.data_ptr() - x.storage_offset() * x.element_size())
    return 0


def _get_shape(x: Any) -> tuple[int, ...]:
    return tuple(x.shape) if isinstance(x, Tensor) and is_dense(x) else ()


class _Tensors(TorchFunctionMode):  # type: ignore[misc]
    """Remembers the tensors among some objects. As a context it sees the
    writes to them, also through `data` and through views."""

    def __init__(self, objects: Iterable[Any]) -> None:
        super().__init__()
        self._data = {x: strip(x).data for x in objects if _find_memory(x)}
        self._leaves = {x for x in self._data if x.is_leaf}
        self._in_graphs = {id(x) for x in self._data if not x.is_leaf}
        self.has_read_graph = False
        self.types: set[torch.dtype] = set()  # of all results
        self.forget_pass()
        self._memories = set(map(_find_memory, self._data))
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

    def forget_pass(self) -> None:
        self.trace = 0
        self.writes: list[Any] = []  # the shapes of the arguments of each

    def _copy(self, x: Tensor) -> None:
        self._copies[x] = dense.copy(self._data[x], torch.device("cpu"))

    def __torch_function__(self, func: Any, types: Any, args: Any = (),
                           kwargs: Any = None) -> Any:
        kwargs, name = kwargs or {}, getattr(func, "__name__", "")
        written = kwargs.get("out")
        if _WRITES.fullmatch(name):
            written = args[:1] or kwargs
        elif kwargs.get("inplace") or kwargs.get("max_norm"):
            written = args
        for target in () if written is None else _nested.walk(written):
            if (memory := _find_memory(target)) in self._memories:
                self.writes.append([_get_shape(x) for x
                                    in _nested.walk([args, kwargs])])
            for x in self._watched.pop(memory, ()):
                self._copy(x)
        result = func(*args, **kwargs)
        if isinstance(result, Tensor):
            self.types.add(result.dtype)
            self.trace = hash((self.trace, name, _get_shape(result)))
            if self._in_graphs and result.grad_fn:
                self.has_read_graph |= not self._in_graphs.isdisjoint(
                    map(id, _nested.walk([args, kwargs])))
        return result

    def _was_moved(self, x: Tensor) -> bool:
        data = self._data[x]
        return x.data_ptr() != data.data_ptr() or x.shape != data.shape

    def _was_written(self, x: Tensor) -> bool:
        return x in self._copies and not torch.equal(
            dense.as_integers(self._data[x]).cpu(),
            dense.as_integers(self._copies[x]))

    def list_changes(self) -> dict[int, list[Any]]:
        return {id(x): [x.detach().clone()] for x in self._data
                if self._was_moved(x) or self._was_written(x)}

    def restore(self, is_due: Callable[[Tensor], bool]) -> None:
        for x in filter(is_due, self._data):
            if self._was_moved(x):
                x.data = self._data[x]
            if self._was_written(x):
                with contextlib.suppress(RuntimeError):  # it may be expanded
                    self._data[x].copy_(self._copies[x])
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


class Snapshot:
    """The attributes of some owners and the items of `held` containers, and
    all that the script's code reaches from these owners and from `script`."""

    def __init__(self, owners: Sequence[object],
                 held: Iterable[object] = (),
                 script: Iterable[object] = ()) -> None:
        self.near = reach.find_near(owners, held)
        far, shared = reach.find_far(owners, script)
        self._shared = [(x, saved) for key, x in shared.items()
                        if key not in self.near and (saved := _remember(x))]
        found = {**self.near, **far}.values()
        self._tensors = _Tensors(found)
        self._empty = list(filter(reach.is_empty, found))
        self._saved = [(x, saved) for x in found
                       if not reach.is_empty(x) and (saved := _remember(x))]

    def _list_saved(self) -> list[tuple[Any, _Saved]]:
        """Leaves out the containers that are still empty."""
        return self._saved + [(x, _remember_as_empty(x))
                              for x in filter(None, self._empty)]

    @property
    def has_read_graph(self) -> bool:
        """Whether a pass has used a tensor among them that has a graph."""
        return self._tensors.has_read_graph

    @property
    def types(self) -> set[torch.dtype]:
        """Those in which the passes have computed."""
        return self._tensors.types

    @property
    def trace(self) -> int:
        """A hash of the functions of PyTorch that the pass has called, with
        the shapes of their results."""
        return self._tensors.trace

    def has_drawn(self) -> bool:
        """Whether the pass has used one of the script's own generators."""
        return any(_find_change(x, saved.content) for x, saved in self._saved
                   if _objects.is_generator(x))

    def has_changed_shared(self) -> bool:
        """Such an object stays as it is, as another thread may have done it.
        """
        return any(_find_change(x, saved.content) for x, saved in self._shared)

    def list_changes(self) -> dict[int, list[Any]]:
        """The new values in each object that the pass has changed, by its id.
        The entry 0 describes the writes to tensors, which may change them only
        with later values, as `max_norm` does."""
        found = {id(x): _find_change(x, saved.content)
                 for x, saved in self._list_saved()}
        found[0] = self._tensors.writes
        return {**{key: x for key, x in found.items() if x},
                **self._tensors.list_changes()}

    @contextlib.contextmanager
    def rolling_back(self) -> Iterator[None]:
        """In this context the script also prints nothing to standard output.
        What a module of the script does when it is imported happens only once,
        and so must stay."""
        imported = set(sys.modules)
        self._tensors.forget_pass()
        try:
            with contextlib.redirect_stdout(io.StringIO()), self._tensors:
                yield
        finally:
            has_imported = any(map(is_of_script, set(sys.modules) - imported))
            self._restore(lambda x: not has_imported or id(x) in self.near)

    def _restore(self, is_due: Callable[[Any], bool]) -> None:
        for x, saved in self._list_saved():
            if is_due(x):
                saved.restore(saved.content)
        self._tensors.restore(is_due)


def rolling_back(owners: Sequence[object]) -> ContextManager[None]:
    """Covers the variables of the main module, too."""
    return Snapshot(owners, script=[sys.modules["__main__"]]).rolling_back()
