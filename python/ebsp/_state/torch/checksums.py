# SPDX-License-Identifier: Apache-2.0
"""A checksum of a tensor, which its own device computes.

Each 16 bits are multiplied by a weight of their position. So unlike a plain
sum it changes with the order of the numbers, and when all are negated.
"""
from __future__ import annotations

import functools
import hashlib

import torch
from torch import Tensor

from ..._digest import digest
from ..._patch.pytorch import cut
from .anatomy import is_dense, list_fields, strip
from .dense import as_integers

_PIECE = 1 << 20  # products that are added up at once
_STEP = 0x2545F491  # an odd factor, which gives the pieces an order


@functools.lru_cache(maxsize=None)
def _get_weights() -> Tensor:
    """They are odd, so no change of a single number gets lost."""
    data = bytearray(hashlib.shake_128().digest(4 * _PIECE))
    return torch.frombuffer(data, dtype=torch.int32) | 1


def checksum(tensor: Tensor) -> int:
    """It is exact, and so the same on every device and in every layout."""
    if not is_dense(tensor):
        return digest(sorted(str(checksum(x) if isinstance(x, Tensor) else x)
                             for x in list_fields(tensor)))
    bits = as_integers(strip(tensor))
    lane = torch.int16 if bits.element_size() > 1 else torch.int8
    n_lanes = max(bits.element_size() // 2, 1)  # of one number
    weights = _get_weights()[:bits.numel() * n_lanes].to(bits.device)
    # A new product for each piece would fragment the heap.
    products, total = torch.empty_like(weights), weights.new_zeros(())
    for piece in cut(bits, _PIECE // n_lanes) if bits.numel() else ():
        lanes = piece.contiguous().view(-1).as_strided([piece.numel()], [1])
        n = len(lanes) * n_lanes
        products[:n].copy_(lanes.view(lane)).mul_(weights[:n])
        total.mul_(_STEP).add_(products[:n].sum(dtype=torch.int32))
    return digest([bits.numel(), int(total)])
