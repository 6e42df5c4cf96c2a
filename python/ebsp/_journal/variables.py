# SPDX-License-Identifier: Apache-2.0
"""The tensors behind the script's variables that the training has changed.

These are sums, best scores, copies and moving averages of the model, and
whatever else the script computes. Data and frozen models are as they were at
the join, so every worker has them. A replay also skips the code of modules and
optimizers, and therefore gets the numbers that they have changed.
"""
from __future__ import annotations

import itertools
from collections import deque
from typing import Any, Callable, Hashable, Iterator, NamedTuple, Sequence

import torch
from torch import Tensor
from torch.nn import Module
from torch.optim import Optimizer

from .. import _nested
from .._objects import Path, get_attributes
from .._patch.pytorch import get_version, is_view
from .._sketches import spread
from .._state.torch import dense
from .._state.torch.anatomy import is_dense, strip
from .._state.torch.checksums import checksum
from .._state.torch.scalers import is_scaler
from .._state.torch.table import Table
from .._state.torch.wrappers import list_nested, list_states
from .paths import MOST_OBJECTS, Paths, name_variable

_MOST_BYTES = 1 << 30  # besides the copies of the model
_ACTIVATION = 1 << 16  # numbers in a tensor that is still part of a graph
_LARGE, _SAMPLES = 1 << 20, 4096  # numbers
_LONG, _LOOKS = 1000, 16  # items of a container


class Lack(NamedTuple):
    """What a replay could not restore."""

    variable: str
    is_model: bool  # it has the shape of a trained parameter


def _locate(x: Tensor) -> Hashable:
    return x.device, x.untyped_storage().data_ptr()


def _identify(x: Tensor) -> Hashable:
    """A state_dict has other objects for the same numbers."""
    return _locate(x), x.storage_offset(), x.shape, x.stride(), x.dtype


def _is_tensor(x: Any) -> bool:
    return (issubclass(type(x), Tensor) and is_dense(x)
            and not torch.nn.parameter.is_lazy(x))


def _is_skipped_code(x: Any) -> bool:
    """PyTorch's own classes have no numbers that a state lacks."""
    return issubclass(type(x), (Module, Optimizer)) and (
        not type(x).__module__.startswith("torch."))


def _list_numbers(x: Any) -> dict[str, Any]:
    return {name: value for name, value in get_attributes(x).items()
            if type(value) in (bool, int, float) and name != "training"}


def _put(own: Tensor, stored: Tensor) -> None:
    """In place if it can be, so that the script's aliases stay. But a view may
    show other rows of the data than the lead's."""
    with torch.inference_mode(own.is_inference()):
        target = strip(own)
        fits = (own.shape, own.dtype) == (stored.shape, stored.dtype)
        if fits and is_view(own) and target.cpu().equal(stored):
            return
        if fits and not is_view(own) and 0 not in own.stride():
            target.data.copy_(stored)
        else:
            own.data = dense.copy(stored, own.device)


class Variables:
    def __init__(self, table: Table, optimizers: Sequence[Optimizer]) -> None:
        """Comes at the join."""
        self._table, self._optimizers = table, optimizers
        self._shapes = {x.shape for x in table.trained if x.numel() > 1}
        self._unchanged: set[Hashable] = set()
        self._numbers: dict[int, dict[str, Any]] = {}  # by id

        def is_long(x: Any) -> bool:
            if sign := self._describe_long(x):
                self._unchanged.add(sign)
            return bool(sign)

        for _, x in self._walk(Paths(), is_long):
            if _is_tensor(x) and x.dim():  # a new number may be an old one
                self._unchanged.add(self._describe(x))
            elif _is_skipped_code(x):
                self._numbers[id(x)] = _list_numbers(x)

    # ---- what has changed ----

    def _describe(self, x: Tensor) -> Hashable:
        """A change through `data` leaves the version as it is."""
        values = strip(x)
        if (x.numel() > _LARGE and x.shape not in self._shapes
                and x.is_contiguous()):
            values = values.view(-1)[::x.numel() // _SAMPLES | 1]
        return (x.shape, x.dtype, x.is_inference() or get_version(x),
                checksum(values))

    def _describe_long(self, x: Any) -> Hashable:
        """Such a container is data as a rule, so only some items are seen."""
        if type(x) not in (dict, list, tuple, deque) or len(x) <= _LONG:
            return None
        items = (itertools.islice(x.values(), 0, None, len(x) // _LOOKS)
                 if type(x) is dict else
                 (x[i] for i in spread(len(x), _LOOKS)))
        return id(x), len(x), *(self._describe(y) if _is_tensor(y) else id(y)
                                for y in items)

    def _walk(self, paths: Paths, is_skipped: Callable[[Any], bool]
              ) -> Iterator[tuple[Path, Any]]:
        """Leaves out the tensors that the state has anyway, the activations,
        and further paths to a tensor."""
        whole = self._table.whole
        states = [x for opt in self._optimizers for x in list_states(opt)]
        skipped = {*map(id, states), *(
            id(x.param_groups) for opt in self._optimizers
            for x in list_nested(opt))}
        seen = {_locate(x) for x in (*whole.parameters(), *whole.buffers(),
                                     *self._table.trained,
                                     *_nested.find(states, torch.is_tensor))
                if _is_tensor(x) and x.numel()}
        for path, x in paths.walk(lambda x: id(x) in skipped or is_scaler(x)
                                  or is_skipped(x)):
            if not _is_tensor(x):
                yield path, x
            elif not (_locate(x) in seen or x.numel() and _identify(x) in seen
                      or x.grad_fn and x.numel() > _ACTIVATION):
                seen.add(_identify(x))
                yield path, x

    def _find_changed(self, paths: Paths) -> dict[str, Any]:
        tensors, numbers, n_objects = [], [], 0
        for path, x in self._walk(
                paths, lambda x: self._describe_long(x) in self._unchanged):
            n_objects += 1
            if not _is_tensor(x):
                if (before := self._numbers.get(id(x))) is not None:
                    numbers += [(path, name, value)
                                for name, value in _list_numbers(x).items()
                                if before.get(name) != value]
            elif self._describe(x) not in self._unchanged:
                tensors.append((path, x))
        return {"tensors": tensors, "numbers": numbers,
                "is_whole": n_objects < MOST_OBJECTS // 2}

    # ---- states ----

    def save(self) -> dict[str, Any]:
        """Past the limit the largest tensors have only their paths."""
        found, room = self._find_changed(Paths()), _MOST_BYTES
        tensors = []
        for path, x in sorted(found["tensors"], key=lambda x: x[1].nbytes):
            room -= x.nbytes * (x.shape not in self._shapes)
            fits = room >= 0 or x.shape in self._shapes
            tensors.append((path, strip(x) if fits else None))
        return {**found, "tensors": tensors}

    def has_model(self, saved: dict[str, Any]) -> bool:
        return any(self._is_model(x) for _, x in saved["tensors"])

    def _is_model(self, x: Any) -> bool:
        return _is_tensor(x) and x.shape in self._shapes

    def load(self, saved: dict[str, Any] | None,
             only_models: bool = False) -> list[Lack]:
        """Returns what is still as the replay has left it."""
        saved = saved or {"tensors": [], "numbers": [], "is_whole": True}
        paths = Paths()
        stale = {_identify(x): Lack(name_variable(path), self._is_model(x))
                 for path, x in self._find_changed(paths)["tensors"]}
        lacks = [] if saved["is_whole"] else [Lack("", False)]
        pairs = []
        for path, stored in saved["tensors"]:
            own = paths.follow(path)
            if only_models and not (self._is_model(stored) and _is_tensor(own)
                                    and own.shape == stored.shape):
                continue
            if _is_tensor(own) and _is_tensor(stored):
                stale.pop(_identify(own), None)
                pairs.append((own, stored))
            else:
                lacks.append(Lack(name_variable(path), self._is_model(stored)))
        for own, stored in sorted(pairs, key=lambda pair: is_view(pair[0])):
            _put(own, stored)
        for path, name, value in saved["numbers"]:
            if _is_skipped_code(owner := paths.follow(path)):
                get_attributes(owner)[name] = value
        return [*lacks, *stale.values()]
