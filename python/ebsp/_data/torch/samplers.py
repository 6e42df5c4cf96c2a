# SPDX-License-Identifier: Apache-2.0
"""What the samplers of a DataLoader keep from one epoch to the next."""
from __future__ import annotations

import contextlib
from typing import Any, Callable, Iterator

import torch
from torch import Tensor
from torch.nn import Module

from ... import _tree
from ..._objects import get_attributes, glance, is_array, list_parts
from ..._state import keeping
from ..._state.torch.objects import States
from ..._state.torch.replica import Replica
from ..feeds import Past
from .loaders import list_layers
from .source import Sources

_LIBRARIES = "torch.", "accelerate.", "transformers."


def is_of_library(sampler: Any) -> bool:
    """Such a sampler does not follow the training."""
    return type(sampler).__module__.startswith(_LIBRARIES)


def _is_sequence(x: Any) -> bool:
    return type(x) in (list, tuple, range) or is_array(x)


def _is_known(sampler: Any, prepared: Any) -> bool:
    """Whether reading it leaves it as it is. A sampler of accelerate counts
    how often it was read, unless a prepared loader gives it its own count."""
    if type(sampler).__module__.startswith("accelerate."):
        return prepared is not None and getattr(
            sampler, "epoch", prepared.iteration) == prepared.iteration
    return is_of_library(sampler) or _is_sequence(sampler)


def _list_used(sampler: Any) -> list[Any]:
    """Its attributes, and the variables that its __iter__ names."""
    method = getattr(type(sampler), "__iter__", None)
    return [*get_attributes(sampler).values(), *list_parts(method).values()]


class Samplers(Past):
    """Those of the joined loader."""

    def __init__(self, sources: Sources, replica: Replica,
                 get_prepared: Callable[[], Any]) -> None:
        """`get_prepared` gives accelerate's loader around it, or None."""
        self._sources, self._replica = sources, replica
        self._get_prepared = get_prepared
        self._at_join = self._glance()

    def _list(self) -> list[Any]:
        return list(list_layers(self._sources.loader.batch_sampler))

    def _glance(self) -> list[int]:
        """Stands for the indices and weights, which the script may change."""
        return [glance(x) for sampler in self._list()
                for x in (sampler, *get_attributes(sampler).values())
                if _is_sequence(x) and x is not self._sources.loader.dataset]

    def _list_kept(self) -> list[object]:
        """A model or a data set is too large for a copy in each epoch. A known
        sampler needs none, unless the script can change its indices."""
        samplers, keep = self._list(), self._replica.keep
        if not self._at_join and all(_is_known(x, None) for x in samplers):
            return []
        used = {id(x) for sampler in samplers for x in _list_used(sampler)
                if not isinstance(x, Module)}
        used.discard(id(self._sources.loader.dataset))
        held = {id(y) for x in keep for y in (x, *list_parts(x).values())}
        return list({**{id(x): x for x in samplers if id(x) in held},
                     **{id(x): x for x in keep if id(x) in used}}.values())

    def _take_apart(self, x: object, states: States) -> Any:
        """Leaves out the data set. The saver misses an attribute that is a
        list, because it gets a copy of that."""
        dataset = self._sources.loader.dataset
        tree = states.save(x, keeping.get_title(x), dataset)
        for name, value in get_attributes(x).items():
            if value is dataset and isinstance(tree, dict) and name in tree:
                tree[name] = _tree.LEFT_OUT
        return tree

    def may_exist(self) -> bool:
        return (not all(_is_known(x, self._get_prepared())
                        for x in self._list())
                or self._glance() != self._at_join)

    def save(self) -> Tensor | None:
        """A state has a tensor as it is, but bytes as a text."""
        if not (kept := self._list_kept()):
            return None
        states = self._replica.make_states()
        parts = _tree.pack([self._take_apart(x, states) for x in kept])
        file = torch.empty(sum(part.size for part in parts),
                           dtype=torch.uint8, device="cpu")
        list(_tree.write_each(parts, file.data_ptr()))
        return file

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
