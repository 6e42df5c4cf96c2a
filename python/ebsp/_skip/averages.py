# SPDX-License-Identifier: Apache-2.0
"""Finds the moving averages of the model, which a replay cannot rebuild.

Any object counts that has a `state_dict` with tensors of all the shapes that a
model trains. Its class names it, so several of one class are left out.
"""
from __future__ import annotations

from collections import Counter
from time import monotonic
from typing import Any

import torch
from torch import Tensor
from torch.nn import Module
from torch.optim import Optimizer

from .. import _nested
from .._follow.parts import list_outermost
from .._patch import python
from .._state.torch.tensors import Tensors

_SEARCH_SECONDS = 60


def _may_hold(kind: type) -> bool:
    """A loader's `state_dict` may start its processes."""
    names = {name for base in kind.__mro__ for name in vars(base)}
    return issubclass(kind, Module) or "load_state_dict" in names and not (
        "__iter__" in names or issubclass(kind, Optimizer))


class Averages:
    def __init__(self, tensors: Tensors) -> None:
        self._tensors = tensors
        self._holders: dict[str, Any] = {}
        self._searched = -float("inf")

    def save(self) -> dict[str, list[Tensor]]:
        if monotonic() - self._searched > _SEARCH_SECONDS:
            self._search()
        return {name: self._read(x) for name, x in self._holders.items()}

    def load(self, state: dict[str, list[Tensor]]) -> None:
        if state:
            self._search()
        for name in state.keys() & self._holders.keys():
            own = self._read(self._holders[name])
            if [x.shape for x in own] == [x.shape for x in state[name]]:
                for x, stored in zip(own, state[name]):
                    x.data.copy_(stored)

    def _search(self) -> None:
        wanted = [Counter(x.shape for x in model.parameters()
                          if x.requires_grad)
                  for model in self._tensors.models]
        found = []
        for x in list_outermost(python.find_objects(_may_hold)):
            shapes = Counter(tensor.shape for tensor in self._read(x))
            if any(model and not model - shapes for model in wanted):
                found.append((type(x).__name__, x))
        counts = Counter(name for name, _ in found)
        self._holders = {name: x for name, x in found if counts[name] == 1}
        self._searched = monotonic()

    def _read(self, holder: Any) -> list[Tensor]:
        """Its counters, and its tensors of the shapes that are trained."""
        tensors = self._tensors
        shapes = {x.shape for x in (*tensors.trained, *tensors.get_buffers())}
        try:
            own = {0, *(x.data_ptr() for x in tensors.whole.parameters()),
                   *(x.data_ptr() for x in tensors.whole.buffers())}
            return [x.detach() for x in _nested.find(holder.state_dict(),
                                                     torch.is_tensor)
                    if (x.shape in shapes or x.numel() == 1)
                    and x.data_ptr() not in own]
        except Exception:  # the script alone may never ask for this state
            return []
