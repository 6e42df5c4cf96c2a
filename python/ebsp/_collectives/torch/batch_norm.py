# SPDX-License-Identifier: Apache-2.0
"""SyncBatchNorm with the statistics of the whole mini-batch.

Each share gives its count, mean and variance. They are gathered with their
gradients, so autograd finds the rest.
"""
from __future__ import annotations

from typing import Any

import torch
from torch import Tensor

from . import nodes
from .gathers import Gathers


def normalize(gathers: Gathers, module: Any, x: Tensor) -> Tensor | None:
    """None where the module has to do what BatchNorm does."""
    if not (module.training and gathers.collectives.spans):
        return None
    wide = x.to(torch.promote_types(x.dtype, torch.float32))
    variance, mean = torch.var_mean(wide, [0, *range(2, x.dim())],
                                    unbiased=False)
    nodes.mark_synchronized(mean)
    count = torch.full_like(mean, x.numel() // len(mean))
    counts, means, variances = gathers.gather_exactly(
        torch.stack([count, mean, variance])[None], "SyncBatchNorm").unbind(1)
    n = counts.sum(0)
    mean = (counts * means).sum(0) / n
    variance = (counts * (variances + (means - mean).square())).sum(0) / n
    if module.track_running_stats:
        _track(module, mean.detach(), (variance * n / (n - 1)).detach())
    shape = [-1] + [1] * (x.dim() - 2)
    factor = torch.rsqrt(variance + module.eps)
    if module.weight is not None:
        factor = factor * module.weight
    y: Tensor = (wide - mean.view(shape)) * factor.view(shape)
    if module.bias is not None:
        y = y + module.bias.view(shape)
    return y.to(x.dtype)


def _track(module: Any, mean: Tensor, variance: Tensor) -> None:
    module.num_batches_tracked.add_(1)
    momentum = (1 / float(module.num_batches_tracked)
                if module.momentum is None else module.momentum)
    for running, new in ((module.running_mean, mean),
                         (module.running_var, variance)):
        running.lerp_(new.to(running), momentum)
