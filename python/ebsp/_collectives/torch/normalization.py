# SPDX-License-Identifier: Apache-2.0
"""Batch normalization of a share with the statistics of all shares.

The members exchange two numbers for each channel in the forward pass, and two
in the backward pass. As PyTorch does, a layer saves only its input.
"""
from __future__ import annotations

from typing import Any, Callable, Sequence

import torch
from torch import Tensor

from ..._patch import batch_norm

# Gets the gradients of weight and bias in this share, or None if it has no
# loss. Returns their sums over all shares, in the scale of this one.
AddUp = Callable[["Tensor | None"], "Tensor | None"]


def _fill_channels(x: Tensor, value: float) -> Tensor:
    return x.new_full(x.shape[1:2], value,
                      dtype=torch.promote_types(x.dtype, torch.float32))


def find_moments(x: Tensor) -> tuple[Tensor, Tensor]:
    """The mean and the variance of each channel, with at least 32 bits."""
    found = _fill_channels(x, 0), _fill_channels(x, 0)
    return (torch.batch_norm_update_stats(x.detach(), *found, 0) if x.numel()
            else found)


def measure(x: Tensor) -> Tensor:
    """The count, mean and variance of each channel, with 64 bits in main
    memory."""
    count = _fill_channels(x, x.numel() // x.shape[1])
    return torch.stack([count, *find_moments(x)]).cpu().double()


def normalize_by(call: batch_norm.Call, mean: Tensor,
                 variance: Tensor) -> Tensor:
    """As in an evaluation, so each sample is normalized by itself."""
    return _scale(call.x, *_get_affine(call, mean), (0, mean, variance,
                                                     call.eps))


def _get_affine(call: batch_norm.Call, like: Tensor) -> tuple[Tensor, Tensor]:
    return (torch.ones_like(like) if call.weight is None
            else call.weight.to(like),
            torch.zeros_like(like) if call.bias is None
            else call.bias.to(like))


def are_copies(shares: Sequence[Tensor]) -> bool:
    """Whether all have the same rows, such as the fixed noise of a GAN."""
    return (len(shares) > 1 and all(map(shares[0].equal, shares[1:]))
            and bool(shares[0][2].any()))


def normalize(call: batch_norm.Call, shares: list[Tensor], add_up: AddUp,
              on_inexact: Callable[[], None]) -> Any:
    """`shares` has what `measure` has given for each. Returns the output, and
    a handle: a backward pass from that only answers the other members."""
    counts, means, variances = torch.stack(shares).unbind(1)
    n = max(float(counts[:, 0].sum()), 1)
    mean = (counts * means).sum(0) / n
    variance = (counts * (variances + (means - mean).square())).sum(0) / n
    ones = _fill_channels(call.x, 1)
    mean, variance = torch.stack([mean, variance]).to(ones)
    for running, new in ((call.running_mean, mean),
                         (call.running_var, variance * (n / max(n - 1, 1)))):
        if running is not None and n > 1:
            running.data.lerp_(new.to(running), call.momentum)
    return SpanningBatchNorm.apply(
        call.x, *_get_affine(call, mean), (n, mean, variance, call.eps),
        add_up, on_inexact)


def _scale(x: Tensor, weight: Tensor, bias: Tensor, statistics: Any) -> Tensor:
    _, mean, variance, eps = statistics
    return torch.native_batch_norm(x, weight, bias, mean, variance, False, 0,
                                   eps)[0] if x.numel() else x.clone()


class SpanningBatchNorm(torch.autograd.Function):  # type: ignore[misc]
    @staticmethod
    def forward(context: Any, *args: Any, **options: Any) -> Any:
        x, weight, bias, statistics, context.add_up, context.on_inexact = args
        context.statistics = statistics
        context.save_for_backward(x, weight)
        context.set_materialize_grads(False)
        return _scale(x, weight, bias, statistics), x.new_zeros(())

    @staticmethod
    def backward(context: Any, *gradients: Any) -> Any:
        (x, weight), gradient = context.saved_tensors, gradients[0]
        n, mean, variance, eps = context.statistics
        inverse = torch.rsqrt(variance + eps)
        # For a second derivative PyTorch takes the share for the whole.
        is_local = torch.is_grad_enabled()
        needs_x = context.needs_input_grad[0]
        of_x = of_weight = of_bias = own = None
        if gradient is not None and x.numel():
            of_x, of_weight, of_bias = batch_norm.differentiate(
                gradient, x, weight, mean, variance, mean, inverse, is_local,
                eps, [needs_x, True, True])
            own = torch.stack([of_weight, of_bias])
        if is_local:
            context.on_inexact()
        elif needs_x and (sums := context.add_up(own)) is not None:
            slope, shift = sums.to(weight) * (weight * inverse / -n)
            rest = _scale(x, slope, shift, context.statistics)
            of_x = rest if of_x is None else of_x.add_(rest)
        return of_x, of_weight, of_bias, None, None, None
