# SPDX-License-Identifier: Apache-2.0
"""Main memory that a GPU can copy while the host goes on."""
from __future__ import annotations

import os
from collections import deque
from typing import Any, Callable, Iterator, NamedTuple

import torch
from torch import Tensor

from .mapped import Mark
from .memory import pin, unpin
from .vector import Vectors

_MOST_BYTES = 16 << 20  # of a ring
_N_PARTS = 4  # a copy takes at most one of so many parts of it
_ALIGNMENT = 64
# WSL has so little pinned memory that a vector may leave none to the script.
_IS_SCARCE = os.path.exists("/dev/dxg")
_cuda: Any = torch.cuda


class _Registration:
    def __init__(self, vector: Tensor, flags: int,
                 device: torch.device) -> None:
        self._address = vector.data_ptr()
        self.holds = pin(vector, flags, device)
        self.devices = {device}

    def __call__(self) -> None:
        if self.holds:
            unpin(self._address, self.devices)


def register(client: Vectors, vector: Tensor, flags: int, device: torch.device,
             on_refusal: Callable[[], None]) -> bool:
    """Returns whether the device can copy a vector directly. That is pinned
    once for all devices, and until the client gives it up."""
    address = vector.data_ptr()
    if _IS_SCARCE or not client.may_pin(address):
        return False
    known = client.pinned.get(address)
    if not isinstance(known, _Registration):
        known = client.pinned[address] = _Registration(vector, flags, device)
        if not known.holds:
            on_refusal()
    known.devices.add(device)
    return known.holds


def get_bus_type(tensor: Tensor) -> torch.dtype:
    return tensor.dtype if tensor.element_size() == 2 else torch.float32


def _get_bus_size(tensor: Tensor) -> int:
    return 2 if tensor.element_size() == 2 else 4


class _Copy(NamedTuple):
    first: int  # a position of the ring
    done: Mark
    pinned: Tensor
    target: Tensor | None  # in main memory, of a download


class Ring:
    """A pinned buffer of fixed size for the copies of one stream that the host
    converts, or whose vector is not pinned. That stream must be the current
    one. The host waits for it only when the ring is full."""

    def __init__(self, stream: Any, n_floats: int) -> None:
        self._stream = stream
        self._size = min(4 * n_floats * _N_PARTS, _MOST_BYTES)
        self._bytes: Tensor | None = None
        self._copies: deque[_Copy] = deque()
        self.position = 0  # in bytes; it grows beyond the size

    def download(self, target: Tensor, source: Tensor) -> None:
        """The target has the numbers after `land`."""
        for host, device in self._divide(target, source):
            first, pinned = self._take(device)
            pinned.copy_(device, non_blocking=True)
            self._copies.append(
                _Copy(first, self._stream.record_event(), pinned, host))

    def upload(self, target: Tensor, source: Tensor) -> None:
        for host, device in self._divide(source, target):
            first, pinned = self._take(device)
            device.copy_(pinned.copy_(host), non_blocking=True)
            self._copies.append(
                _Copy(first, self._stream.record_event(), pinned, None))

    def land(self, position: int) -> None:
        """Completes the copies that begin before a position."""
        while self._copies and self._copies[0].first < position:
            copy = self._copies.popleft()
            copy.done.synchronize()
            if copy.target is not None:
                copy.target.copy_(copy.pinned)

    def _divide(self, host: Tensor,
                device: Tensor) -> Iterator[tuple[Tensor, Tensor]]:
        most = self._size // _N_PARTS // _get_bus_size(device)
        if host.numel() <= most:
            yield host, device
            return
        n_rows = most * len(host) // host.numel()
        for i in range(0, len(host), n_rows or 1):
            rows: slice | int = slice(i, i + n_rows) if n_rows else i
            yield from self._divide(host[rows], device[rows])

    def _take(self, like: Tensor) -> tuple[int, Tensor]:
        if self._bytes is None:
            with torch.inference_mode(False):
                self._bytes = torch.empty(self._size, dtype=torch.uint8,
                                          device="cpu", pin_memory=True)
        size, first = like.numel() * _get_bus_size(like), self.position
        if first % self._size + size > self._size:
            first += -first % self._size
        self.position = first + size + -size % _ALIGNMENT
        self.land(self.position - self._size)
        part = self._bytes.narrow(0, first % self._size, size)
        return first, part.view(get_bus_type(like)).view(like.shape)
