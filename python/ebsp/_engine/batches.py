# SPDX-License-Identifier: Apache-2.0
"""Moves mini-batches to the device, beside its other work."""
from __future__ import annotations

import math
from typing import Any

import torch
from torch import Tensor

from .._device.memory import WRITABLE, pin, unpin
from .channel import Region
from .description import Description
from .network import Batch

_cuda: Any = torch.cuda


def count_bytes(description: Description, n: int,
                has_targets: bool) -> list[int]:
    """Returns those of each member of a Batch of n samples."""
    n_numbers = math.prod(description.input)
    n_answers = (description.n_outputs if has_targets else
                 n_numbers if description.reads_tokens else 1)
    return [8 * n, 4 * n * n_numbers, 4 * n * n_answers]


def view_batch(description: Description, memory: Tensor, n: int,
               has_targets: bool) -> Batch:
    sizes = count_bytes(description, n, has_targets)
    keys, x, answers = memory[:sum(sizes)].split_with_sizes(sizes)
    x = x.view(torch.int32 if description.reads_tokens else torch.float32)
    answers = answers.view(torch.float32 if has_targets else torch.int32)
    if has_targets or description.reads_tokens:
        answers = answers.view(n, -1)
    return Batch(keys.view(torch.int64), x.view(n, *description.input),
                 answers)


class Place:
    """Holds one mini-batch after the other. The device has finished with the
    last one when the next is put here."""

    def __init__(self, description: Description, device: torch.device,
                 region: Region) -> None:
        self._description, self._device = description, device
        self._region = region
        self._stream = _cuda.Stream(device) if device.type == "cuda" else None
        self._shared = self._own = torch.empty(0)
        self._is_pinned = False
        self._form = 0, False

    def upload(self, n: int, has_targets: bool) -> None:
        if self._region.has_grown:
            self._renew()
        self._form = n, has_targets
        size = sum(count_bytes(self._description, *self._form))
        if self._stream:
            with _cuda.stream(self._stream):
                self._own[:size].copy_(self._shared[:size], non_blocking=True)
        elif self._own is not self._shared:
            self._own[:size].copy_(self._shared[:size])

    def take(self) -> Batch:
        if self._stream:
            _cuda.current_stream(self._device).wait_stream(self._stream)
        return view_batch(self._description, self._own, *self._form)

    def _renew(self) -> None:
        if self._is_pinned:
            unpin(self._shared.data_ptr(), [self._device])
        self._shared = torch.frombuffer(self._region.map(), dtype=torch.uint8)
        self._own = (self._shared if self._device.type == "cpu" else
                     torch.empty_like(self._shared, device=self._device))
        if self._stream:
            self._is_pinned = pin(self._shared, WRITABLE, self._device)
            # Earlier kernels may still use the memory that it has got.
            self._stream.wait_stream(_cuda.current_stream(self._device))
