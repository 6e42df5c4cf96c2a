# SPDX-License-Identifier: Apache-2.0
"""The shared vectors as tensors, for a model on the processor or on a GPU."""
from __future__ import annotations

import contextlib
from functools import lru_cache
from typing import Any

import torch
from torch import Tensor

from .._client import Client

# Flags of cudaHostRegister.
_WRITABLE, _READ_ONLY = 0x00, 0x08


def _vector(client: Client, address: int) -> Tensor:
    return torch.frombuffer(client.vector(address), dtype=torch.float32)


def _split(client: Client, vector: Tensor) -> list[Tensor]:
    return [vector[part].view(shape) for part, shape in client.layout]


class Direct:
    """The model reads and writes shared memory itself."""

    def __init__(self, client: Client) -> None:
        # Parameters arrive at a few addresses in turn.
        self._views = lru_cache(maxsize=None)(
            lambda address: _split(client, _vector(client, address)))
        self.outgoing = self._views(client.memory.push)

    def send(self) -> None:
        """Returns when the push holds what `outgoing` does."""

    def receive(self, address: int) -> list[Tensor]:
        """The tensors of a vector, valid until `outgoing` is written."""
        return self._views(address)


class Staged:
    """Like Direct, through a vector on the device: one transfer each way."""

    def __init__(self, client: Client, device: torch.device) -> None:
        self._client = client
        self._stage = torch.zeros(client.memory.n_floats, dtype=torch.float32,
                                  device=device)
        self._buffer: Tensor | None = None
        self._routes = lru_cache(maxsize=None)(self._find_route)
        self.outgoing = _split(client, self._stage)

    def send(self) -> None:
        shared, pinned = self._routes(self._client.memory.push, _WRITABLE)
        pinned.copy_(self._stage)  # waits for the device
        if pinned is not shared:
            shared.copy_(pinned)

    def receive(self, address: int) -> list[Tensor]:
        shared, pinned = self._routes(address, _READ_ONLY)
        if pinned is not shared:
            pinned.copy_(shared)
        self._stage.copy_(pinned)
        return self.outgoing

    def _find_route(self, address: int, flags: int) -> tuple[Tensor, Tensor]:
        """A shared vector, and the one that the device copies."""
        shared = _vector(self._client, address)
        if self._reach(shared, flags):
            return shared, shared
        if self._buffer is None:
            self._buffer = torch.empty_like(shared,
                                            pin_memory=self._stage.is_cuda)
        return shared, self._buffer

    def _reach(self, shared: Tensor, flags: int) -> bool:
        """Pins a shared vector for CUDA; False: that is refused. PyTorch can
        do so for no other device, which then copies the vector as it is."""
        if not self._stage.is_cuda:
            return True
        cuda: Any = torch.cuda
        error = int(cuda.cudart().cudaHostRegister(
            shared.data_ptr(), shared.numel() * shared.element_size(), flags))
        if error:
            # The next kernel reports the error once more, and so clears it.
            with contextlib.suppress(RuntimeError):
                self._stage.new_ones(1)
        return not error


def memory_for(client: Client, device: torch.device) -> Direct | Staged:
    return Direct(client) if device.type == "cpu" else Staged(client, device)
