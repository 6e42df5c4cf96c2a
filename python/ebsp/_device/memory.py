# SPDX-License-Identifier: Apache-2.0
"""The shared vectors as tensors, for a model on the processor or on a GPU."""
from __future__ import annotations

import contextlib
from functools import lru_cache
from typing import Any, Iterable

import torch
from torch import Tensor

from .. import _nested
from .._client.client import Client
from .._error import Error

# Flags of cudaHostRegister. With the lowest bit it holds for all devices.
WRITABLE, READ_ONLY = 0x01, 0x09
_GPUS = "cuda", "xpu"


def vector_at(client: Client, address: int) -> Tensor:
    return torch.frombuffer(client.vector(address), dtype=torch.float32)


def split(client: Client, vector: Tensor) -> list[Tensor]:
    return [vector[part].view(shape) for part, shape in client.layout]


def pin(shared: Tensor, flags: int, device: torch.device) -> bool:
    """Lets a GPU copy the memory directly, if its driver can."""
    cuda: Any = torch.cuda
    error = int(cuda.cudart().cudaHostRegister(
        shared.data_ptr(), shared.numel() * shared.element_size(), flags))
    if error:
        # The next kernel reports the error once more, and so clears it.
        with contextlib.suppress(RuntimeError):
            torch.ones(1, device=device)
    return not error


def unpin(address: int, devices: Iterable[torch.device]) -> None:
    """Comes before the memory is freed, or the driver would keep its pages."""
    cuda: Any = torch.cuda
    for device in devices:
        cuda.synchronize(device)
    cuda.cudart().cudaHostUnregister(address)


class Direct:
    """The model reads and writes shared memory itself."""

    def __init__(self, client: Client) -> None:
        # Parameters arrive at a few addresses in turn.
        self._views = lru_cache(maxsize=None)(
            lambda address: split(client, vector_at(client, address)))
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
        self.outgoing = split(client, self._stage)

    def send(self) -> None:
        refuse_capture(self._stage.device)
        shared, pinned = self._routes(self._client.memory.push, WRITABLE)
        pinned.copy_(self._stage)  # waits for the device
        if pinned is not shared:
            shared.copy_(pinned)

    def receive(self, address: int) -> list[Tensor]:
        shared, pinned = self._routes(address, READ_ONLY)
        if pinned is not shared:
            pinned.copy_(shared)
        self._stage.copy_(pinned)
        return self.outgoing

    def _find_route(self, address: int, flags: int) -> tuple[Tensor, Tensor]:
        """A shared vector, and the one that the device copies."""
        shared = vector_at(self._client, address)
        # PyTorch can pin memory only for CUDA; other devices copy it as it is.
        if not self._stage.is_cuda or pin(shared, flags, self._stage.device):
            return shared, shared
        if self._buffer is None:
            self._buffer = torch.empty_like(shared,
                                            pin_memory=self._stage.is_cuda)
        return shared, self._buffer


def memory_for(client: Client, *devices: torch.device) -> Direct | Staged:
    """No device of a model that needs several has room for the vector."""
    if len(devices) > 1 or devices[0].type == "cpu":
        return Direct(client)
    return Staged(client, *devices)


def find_gpus(device: torch.device) -> Any:
    """Returns torch.cuda or torch.xpu, which serve alike here."""
    return getattr(torch, device.type) if device.type in _GPUS else None


def synchronize(device: torch.device) -> None:
    if gpus := find_gpus(device):
        gpus.current_stream(device).synchronize()


def download(value: Any) -> Any:
    """A value like this one, with its plain tensors in main memory. The host
    waits once for each GPU, however many tensors that has."""
    def begin(x: Any) -> Any:
        if not (type(x) is Tensor and x.is_cuda and x.layout == torch.strided):
            return x
        devices.add(x.device)
        return x.detach().to("cpu", non_blocking=True)

    devices: set[torch.device] = set()
    value = _nested.convert(value, begin)
    for device in devices:
        synchronize(device)
    return value


def upload(x: Tensor, like: Tensor) -> Tensor:
    """As `x.to(like)`, without a wait for the kernels of a GPU. CUDA copies
    memory that is not pinned before it returns."""
    return x.to(like, non_blocking=like.is_cuda)


def refuse_capture(device: torch.device) -> None:
    """ebsp waits for the GPU, and a replay of the graph would leave it out."""
    cuda: Any = torch.cuda
    if device.type == "cuda" and cuda.is_current_stream_capturing():
        raise Error("a CUDA graph cannot capture the all-reduce: call "
                    "backward() and step() outside of torch.cuda.graph")


def is_main_memory(device: torch.device) -> bool:
    """The GPUs of Jetson and DGX Spark have no memory of their own."""
    cuda: Any = torch.cuda
    return device.type == "cpu" or device.type == "cuda" and bool(
        cuda.get_device_properties(device).is_integrated)


def find_generators(device: torch.device) -> list[torch.Generator]:
    gpus = find_gpus(device)
    if not gpus:
        return []
    gpus.init()  # which makes the generators
    return [gpus.default_generators[device.index or 0]]


def describe_machine(device: torch.device) -> str:
    """Machines with the same description round alike."""
    gpus = find_gpus(device)
    name = (gpus.get_device_name(device) if gpus
            else torch.backends.cpu.get_cpu_capability())
    return f"{torch.__version__} {device.type} {name}"
