# SPDX-License-Identifier: Apache-2.0
"""The copies of mapped.py for a model on several GPUs, each of which has its
own streams and its own bus."""
from __future__ import annotations

from typing import Callable, Iterable, Mapping, Sequence

import torch
from torch import Tensor

from .._client.client import Client
from .mapped import Mapped, Mark
from .streams import Streamed


class _Marks:
    """A place in the work of each device."""

    def __init__(self, marks: Iterable[Mark]) -> None:
        self._marks = list(marks)

    def query(self) -> bool:
        return all(x.query() for x in self._marks)

    def synchronize(self) -> None:
        for mark in self._marks:
            mark.synchronize()

    def wait(self) -> None:
        for mark in self._marks:
            mark.wait()


class Spread(Mapped):
    """Hands each tensor to the part for its device. The first part also takes
    those that are elsewhere."""

    is_asynchronous = True

    def __init__(self, client: Client,
                 parts: Mapping[torch.device, Mapped]) -> None:
        super().__init__(client)
        self._of_device, self._parts = parts, list(parts.values())

    def write(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        for part, own in self._divide(tensors).items():
            part.write(address, own)

    def write_rows(self, address: int, i: int, tensor: Tensor,
                   rows: slice) -> None:
        self._find_part(tensor).write_rows(address, i, tensor, rows)

    def follow_work(self) -> None:
        for part in self._parts:
            part.follow_work()

    def read(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        for part, own in self._divide(tensors).items():
            part.read(address, own)

    def read_rows(self, address: int, i: int, tensor: Tensor,
                  rows: slice) -> None:
        self._find_part(tensor).read_rows(address, i, tensor, rows)

    def mark_work(self) -> Mark:
        return _Marks(x.mark_work() for x in self._parts)

    def mark_writes(self) -> Mark:
        return _Marks(x.mark_writes() for x in self._parts)

    def mark_reads(self) -> Mark:
        return _Marks(x.mark_reads() for x in self._parts)

    def finish(self) -> None:
        for part in self._parts:
            part.finish()

    def _find_part(self, tensor: Tensor) -> Mapped:
        return self._of_device.get(tensor.device, self._parts[0])

    def _divide(self, tensors: Mapping[int, Tensor]
                ) -> dict[Mapped, dict[int, Tensor]]:
        divided: dict[Mapped, dict[int, Tensor]] = {}
        for i, tensor in tensors.items():
            divided.setdefault(self._find_part(tensor), {})[i] = tensor
        return divided


def map_memory(client: Client, devices: Sequence[torch.device],
               warn: Callable[[str], None]) -> Mapped:
    parts = {x: Streamed(client, x, warn) for x in devices if x.type == "cuda"}
    if len(parts) > 1:
        return Spread(client, parts)
    return parts.popitem()[1] if parts else Mapped(client)
