# SPDX-License-Identifier: Apache-2.0
"""The mean of the workers' models, as the sum of their moves.

The workers push how far their models have moved since the last mean, because
these differences bear compression, and what a codec leaves out is sent with
the next ones. Buffers are sent by value.
"""
from __future__ import annotations

import ctypes
from typing import Any

from .._client.client import Client
from .._state.replica import Replica


class Mean:
    def __init__(self, client: Client, replica: Replica) -> None:
        self._client, self._replica = client, replica
        self._size = 4 * client.memory.n_floats
        self._vectors: dict[str, Any] = {}  # each made at its first use

    def begin(self) -> None:
        """The members' models are equal, and so they are the mean."""
        self._replica.write_values()
        self._copy_push("mean")

    def end(self) -> None:
        """Gives the memory back until the next `begin`."""
        self._vectors.clear()

    def write_moves(self, goes_on: bool) -> bytes:
        """Fills the push, and returns which tensors have moved. With `goes_on`
        the model will move further before it takes the mean."""
        client, replica = self._client, self._replica
        replica.write_values()
        if goes_on:
            self._copy_push("pushed")
        push = client.vector(client.memory.push).cast("B")
        mean = memoryview(self._vectors["mean"]).cast("B")
        present = bytes(push[4 * part.start:4 * part.stop]
                        != mean[4 * part.start:4 * part.stop]
                        for part, _ in client.layout)
        for own, old in zip(replica.split(client.memory.push),
                            self._split("mean")[:replica.n_trained]):
            own -= old
        return present

    def add_moves(self, address: int, present: bytes) -> None:
        """Takes the result of the call; the model stays as it is."""
        for i, (old, new) in enumerate(zip(self._split("mean"),
                                           self._replica.split(address))):
            if present[i] and i < self._replica.n_trained:
                old += new
            elif present[i]:
                old[...] = new

    def get_values(self) -> dict[int, Any]:
        return dict(enumerate(self._split("mean")))

    def take(self) -> None:
        """The model becomes the mean."""
        self._replica.read_values(self._locate("mean"))

    def take_late(self, present: bytes) -> None:
        """The model becomes the mean plus what it has moved since its push. A
        buffer that has changed since stays, because a variance plus a move
        could be negative."""
        replica, push = self._replica, self._client.memory.push
        replica.write_values()
        for i, (own, pushed, mean) in enumerate(zip(
                replica.split(push), self._split("pushed"),
                self._split("mean"))):
            if present[i] and i < replica.n_trained:
                own -= pushed
                own += mean
            elif present[i] and (own == pushed).all():
                own[...] = mean
        replica.read_values(push)

    def _copy_push(self, name: str) -> None:
        if name not in self._vectors:
            self._vectors[name] = ctypes.create_string_buffer(self._size)
        ctypes.memmove(self._locate(name), self._client.memory.push,
                       self._size)

    def _locate(self, name: str) -> int:
        return ctypes.addressof(self._vectors[name])

    def _split(self, name: str) -> list[Any]:
        return self._replica.split(self._locate(name))
