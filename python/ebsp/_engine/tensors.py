# SPDX-License-Identifier: Apache-2.0
"""Moves the parameters to the device during the forward pass, and the gradient
from it during the backward pass, with the copies that scripts use."""
from __future__ import annotations

import math
import sys
from collections import deque
from functools import partial
from types import SimpleNamespace
from typing import Any, Callable

import torch
from torch import Tensor

from .._device.mapped import Mapped, Mark
from .._device.memory import WRITABLE
from .._device.pinned import register
from .._device.streams import Streamed
from .channel import Channel, Kind, Packet, Region
from .description import Description


def _note(text: str) -> None:
    print(f"note: {text}", file=sys.stderr)


class _Vectors:
    """The parameters and the gradient in shared memory, for Mapped."""

    def __init__(self, description: Description, params: Region,
                 grads: Region) -> None:
        self.params, self.grads = (
            torch.frombuffer(x.map(), dtype=torch.float32)
            for x in (params, grads))
        self.layout = [(slice(x.offset, x.offset + math.prod(x.shape)),
                        tuple(x.shape)) for x in description.tensors]
        self.memory = SimpleNamespace(push=self.grads.data_ptr(), narrow=None,
                                      n_floats=len(self.grads))
        self.start = None
        self.pinned: dict[int, Callable[[], object]] = {}

    def may_pin(self, address: int) -> bool:
        return True


def _open_copies(vectors: _Vectors, device: torch.device) -> Mapped:
    if device.type != "cuda":
        return Mapped(vectors)
    for vector in vectors.params, vectors.grads:
        register(vectors, vector, WRITABLE, device, partial(
            _note, "the driver cannot pin shared memory, so each step takes "
            "one more copy in main memory"))
    return Streamed(vectors, device, _note)


class Tensors:
    """The layers find their tensors here, by name. Each piece is awaited when
    its first tensor is needed."""

    def __init__(self, description: Description, device: torch.device,
                 channel: Channel, params: Region, grads: Region) -> None:
        self._channel, self._entries = channel, description.tensors
        self._vectors = _Vectors(description, params, grads)
        self._copies = _open_copies(self._vectors, device)
        self._values = [
            torch.zeros(x.shape, device=device, requires_grad=x.is_trained)
            for x in self._entries]
        self._numbers = {x.name: i for i, x in enumerate(self._entries)}
        self._trained = [i for i, x in enumerate(self._entries)
                         if x.is_trained]
        ends = description.piece_ends
        self._pieces = [range(*x) for x in zip([0, *ends], ends)]
        self._awaited: deque[range] = deque()

        # These are in use during a backward pass.
        self._gradients: dict[int, Tensor] = {}
        self._lacking: dict[range, int] = {}  # the gradients of each piece
        self._leaving: deque[tuple[range, Mark]] = deque()
        self._sizes = {piece: sum(self._entries[i].is_trained for i in piece)
                       for piece in self._pieces}
        for piece in self._pieces[1:]:  # the first one is the last to be done
            for i in filter(lambda i: self._entries[i].is_trained, piece):
                value: Any = self._values[i]
                value.register_hook(partial(self._on_gradient, piece, i))

    def expect_parameters(self) -> None:
        self._awaited.extend(self._pieces)

    def __getitem__(self, name: str) -> Tensor:
        i = self._numbers[name]
        while self._awaited and self._awaited[0].start <= i:
            self._channel.receive()
            with torch.no_grad():
                self._copies.read(
                    self._vectors.params.data_ptr(),
                    {k: self._values[k] for k in self._awaited.popleft()})
            self._copies.mark_reads().wait()
        return self._values[i]

    def differentiate(self, result: Tensor,
                      gradient: Tensor | None) -> tuple[Tensor, ...]:
        return tuple(torch.autograd.grad(
            result, [self._values[i] for i in self._trained], gradient))

    def send_gradient(self, result: Tensor, gradient: Tensor | None,
                      meanwhile: Callable[[], None]) -> None:
        """Makes the backward pass, and calls `meanwhile` before each wait."""
        self._lacking = dict(self._sizes)
        self._gradients.update(zip(self._trained,
                                   self.differentiate(result, gradient)))
        for piece in reversed(list(self._lacking)):
            self._write(piece)
        while self._leaving:
            meanwhile()
            self._leaving[0][1].synchronize()
            self._announce()
        self.finish()
        self._gradients.clear()

    def finish(self) -> None:
        self._copies.finish()

    def _on_gradient(self, piece: range, i: int, gradient: Tensor) -> None:
        if piece in self._lacking:
            self._gradients[i] = gradient
            self._lacking[piece] -= 1
            if self._lacking[piece] == 0:
                self._write(piece)

    def _write(self, piece: range) -> None:
        del self._lacking[piece]
        self._copies.write(self._copies.push, {
            i: self._gradients.get(i, self._values[i])
            for i in piece if not self._entries[i].is_frozen})
        self._leaving.append((piece, self._copies.mark_writes()))
        self._announce()

    def _announce(self) -> None:
        while self._leaving and self._leaving[0][1].query():
            piece, _ = self._leaving.popleft()
            self._channel.send(Packet(Kind.PIECE, piece.start))
