# SPDX-License-Identifier: Apache-2.0
"""What the samplers of a DataLoader keep from one epoch to the next."""
from __future__ import annotations

import contextlib
from typing import Any, Iterator

import torch
from torch import Tensor
from torch.nn import Module

from ... import _keep, _tree
from ..._lockstep.feeds import Past
from ..._objects import get_attributes, is_array, list_parts
from .._loaders import list_layers
from .replica import Replica
from .source import Sources

_LIBRARIES = "torch.", "accelerate.", "transformers."


def is_of_library(sampler: Any) -> bool:
    """Such a sampler depends only on its epoch and on random generators."""
    return type(sampler).__module__.startswith(_LIBRARIES)


def _is_sequence(sampler: Any) -> bool:
    return type(sampler) in (list, tuple, range) or is_array(sampler)


def _list_used(sampler: Any) -> list[Any]:
    """Its attributes, and the variables that its __iter__ names."""
    method = getattr(type(sampler), "__iter__", None)
    return [*get_attributes(sampler).values(), *list_parts(method).values()]


class Samplers(Past):
    """Those of the joined loader."""

    def __init__(self, sources: Sources, replica: Replica) -> None:
        self._sources, self._replica = sources, replica

    def _list_unknown(self) -> list[Any]:
        return [x for x in list_layers(self._sources.loader.batch_sampler)
                if not (is_of_library(x) or _is_sequence(x))]

    def _list_kept(self) -> list[object]:
        """A model or a data set is too large for a copy in each epoch."""
        unknown, keep = self._list_unknown(), self._replica.keep
        used = {id(x) for sampler in unknown for x in _list_used(sampler)
                if not isinstance(x, Module)}
        used.discard(id(self._sources.loader.dataset))
        held = {id(y) for x in keep for y in (x, *list_parts(x).values())}
        return [*(x for x in unknown if id(x) in held),
                *(x for x in keep if id(x) in used)]

    def may_exist(self) -> bool:
        return bool(self._list_unknown())

    def save(self) -> Tensor | None:
        """A state has a tensor as it is, but bytes as a text."""
        if not (kept := self._list_kept()):
            return None
        states = self._replica.make_states()
        file = _tree.join(_tree.pack(
            [states.save(x, _keep.get_title(x)) for x in kept]))
        return torch.frombuffer(bytearray(file), dtype=torch.uint8)

    def _load(self, saved: Tensor) -> None:
        states, (_, file) = self._replica.make_states(), _tree.pack(saved)
        for x, tree in zip(self._list_kept(),
                           _tree.unpack(memoryview(file.read()))):
            states.load(x, tree)

    @contextlib.contextmanager
    def rewound(self, saved: Tensor | None) -> Iterator[None]:
        """A load may replace what an open iterator uses. So the present state
        is loaded only if the draws have not led back to it."""
        if saved is None or (present := self.save()) is None:
            yield
            return
        self._load(saved)
        yield
        if (reached := self.save()) is None or not reached.equal(present):
            self._load(present)
