# SPDX-License-Identifier: Apache-2.0
"""A model on the cards of tests/standin, for bench/race.py.

Its passes and transfers take as long as those of a real model would. The
stand-in moves its bytes with the processor, so gradients and buses are both
smaller than real ones by the same factor.
"""
from __future__ import annotations

from typing import Any, Callable

import standin
import torch
from torch import Tensor, nn

SHRINK = 64
BUS = [12e9, 3.2e9]  # bytes in a second: PCIe 3 with 16 and with 4 lanes
LAYERS = 24


class Layer(torch.autograd.Function):  # type: ignore[misc]
    """Takes a third of its time on the way forward, and the rest back."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, weight: Tensor, seconds: float) -> Tensor:
        ctx.weight, ctx.seconds = weight, seconds
        standin.spend(seconds / 3)
        return x.clone()

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor, Tensor, None]:
        standin.spend(2 * ctx.seconds / 3)
        return gradient, torch.ones_like(ctx.weight), None


class Model(nn.Module):
    def __init__(self, n_bytes: float, rank: int,
                 time_pass: Callable[[int], float]) -> None:
        """`n_bytes` are those of the real model's gradient."""
        super().__init__()
        standin.state.bus = BUS[rank] / SHRINK
        self.time_pass = time_pass
        self.weights = nn.ParameterList(
            torch.zeros(int(n_bytes / 4 / SHRINK / LAYERS), device="cuda")
            for _ in range(LAYERS))

    def forward(self, x: Tensor) -> Tensor:
        x = x.to("cuda", non_blocking=True)
        for weight in self.weights:
            x = Layer.apply(x, weight, self.time_pass(len(x)) / LAYERS)
        return x
