# SPDX-License-Identifier: Apache-2.0
"""Tests whether the cut of a mini-batch leaves a trainer's gradient as it is.

The loss is computed on the whole mini-batch and on two unequal parts, without
dropout. Only the last parameters get a gradient, so the test costs about two
forward passes.
"""
from __future__ import annotations

import contextlib
import copy
import math
from typing import Any, Callable, Iterable, Iterator

import torch
from torch import Tensor
from torch.nn import Module, SyncBatchNorm

from ..._generators import Generators
from ..._libraries import pytorch
from ..._lockstep.cuts import Cut
from ..._lockstep.feeds import count_rows, take_rows

# The loss of some rows, and what it is a mean over if not over these.
Compute = Callable[[Any], "tuple[Tensor, float | None]"]

_N_PARAMETERS = 2  # a weight and its bias
# With 32 bits; on a GPU, which may multiply with ten (TF32); and with 16 bits.
_ROUNDING, _GPU_ROUNDING, _HALF_ROUNDING = 1e-4, 5e-3, 3e-2
_MOST_COPIED = 1 << 20  # a larger tensor is no counter or metric


def find_batch_norm(model: Module) -> str | None:
    """The name of a layer that normalizes by the samples of its share."""
    return next((pytorch.plain_name(name) for name, x in model.named_modules()
                 if pytorch.is_batch_norm(x)
                 and not isinstance(x, SyncBatchNorm)
                 and (x.training or x.running_mean is None)), None)


def measure_cut(model: Module, compute: Compute, batch: Any, is_half: bool,
                generators: Generators, owners: Iterable[object] = ()
                ) -> float | None:
    """The difference that a cut makes, as a multiple of what rounding can
    cause. None if it cannot be measured. The test leaves the generators as
    they were, and the attributes of the modules and of `owners`."""
    trained: list[Tensor] = [x for x in model.parameters() if x.requires_grad]
    is_half |= any(x.element_size() < 4 for x in trained)
    with generators.swapped(generators.save()), _preserving(
            [*model.modules(), *owners]), _freezing(trained[:-_N_PARAMETERS]):
        model.eval()
        try:
            whole, merged = _compute_both(compute, batch,
                                          trained[-_N_PARAMETERS:])
        except Exception:  # the script may rely on the size of a mini-batch
            return None
    limit = (_HALF_ROUNDING if is_half else
             _ROUNDING if trained[-1].device.type == "cpu" else _GPU_ROUNDING)
    found = [float(torch.dist(a, b)) / (float(a.square().sum().sqrt()) or 1)
             for a, b in zip(whole, merged)]
    return max(found) / limit if all(map(math.isfinite, found)) else None


def _compute_both(compute: Compute, batch: Any, parameters: list[Tensor]
                  ) -> tuple[list[Tensor], list[Tensor]]:
    """The loss and the gradient: of the whole, and as the parts give them."""
    size = count_rows(batch)

    def differentiate(rows: range) -> tuple[list[Tensor], float]:
        loss, weight = compute(
            take_rows(batch, Cut(0, (), size, {}, rows, len(rows))))
        parts = torch.autograd.grad(loss, parameters, allow_unused=True)
        gradient = torch.cat([x.flatten() for x in parts if x is not None]
                             or [loss.detach().new_zeros(1)])
        values = [loss.detach().float(), gradient.float()]
        if weight == 0:  # its loss may be NaN, and a run leaves it out
            values = list(map(torch.zeros_like, values))
        return values, len(rows) if weight is None else weight

    border = size * 3 // 4
    (one, m), (other, n) = map(differentiate, (range(border),
                                               range(border, size)))
    return (differentiate(range(size))[0],
            [(m * a + n * b) / (m + n) for a, b in zip(one, other)])


def _copy(x: Any) -> Any:
    """Of what a pass may change in place: lists, dictionaries and counters."""
    if isinstance(x, dict):
        new = copy.copy(x)
        new.update((key, _copy(value)) for key, value in x.items())
        return new
    if type(x) is Tensor and x.numel() <= _MOST_COPIED:
        return x.clone()
    return list(x) if type(x) is list else x


@contextlib.contextmanager
def _freezing(parameters: list[Tensor]) -> Iterator[None]:
    """Their layers then keep no activations. A model that evaluates makes no
    checkpoints, and would need more memory than in training."""
    try:
        for x in parameters:
            x.requires_grad_(False)
        yield
    finally:
        for x in parameters:
            x.requires_grad_(True)


@contextlib.contextmanager
def _preserving(objects: list[object]) -> Iterator[None]:
    """In this context the objects work on copies of their attributes."""
    saved = [dict(vars(x)) for x in objects]
    try:
        for x in objects:
            vars(x).update(_copy(vars(x)))
        yield
    finally:
        for x, attributes in zip(objects, saved):
            vars(x).clear()
            vars(x).update(attributes)
