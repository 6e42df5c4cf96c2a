# SPDX-License-Identifier: Apache-2.0
"""The layers and the loss of a job, as the native engine computes them."""
from __future__ import annotations

from typing import Any, NamedTuple, Protocol

import torch
import torch.nn.functional as functional
from torch import Tensor

from .description import Description


class Batch(NamedTuple):
    keys: Tensor  # one for each sample, from which dropout draws
    x: Tensor
    answers: Tensor  # labels, or the targets of a regression


class Named(Protocol):
    def __getitem__(self, name: str, /) -> Tensor: ...


def _mix(x: Tensor) -> Tensor:
    """Is splitmix64 of src/base/rng.c, in signed numbers."""
    def fold(x: Tensor, bits: int) -> Tensor:
        return x ^ ((x >> bits) & ((1 << 64 - bits) - 1))

    x = fold(x + (0x9e3779b97f4a7c15 - 2 ** 64), 30)
    x = fold(x * (0xbf58476d1ce4e5b9 - 2 ** 64), 27)
    return fold(x * (0x94d049bb133111eb - 2 ** 64), 31)


class Network:
    def __init__(self, description: Description) -> None:
        self._description = description
        names: dict[str, Any] = {"torch": torch, "F": functional}
        exec(compile(description.code, "<the job's layers>", "exec"), names)
        self._forward = names["forward"]
        self._keys: Tensor | None = None  # None: it evaluates

    def forward(self, tensors: Named, batch: Batch, trains: bool) -> Tensor:
        """Returns the outputs. In training, the running statistics among the
        tensors become those of the mini-batch."""
        self._keys = batch.keys if trains else None
        reads_tokens = self._description.reads_tokens
        outputs: Tensor = self._forward(
            self, tensors, batch.x.long() if reads_tokens else batch.x)
        return outputs if reads_tokens else outputs.flatten(1)

    def find_losses(self, outputs: Tensor, answers: Tensor) -> Tensor:
        """Returns one for each sample."""
        if not self._description.is_mse:
            losses: Tensor = functional.cross_entropy(
                outputs.flatten(0, -2), answers.flatten().long(),
                reduction="none",
                label_smoothing=self._description.label_smoothing)
            return losses.view(len(outputs), -1).mean(1)
        if not answers.is_floating_point():
            classes = torch.arange(outputs.shape[1], device=outputs.device)
            answers = (answers[:, None] == classes).to(outputs.dtype)
        return (outputs - answers).square().mean(1)

    @staticmethod
    def count_correct(outputs: Tensor, answers: Tensor) -> Tensor:
        if answers.is_floating_point():
            return answers.new_zeros(())
        return (outputs.argmax(-1) == answers).sum()

    # ---- the code of the layers calls these ----

    def normalize(self, x: Tensor, mean: Tensor, variance: Tensor,
                  weight: Tensor, bias: Tensor, eps: float) -> Tensor:
        trains = self._keys is not None
        if trains and x.numel() == len(mean):  # PyTorch refuses one number
            return self.normalize(torch.cat([x, x]), mean, variance, weight,
                                  bias, eps)[:1]
        normed: Tensor = functional.batch_norm(x, mean, variance, weight, bias,
                                               trains, 1.0, eps)
        return normed

    def drop(self, x: Tensor, layer: int, rate: float) -> Tensor:
        """Drops the same numbers as src/nn/layers/dropout.c."""
        if self._keys is None:
            return x
        width, limit = x[0].numel(), int(rate * 2 ** 32 + 0.5)
        pairs = torch.arange((width + 1) // 2, device=x.device)
        hashes = _mix(_mix(_mix(self._keys) ^ layer)[:, None] ^ pairs)
        bits = hashes.view(torch.int32)[:, :width] ^ -2 ** 31
        is_dropped = (bits < limit - 2 ** 31).reshape(x.shape)
        return x.masked_fill(is_dropped, 0) * (1 / (1 - limit / 2 ** 32))
