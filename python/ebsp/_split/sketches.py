# SPDX-License-Identifier: Apache-2.0
"""Tells from a few numbers whether two workers have the same tensors."""
from __future__ import annotations

import math
from functools import lru_cache
from typing import Iterable, List, Sequence

import torch
from torch import Tensor

from .._device.memory import download
from .._patch import pytorch
from .._sketches import spread

# How much rounding may change a tensor, and then some random sums of it.
Sketch = List[float]

_SUMS, _WIDTH = 16, 1021
_FOR_WEIGHTS = 4  # tensors of a module
_ROUNDING = {torch.float16: 4e-3, torch.bfloat16: 3e-2}


def find_rounding(tensors: Sequence[Tensor],
                  types: Iterable[torch.dtype] = ()) -> float:
    """How much rounding may change these results of many layers, as a part of
    their norm. A GPU multiplies float32 with the digits of float16."""
    return max(_ROUNDING.get(x, 1e-4) for x in (
        torch.float32, *types, *(x.dtype for x in tensors),
        *(torch.float16 for x in tensors if x.is_cuda)))


@lru_cache(maxsize=None)
def _make_factors(dtype: torch.dtype, device: torch.device) -> Tensor:
    """Whole numbers, so that sums of whole numbers are exact."""
    with torch.inference_mode(False):
        return torch.randint(-512, 512, [_WIDTH], device="cpu",
                             generator=torch.Generator().manual_seed(0)
                             ).to(device, dtype) * 2 + 1


def make_finite(x: Tensor) -> Tensor:
    """An additive mask has infinite or huge numbers, which spoil any sum."""
    return x.detach().float().nan_to_num().clamp_(-1e9, 1e9)


def _sketch(x: Tensor, rounding: float) -> Tensor:
    """Sums with random factors keep the distance between two tensors, and
    also show a mirrored picture or another order of the rows."""
    x = x.detach().as_subclass(Tensor)
    x = torch.view_as_real(x) if x.is_complex() else x
    if x.is_floating_point():
        flat = make_finite(x).reshape(-1)
    else:  # not every device has numbers of 64 bits
        flat, rounding = (x if x.is_cuda else x.cpu()).double().reshape(-1), 0
    while len(flat) > _SUMS:
        width = min(_WIDTH, -(-len(flat) // _SUMS))
        n, factors = len(flat) // width, _make_factors(flat.dtype, flat.device)
        # Autocast leaves a call with `out=` alone.
        sums, rest = flat.new_empty(n), flat[n * width:]
        torch.mv(flat[:n * width].view(n, width), factors[:width], out=sums)
        sums[-1] += (rest * factors[:len(rest)]).sum()
        flat = sums
    return torch.cat([flat.new_full([1], rounding), flat])


def sketch_inputs(tensors: Sequence[Tensor]) -> list[Tensor]:
    """They may have come through many layers."""
    return [_sketch(x, find_rounding([x])) for x in tensors]


def sketch_weights(tensors: Sequence[Tensor]) -> list[Tensor]:
    """The first numbers of a few tensors stand for all."""
    plain = [x for x in tensors if x.is_floating_point() and x.numel()
             and x.layout == torch.strided and pytorch.has_memory(x)
             and not x.is_meta]
    return [_sketch(next(pytorch.cut(plain[i].detach(), _SUMS)),
                    max(1e-5, 2 * torch.finfo(plain[i].dtype).eps))
            for i in spread(len(plain), _FOR_WEIGHTS)]


def read(sketches: Sequence[Tensor]) -> list[Sketch]:
    """Until now they were on their devices, and nothing has waited for them.
    """
    return [x.tolist() for x in download(list(sketches))]


def are_close(own: Sequence[Sketch], others: Sequence[Sketch]) -> bool:
    return len(own) == len(others) and all(
        len(a) == len(b) and math.dist(a[1:], b[1:])
        <= max(a[0], b[0]) * math.hypot(*b[1:]) for a, b in zip(own, others))
