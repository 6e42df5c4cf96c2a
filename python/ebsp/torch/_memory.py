# SPDX-License-Identifier: Apache-2.0
"""The shared vectors as tensors, for a model on the processor or on a GPU."""
from __future__ import annotations

import contextlib
import platform
from functools import lru_cache
from typing import Any, Callable, Mapping

import torch
from torch import Tensor

from .._client import Client

# Flags of cudaHostRegister.
_WRITABLE, _READ_ONLY = 0x00, 0x08
# Marks the rows that a sparse gradient lacks, which an optimizer treats
# otherwise than rows of zeros. A sum is -0 only if all its terms are.
_ABSENT = -0.0


def _vector(client: Client, address: int) -> Tensor:
    return torch.frombuffer(client.vector(address), dtype=torch.float32)


def _split(client: Client, vector: Tensor) -> list[Tensor]:
    return [vector[part].view(shape) for part, shape in client.layout]


def _pin(shared: Tensor, flags: int, device: torch.device) -> bool:
    """Lets a GPU copy the memory directly, if its driver can."""
    cuda: Any = torch.cuda
    error = int(cuda.cudart().cudaHostRegister(
        shared.data_ptr(), shared.numel() * shared.element_size(), flags))
    if error:
        # The next kernel reports the error once more, and so clears it.
        with contextlib.suppress(RuntimeError):
            torch.ones(1, device=device)
    return not error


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
        # PyTorch can pin memory only for CUDA; other devices copy it as it is.
        if not self._stage.is_cuda or _pin(shared, flags, self._stage.device):
            return shared, shared
        if self._buffer is None:
            self._buffer = torch.empty_like(shared,
                                            pin_memory=self._stage.is_cuda)
        return shared, self._buffer


def memory_for(client: Client, device: torch.device) -> Direct | Staged:
    return Direct(client) if device.type == "cpu" else Staged(client, device)


class Mapped:
    """Copies chosen tensors to the push and from a sum, for lockstep. It needs
    no memory on the device, so that a small GPU has all for its share."""

    def __init__(self, client: Client, device: torch.device) -> None:
        self._client, self._device = client, device
        self.views = lru_cache(maxsize=None)(self._map)
        self._push = self.views(client.memory.push)

    def write(self, tensors: Mapping[int, Tensor]) -> None:
        """Begins to copy; see `mark` and `finish`."""
        dense = {i: x for i, x in tensors.items() if not x.is_sparse}
        self._copy([self._push[i] for i in dense], list(dense.values()))
        for i in tensors.keys() - dense.keys():
            sparse = tensors[i].detach().to(self._push[i]).coalesce()
            self._push[i].fill_(_ABSENT)
            self._push[i][tuple(sparse.indices())] = sparse.values() + 0.0

    def read_sparse(self, address: int, i: int, like: Tensor) -> Tensor:
        """A tensor with the rows that the push of any worker has had."""
        view = self.views(address)[i]
        is_there = (view != 0) | ~view.signbit()
        rows = is_there.view(len(view), -1).any(1).nonzero().t()
        sparse = torch.sparse_coo_tensor(rows, view[rows[0]], view.shape)
        return sparse.to(like)

    def read(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        """Begins to copy; see `finish`."""
        views = self.views(address)
        self._copy(list(tensors.values()), [views[i] for i in tensors])

    def mark(self) -> Callable[[], bool]:
        """A function that tells whether the copies so far are done."""
        if self._device.type != "cuda":
            return lambda: True
        cuda: Any = torch.cuda
        event = cuda.Event()
        event.record(cuda.current_stream(self._device))
        return lambda: bool(event.query())

    def finish(self) -> None:
        """Waits for the copies, and so for all work of the device."""
        if self._device.type == "cuda":
            torch.cuda.synchronize(self._device)

    def _copy(self, targets: list[Tensor], sources: list[Tensor]) -> None:
        for target, source in zip(targets, sources):
            if target.shape != source.shape:
                raise ValueError(f"a tensor of the shape {list(target.shape)} "
                                 f"has become {list(source.shape)}")
            device = (target if target.is_cuda else source).device
            target.copy_(source, non_blocking=(device == self._device
                                               and device.type == "cuda"))

    def _map(self, address: int) -> list[Tensor]:
        vector = _vector(self._client, address)
        if self._device.type == "cuda":
            is_push = address == self._client.memory.push
            _pin(vector, _WRITABLE if is_push else _READ_ONLY, self._device)
        return _split(self._client, vector)


def find_generators(device: torch.device) -> list[torch.Generator]:
    if device.type != "cuda":
        return []
    return [torch.cuda.default_generators[device.index or 0]]


def describe_machine(device: torch.device) -> str:
    """Machines with the same description round alike."""
    cpu = getattr(torch.backends, "cpu", None)
    name = (torch.cuda.get_device_name(device) if device.type == "cuda"
            else cpu.get_cpu_capability() if cpu else platform.node())
    return f"{torch.__version__} {device.type} {name}"
