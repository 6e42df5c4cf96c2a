# SPDX-License-Identifier: Apache-2.0
"""Copies chosen tensors to the push and from a sum. The device holds no second
vector, so that a small GPU has its memory for its share."""
from __future__ import annotations

from functools import lru_cache
from typing import Mapping, NamedTuple, Protocol

import torch
from torch import Tensor

from .._error import Error
from .._patch.pytorch import copy_all
from .vector import Vector, Vectors

# Marks the rows that a sparse gradient lacks, which an optimizer treats
# otherwise than rows of zeros. A sum is -0 only if all its terms are.
_ABSENT = -0.0
_FEW_FLOATS = 1 << 20  # the size of a temporary
# So many choices of tensors are remembered, as most steps repeat the last.
_N_CHOICES = 32
_N_VECTORS = 8


def _count_rows(view: Tensor) -> int:
    return max(_FEW_FLOATS * len(view) // view.numel(), 1)


class _Choice(NamedTuple):
    """Some tensors of a vector."""

    views: list[Tensor]
    sizes: list[int]


class Mark(Protocol):
    """A place in the work of the device, like an event of CUDA."""

    def query(self) -> bool: ...
    def synchronize(self) -> None: ...

    def wait(self) -> None:
        """The device's next work waits for it, and the host does not."""


def await_mark(mark: Mark) -> None:
    """For a mark that the device has mostly passed."""
    if not mark.query():
        mark.synchronize()


class _Passed:
    def query(self) -> bool:
        return True

    def synchronize(self) -> None:
        pass

    def wait(self) -> None:
        pass


class Mapped:
    """Its copies are done when they return, but those of a subclass only after
    `finish` or a mark. The tensors are real, and autograd must not record the
    copies."""

    is_asynchronous = False

    def __init__(self, client: Vectors) -> None:
        self._client = client
        self.push = client.memory.push  # the address of its floats
        self._shapes = [tuple(shape) for _, shape in client.layout]
        self._choose = lru_cache(maxsize=_N_CHOICES)(self._make_choice)
        self._vectors = lru_cache(maxsize=_N_VECTORS)(
            lambda address: Vector(client, address))

    def views(self, address: int) -> list[Tensor]:
        return self._vectors(address).views

    def write(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        """Copies dense tensors, behind the device's work so far."""
        copy_all(self._check(address, tensors).views, list(tensors.values()))

    def write_rows(self, address: int, i: int, tensor: Tensor,
                   rows: slice) -> None:
        self._check(address, {i: tensor})
        self.views(address)[i][rows].copy_(tensor[rows])

    def write_sparse(self, address: int, i: int, tensor: Tensor) -> None:
        view = self.views(address)[i]
        sparse = tensor.detach().to("cpu", torch.float32).coalesce()
        view.fill_(_ABSENT)
        view[tuple(sparse.indices())] = sparse.values().to(view.dtype) + 0.0

    def follow_work(self) -> None:
        """Later reads wait for the device's work so far. Without this call the
        caller must know that the device is done with their tensors."""

    def read(self, address: int, tensors: Mapping[int, Tensor]) -> None:
        copy_all(list(tensors.values()),
                 self._choose(address, tuple(tensors)).views)

    def read_rows(self, address: int, i: int, tensor: Tensor,
                  rows: slice) -> None:
        tensor[rows].copy_(self.views(address)[i][rows])

    def read_sparse(self, address: int, i: int, like: Tensor) -> Tensor:
        """A tensor with the rows that the push of any worker has had."""
        view = self.views(address)[i]
        rows = torch.cat([
            ((x != 0) | ~x.signbit()).view(len(x), -1).any(1)
            for x in view.chunk(len(view) // _count_rows(view) + 1)
        ]).nonzero().t()
        return torch.sparse_coo_tensor(rows, view[rows[0]], view.shape,
                                       check_invariants=True).to(like)

    def add(self, address: int, i: int, tensor: Tensor) -> None:
        """Adds a tensor of the vector to `tensor`, a few rows at a time."""
        view = self.views(address)[i]
        if view.dim() == 0:
            view, tensor = view[None], tensor[None]
        n_rows = _count_rows(view)
        for first in range(0, len(view), n_rows):
            rows = slice(first, first + n_rows)
            tensor[rows].add_(view[rows].to(tensor.dtype).to(tensor.device))

    def mark_work(self) -> Mark:
        """Returns the place behind the device's computing so far."""
        return _Passed()

    def mark_writes(self) -> Mark:
        """The push has the writes so far once the host has seen it passed."""
        return _Passed()

    def mark_reads(self) -> Mark:
        """The tensors have the reads so far in the work behind its `wait`."""
        return _Passed()

    def finish(self) -> None:
        """Waits for the copies, and for all other work of the device."""

    def _make_choice(self, address: int, numbers: tuple[int, ...]) -> _Choice:
        views = [self.views(address)[i] for i in numbers]
        return _Choice(views, list(map(Tensor.numel, views)))

    def _check(self, address: int, tensors: Mapping[int, Tensor]) -> _Choice:
        """Returns their places in the push. A copy would broadcast a tensor
        that a script has shrunk. Sizes are quicker to compare than shapes."""
        choice = self._choose(address, tuple(tensors))
        if list(map(Tensor.numel, tensors.values())) != choice.sizes:
            self._check_shapes(tensors)
        return choice

    def _check_shapes(self, tensors: Mapping[int, Tensor]) -> None:
        for i, tensor in tensors.items():
            if tensor.shape != self._shapes[i]:
                raise Error(
                    f"a tensor of the shape {list(self._shapes[i])} has "
                    f"become {list(tensor.shape)}")
