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
from . import temporary
from .paths import MOST_OBJECTS, Paths, name_variable

_MOST_BYTES = 1 << 30  # besides the copies of the model
_COPIES = 4  # of the model, for which temporary files have room besides
_ACTIVATION = 1 << 16  # numbers in a tensor that is still part of a graph
_LARGE, _SAMPLES = 1 << 20, 4096  # numbers
_LONG, _LOOKS = 1000, 16  # items of a container


class Lack(NamedTuple):
    """What a replay could not restore."""

    variable: str
    is_model: bool  # it is a file, or has the shape of a trained parameter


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


def _put(own: Tensor, stored: Tensor, may_write: bool) -> None:
    """In place if it may and can be, so that the script's aliases stay."""
    with torch.inference_mode(own.is_inference()):
        target = strip(own)
        fits = (own.shape, own.dtype) == (stored.shape, stored.dtype)
        if fits and may_write and 0 not in own.stride():
            target.data.copy_(stored)
        elif not (fits and target.cpu().equal(stored)):
            own.data = dense.copy(stored, own.device)


class Variables:
    def __init__(self, table: Table, optimizers: Sequence[Optimizer],
                 is_temporary: Callable[[str], bool]) -> None:
        """Comes at the join."""
        self._table, self._optimizers = table, optimizers
        self._temporary = temporary.Temporary(is_temporary)
        self._shapes = {x.shape for x in table.trained if x.numel() > 1}
        # Labels often have the shape of a bias.
        self._matrices = {x for x in self._shapes
                          if len(x) > 1} or self._shapes
        self._unchanged: set[Hashable] = set()
        self._numbers: dict[int, dict[str, Any]] = {}  # by id
        self._views: set[Hashable] = set()
        self._last: dict[Path, tuple[Tensor, object]] = {}  # see note_pass
        self._of_passes: set[Path] | None = None

        def is_long(x: Any) -> bool:
            if sign := self._describe_long(x):
                self._unchanged.add(sign)
            return bool(sign)

        for _, x in self._walk(Paths(), is_long):
            if _is_tensor(x) and x.dim():  # a new number may be an old one
                self._unchanged.add(self._describe(x))
                self._views.add(is_view(x) and _identify(x))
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

    def _walk_changing(self, paths: Paths) -> Iterator[tuple[Path, Any]]:
        return self._walk(paths,
                          lambda x: self._describe_long(x) in self._unchanged)

    def _find_changed(self, paths: Paths, only_copies: bool = False
                      ) -> dict[str, Any]:
        """The look at a tensor waits for its device."""
        tensors, numbers, n_objects = [], [], 0
        files: dict[object, tuple[Path, str]] = {}
        for path, x in self._walk_changing(paths):
            n_objects += 1
            if _is_tensor(x):
                if (not only_copies or self._is_copy(path, x)) and (
                        self._describe(x) not in self._unchanged):
                    tensors.append((path, x))
            elif (before := self._numbers.get(id(x))) is not None:
                numbers += [(path, name, value)
                            for name, value in _list_numbers(x).items()
                            if before.get(name) != value]
            else:
                files.update((file, (path, name)) for name, file
                             in self._temporary.list_changed(x).items())
        return {"tensors": tensors, "numbers": numbers, "files": files,
                "is_whole": n_objects < MOST_OBJECTS // 2}

    def note_pass(self, is_first: bool) -> None:
        """Comes before the first mini-batch of a step and before the second,
        to learn which variables belong to a mini-batch."""
        now = {path: (x, x.is_inference() or get_version(x))
               for path, x in self._walk_changing(Paths()) if _is_tensor(x)}
        last, self._last = self._last, now if is_first else {}
        if not is_first:
            self._of_passes = {
                path for path, (x, version) in now.items() if path not in last
                or last[path][0] is not x or last[path][1] != version}

    def list_of_passes(self) -> list[Tensor] | None:
        """The tensors that a state from within a step leaves out, if they are
        known."""
        if self._of_passes is None:
            return None
        return list(filter(_is_tensor, map(Paths().follow, self._of_passes)))

    def _may_be_of_pass(self, path: Path, x: Tensor) -> bool:
        return (not self._is_model(x) if self._of_passes is None
                else path in self._of_passes)

    # ---- states ----

    def save(self, is_within_step: bool = False) -> dict[str, Any]:
        """Past the limit the largest tensors have only their paths. A state
        from within a step stands for its beginning, and so leaves out what
        its mini-batches have changed."""
        found, room = self._find_changed(Paths()), _MOST_BYTES
        tensors, files, spared = [], [], []
        for path, x in sorted(found["tensors"], key=lambda x: x[1].nbytes):
            room -= x.nbytes * (x.shape not in self._shapes)
            fits = room >= 0 or x.shape in self._shapes
            if is_within_step and self._may_be_of_pass(path, x):
                spared.append(path)
            else:
                tensors.append((path, strip(x) if fits else None))
        room = _MOST_BYTES + _COPIES * sum(x.nbytes
                                           for x in self._table.trained)
        for file, place in found["files"].items():
            room -= file.stat().st_size
            files.append((*place, temporary.read(file) if room >= 0 else None))
        return {**found, "tensors": tensors, "files": files, "spared": spared}

    def has_copies(self, saved: dict[str, Any] | None = None) -> bool:
        """Whether the training has changed a copy of the model, or a temporary
        file, which may be one. Without a state this looks at the script."""
        found = saved or self._find_changed(Paths(), only_copies=True)
        return bool(found["files"]) or any(
            self._is_copy(*x) for x in found["tensors"])

    def _is_copy(self, path: Path, x: Any) -> bool:
        return (_is_tensor(x) and x.shape in self._matrices
                and x.is_floating_point()
                and path not in (self._of_passes or ()))

    def _is_model(self, x: Any) -> bool:
        return _is_tensor(x) and x.shape in self._shapes

    def load(self, saved: dict[str, Any] | None,
             only_models: bool = False) -> list[Lack]:
        """Returns what is still as the replay has left it."""
        saved, paths = saved or {}, Paths()
        changed = self._find_changed(paths)
        spared = set(saved.get("spared", ()))
        if spared:  # a mini-batch may have repeated values of the join
            spared.update(self._of_passes or ())
        stale = [x for x in changed["tensors"] if x[0] not in spared]
        lacks = [
            *self._load_tensors(saved.get("tensors", ()), stale, paths,
                                only_models),
            *self._load_files(saved.get("files", ()), changed["files"], paths)]
        for path, name, value in saved.get("numbers", ()):
            if _is_skipped_code(owner := paths.follow(path)):
                get_attributes(owner)[name] = value
        return lacks + [Lack("", False)] * (not saved.get("is_whole", True))

    def _load_tensors(self, saved: Any, changed: Any, paths: Paths,
                      only_models: bool) -> list[Lack]:
        """A view may show other rows of the data than the lead's. So it is
        written to only if it has been a buffer of the script since the join.
        """
        stale = {_identify(x): Lack(name_variable(path), self._is_model(x))
                 for path, x in changed}
        buffers, lacks, pairs = self._views & stale.keys(), [], []
        for path, stored in saved:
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
            _put(own, stored, not is_view(own) or _identify(own) in buffers)
        return [*lacks, *stale.values()]

    def _load_files(self, saved: Any, stale: Any, paths: Paths) -> list[Lack]:
        lacking = []
        for path, name, content in saved:
            if _is_tensor(content) and (file := self._temporary.write(
                    paths.follow(path), name, content)):
                stale.pop(file, None)
            else:
                lacking.append(path)
        return [Lack(name_variable(path), True)
                for path in (*lacking, *(x for x, _ in stale.values()))]
