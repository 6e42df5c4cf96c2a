# SPDX-License-Identifier: Apache-2.0
"""Sees how a part of a call changes the buffers of its module.

The test of a call has shown that all parts change them alike. But a module may
begin later to keep something of its rows, as after a warm-up. So the members
compare these changes in each call, and can take them back.
"""
from __future__ import annotations

from collections import defaultdict
from typing import Any, Hashable, Iterable, Iterator, NamedTuple

import torch
from torch import Tensor
from torch.nn import Module

from .._patch import pytorch
from .._state.torch.anatomy import is_dense
from . import sketches

_MOST_NUMBERS = 1 << 16  # larger buffers are mostly weights or masks


class _Buffer(NamedTuple):
    owner: dict[str, Any]
    name: str
    tensor: Tensor
    shape: torch.Size

    def read(self) -> Tensor:
        """A buffer of another shape is a cache that has grown."""
        now = self.owner.get(self.name)
        if isinstance(now, Tensor) and (now.shape, now.dtype, now.device) == (
                self.shape, self.tensor.dtype, self.tensor.device):
            return now
        return self.tensor.new_zeros(self.shape)


def _list_buffers(module: Module) -> Iterator[_Buffer]:
    """Leaves out running statistics, which the run composes, and the vectors
    of spectral normalization, which depend on no sample."""
    for part in module.modules():
        owner = pytorch.get_members(part)[1]
        if owner and not (pytorch.has_running_statistics(part)
                          or pytorch.find_spectral_norms(part)):
            yield from (_Buffer(owner, name, x, x.shape)
                        for name, x in owner.items() if x is not None
                        and is_dense(x) and x.numel() <= _MOST_NUMBERS)


def _join(buffers: Iterable[_Buffer]) -> Tensor:
    with torch.no_grad():
        return torch.cat([x.read().reshape(-1) for x in buffers])


class Buffers:
    """Has their values of one moment, in one vector for each type."""

    def __init__(self, module: Module) -> None:
        groups: dict[Hashable, list[_Buffer]] = defaultdict(list)
        for x in _list_buffers(module):
            groups[x.tensor.dtype, x.tensor.device].append(x)
        self._saved = [(x, _join(x)) for x in groups.values()]

    def sketch_changes(self) -> list[Tensor]:
        pairs = ((_join(buffers), old) for buffers, old in self._saved)
        return sketches.sketch_inputs([
            new - old if new.is_complex() else new.float() - old.float()
            for new, old in pairs])

    def restore(self) -> None:
        """A graph may have saved them, so their versions stay."""
        for buffers, values in self._saved:
            pieces = values.split([x.shape.numel() for x in buffers])
            for (owner, name, x, shape), piece in zip(buffers, pieces):
                if x.shape == shape:
                    with torch.inference_mode(x.is_inference()):
                        x.data.copy_(piece.view(shape))
                    owner[name] = x
