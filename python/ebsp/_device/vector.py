# SPDX-License-Identifier: Apache-2.0
"""A vector in main memory, as tensors."""
from __future__ import annotations

from ctypes import c_uint8
from typing import Any, Callable, Protocol, Sequence

import torch
from torch import Tensor

from .. import _abi

TYPES = {_abi.PRECISION_FLOAT32: torch.float32,
         _abi.PRECISION_BFLOAT16: torch.bfloat16,
         _abi.PRECISION_FLOAT16: torch.float16}


class Vectors(Protocol):
    """What the copies need of a Client, or of another owner of shared vectors.
    """

    @property
    def layout(self) -> Sequence[tuple[slice, Sequence[int]]]: ...
    @property
    def memory(self) -> Any: ...
    @property
    def start(self) -> Any: ...
    @property
    def pinned(self) -> dict[int, Callable[[], object]]: ...
    def may_pin(self, address: int) -> bool: ...


class Vector:
    """The narrow push has each tensor in its declared type, and every other
    vector has float32."""

    def __init__(self, client: Vectors, address: int) -> None:
        memory, n = client.memory, len(client.layout)
        if address == memory.narrow:
            self.types = [TYPES[x] for x in client.start.precision[:n]]
            *offsets, size = memory.narrow_offset[:n + 1]
        else:
            self.types = [torch.float32] * n
            offsets = [4 * part.start for part, _ in client.layout]
            size = 4 * memory.n_floats
        # A tensor that is made for inference could not be written afterwards.
        with torch.inference_mode(False):
            self._typed = {
                x: torch.frombuffer((c_uint8 * size).from_address(address),
                                    dtype=x) for x in set(self.types)}
            self._firsts = [at // self._typed[x].element_size()
                            for at, x in zip(offsets, self.types)]
            self.views = [self.cut(i, 0, part.stop - part.start).view(shape)
                          for i, (part, shape) in enumerate(client.layout)]
        self.whole = self._typed[self.types[0]]

    def cut(self, i: int, skipped: int, count: int) -> Tensor:
        """Returns numbers from tensor `i` on. They may reach into the next
        tensors, as far as these have the same type."""
        first = self._firsts[i] + skipped
        return self._typed[self.types[i]][first:first + count]
