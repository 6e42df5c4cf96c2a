# SPDX-License-Identifier: Apache-2.0
"""Measures the saved tensors that the script changes without a gradient, such
as a codebook or a count, so that the members can compare them."""
from __future__ import annotations

import math
from typing import Iterator

from torch import Tensor
from torch.nn import Parameter

from ..._patch import pytorch
from .table import can_travel, list_buffers
from .tensors import Tensors

_MOST_NUMBERS = 1 << 20  # a larger tensor is taken for a frozen weight
_PIECE = 1 << 16  # numbers that are copied at once


def _measure(tensor: Tensor) -> float:
    """Its norm. The device may have no room for a copy in float32."""
    pieces = tensor.detach().flatten().chunk(tensor.numel() // _PIECE + 1)
    return math.sqrt(sum(x.float().square().sum() for x in pieces))


class Untrained:
    def __init__(self, tensors: Tensors) -> None:
        self._tensors = tensors
        self._first: dict[str, float] = {}

    def measure_changed(self) -> dict[str, float]:
        """The norms of those that have changed since the first call. Tensors
        that stay as they are may have another type in each worker."""
        norms = {name: _measure(x) for name, x in self._list()
                 if type(x) in (Tensor, Parameter) and can_travel(x)
                 and x.numel() <= _MOST_NUMBERS}
        return {name: norm for name, norm in norms.items()
                if abs(norm - self._first.setdefault(name, norm)) > 0}

    def _list(self) -> Iterator[tuple[str, Tensor]]:
        yield from self._tensors.frozen.items()
        for name, tensor, module, key in list_buffers(self._tensors.whole):
            if (pytorch.is_persistent(module, key)
                    and not pytorch.has_running_statistics(module)):
                yield name, tensor
