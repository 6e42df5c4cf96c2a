# SPDX-License-Identifier: Apache-2.0
"""Batch normalization of a share with the statistics of all shares.

The members exchange two numbers for each channel in the forward pass, and two
in the backward pass. As PyTorch does, a layer saves only its input.
"""
from __future__ import annotations

from functools import lru_cache, reduce
from typing import Any, Callable, NamedTuple, Sequence

import torch
from torch import Tensor

from ..._patch import batch_norm

# Gets the gradients of weight and bias in this share, or None if it has no
# loss. Returns their sums over all shares, in the scale of this one.
AddUp = Callable[[Tensor | None], Tensor | None]


class Moments(NamedTuple):
    """Those of one share. A step has hundreds of layers, so this module makes
    as few calls of PyTorch as it can."""

    n: float  # numbers in a channel
    rows: Tensor  # count, mean and variance of each channel, with 64 bits


@lru_cache(maxsize=256)
def _fill_channels(n: int, dtype: torch.dtype, device: torch.device,
                   value: float) -> Tensor:
    with torch.inference_mode(False):
        return torch.full([n], value, device=device,
                          dtype=torch.promote_types(dtype, torch.float32))


def find_moments(x: Tensor) -> tuple[Tensor, Tensor]:
    """The mean and the variance of each channel. The running statistics that
    PyTorch gets give them at least 32 bits, and are never read."""
    if not x.numel():
        return (_fill_channels(x.shape[1], x.dtype, x.device, 0),) * 2
    unused = _fill_channels(x.shape[1], x.dtype, x.device, -1)
    return torch.batch_norm_update_stats(x.detach(), unused, unused, 0)


def measure(x: Tensor) -> Moments:
    n = x.numel() // x.shape[1]
    rows = torch.stack([_fill_channels(x.shape[1], x.dtype, x.device, n),
                        *find_moments(x)])
    return Moments(n, rows.to("cpu", torch.float64))


def normalize_by(call: batch_norm.Call, mean: Tensor,
                 variance: Tensor) -> Tensor:
    """As in an evaluation, so each sample is normalized by itself."""
    return _scale(call.x, *_get_affine(call, mean), (0, mean, variance,
                                                     call.eps))


def _get_affine(call: batch_norm.Call, like: Tensor) -> tuple[Tensor, Tensor]:
    weight, bias = (
        _fill_channels(len(like), like.dtype, like.device, default)
        if x is None else x if x.dtype == like.dtype else x.to(like)
        for x, default in ((call.weight, 1), (call.bias, 0)))
    return weight, bias


def are_copies(shares: Sequence[Moments]) -> bool:
    """Whether all have the same rows, such as the fixed noise of a GAN."""
    first = shares[0].rows
    return (len(shares) > 1 and all(first.equal(x.rows) for x in shares[1:])
            and bool(first[2].any()))


def _merge(a: Moments, b: Moments) -> Moments:
    """The counts in its rows are of no use."""
    part, change = b.n / (a.n + b.n or 1), b.rows - a.rows
    rows, shift = a.rows.add(change, alpha=part), change[1]
    rows[2].addcmul_(shift, shift, value=part * (1 - part))
    return Moments(a.n + b.n, rows)


def normalize(call: batch_norm.Call, shares: list[Moments], add_up: AddUp,
              on_inexact: Callable[[], None]) -> tuple[Tensor, Tensor]:
    """Returns the output, and a handle: a backward pass from that only answers
    the other members."""
    n, rows = reduce(_merge, shares)
    n, x = max(n, 1), call.x
    _, mean, variance = rows.to(
        x.device, torch.promote_types(x.dtype, torch.float32)).unbind()
    for running, new in ((call.running_mean, mean),
                         (call.running_var, variance * (n / max(n - 1, 1)))):
        if running is not None and n > 1:
            running.data.lerp_(new if new.dtype == running.dtype
                               else new.to(running), call.momentum)
    output, handle = SpanningBatchNorm.apply(
        call.x, *_get_affine(call, mean), (n, mean, variance, call.eps),
        add_up, on_inexact)
    return output, handle


def _scale(x: Tensor, weight: Tensor, bias: Tensor, statistics: Any) -> Tensor:
    _, mean, variance, eps = statistics
    return torch.native_batch_norm(x, weight, bias, mean, variance, False, 0,
                                   eps)[0] if x.numel() else x.clone()


def _add_product(x: Tensor, a: Tensor, b: Tensor) -> Tensor:
    """The addcmul of PyTorch 1 cannot mix types."""
    return x.addcmul_(a, b) if a.dtype == b.dtype else x.add_(a * b)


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
                eps, [needs_x and is_local, True, True])
            own = torch.stack([of_weight, of_bias])
        if is_local:
            context.on_inexact()
        elif needs_x:
            gain = weight * inverse
            if (sums := context.add_up(own)) is not None:
                slope, shift = sums.to(weight).mul(gain).div_(-n).unbind()
                of_x = _scale(x, slope, shift, context.statistics)
            if gradient is not None:
                gain = gain.view(-1, *[1] * (x.dim() - 2))
                of_x = ((gradient * gain).to(x.dtype) if of_x is None
                        else _add_product(of_x, gradient, gain))
        return of_x, of_weight, of_bias, None, None, None
