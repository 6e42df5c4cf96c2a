# SPDX-License-Identifier: Apache-2.0
"""The packets and the memory that src/nn/pytorch/process.h describes.

Python 3.6 must be able to send a packet, to say that it is too old.
"""
import enum
import mmap
import os
import socket
import struct
from typing import NamedTuple

_PACKET = struct.Struct("=IIQqd")


class Kind(enum.IntEnum):
    (OPEN, BATCH, EVAL, EVAL_AGAIN, STEP, FORWARD, BACKWARD, PIECE, DONE,
     FAILED) = range(10)


class Packet(NamedTuple):
    kind: int
    position: int = 0  # `index` and `count` in C
    amount: int = 0
    detail: int = 0
    loss: float = 0


class Channel:
    def __init__(self, descriptor: int) -> None:
        self._socket = socket.socket(fileno=descriptor)

    def send(self, packet: Packet, text: str = "") -> None:
        words = text.encode(errors="replace")
        self._socket.send(_PACKET.pack(*packet) + words)

    def refuse(self, remedy: str) -> None:
        """The user has to change something, so no restart would help."""
        self.send(Packet(Kind.FAILED, detail=True), remedy)

    def receive(self, flags: int = 0) -> Packet:
        data = self._socket.recv(_PACKET.size, flags)
        if not data:
            raise ConnectionError
        return Packet(*_PACKET.unpack(data))

    def poll(self) -> "Packet | None":
        try:
            return self.receive(socket.MSG_DONTWAIT)
        except BlockingIOError:
            return None


class Region:
    """Shared memory, which the other side may enlarge between two uses."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._map: mmap.mmap | None = None

    @property
    def has_grown(self) -> bool:
        return len(self._map or b"") < os.fstat(self._descriptor).st_size

    def map(self) -> mmap.mmap:
        if self._map is None or self.has_grown:
            self._map = mmap.mmap(self._descriptor, 0)
        return self._map
