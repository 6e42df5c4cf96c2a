# SPDX-License-Identifier: Apache-2.0
"""Which axes of a call's tensors have the rows, one for each sample."""
from __future__ import annotations

from typing import Iterator, Mapping, NamedTuple, Optional, Sequence, Tuple

from torch import Tensor

from .._device.memory import upload

# An axis, and how many of its entries a row has. A tensor without rows has
# None: every part gets all of it, or gives all of it.
Axis = Optional[Tuple[int, int]]


class Plan(NamedTuple):
    """The lead makes it for each kind of call, and tells it to the others."""

    reason: str = ""  # why the call stays whole, in words after "because"
    is_final: bool = False  # its children stay whole, too
    inputs: Sequence[Axis] = ()
    outputs: Sequence[Axis] = ()
    least: int = 1  # rows in a part
    saved: float = 0  # seconds, after all costs
    # The call uses these trained parameters, although its module lacks them.
    # They are given by their numbers in the run.
    further: Sequence[int] = ()


def guess_axes(tensors: Sequence[Tensor]) -> Iterator[list[Axis]]:
    """The rows are on the first or second axis of the first or the largest
    tensor. Another tensor has them on an axis of that size, unless it is a
    square, such as a mask over a sequence that is as long by chance."""
    def find(x: Tensor, axis: int, n: int, spares_squares: bool) -> Axis:
        fitting = [i for i, size in enumerate(x.shape) if size == n]
        if not fitting or spares_squares and list(x.shape) == [n, n]:
            return None
        return axis if axis in fitting else fitting[0], 1

    shaped = [x for x in tensors if x.dim()]
    chosen = shaped[:1] + sorted(shaped, key=Tensor.numel)[-1:]
    guesses = []
    for axis, n in ((i, x.shape[i]) for i in (0, 1) for x in chosen
                    if x.dim() > 2 * i and x.shape[i] > 1):
        for guess in ([(0, 1) if x.shape[:1] == (n,) and not axis else None
                       for x in tensors],
                      [find(x, axis, n, False) for x in tensors],
                      [find(x, axis, n, True) for x in tensors]):
            if any(guess) and guess not in guesses:
                guesses.append(guess)
                yield guess


def count_rows(tensors: Sequence[Tensor], axes: Sequence[Axis]) -> int:
    """0 unless all that have rows have equally many."""
    counts = {x.shape[axis[0]] for x, axis in zip(tensors, axes) if axis}
    return counts.pop() if len(counts) == 1 else 0


def take(x: Tensor, axis: Axis, rows: range) -> Tensor:
    if not axis:
        return x
    return x.narrow(axis[0], rows.start * axis[1], len(rows) * axis[1])


def take_input(x: Tensor, axis: Axis, rows: range) -> Tensor:
    """A leaf with these rows. A module may rely on a contiguous input."""
    part = take(x.detach(), axis, rows)
    part = part.contiguous() if x.is_contiguous() else part
    return part.requires_grad_() if x.requires_grad else part


def resize(shape: Sequence[int], axis: Axis, n_rows: int) -> list[int]:
    return [n_rows * axis[1] if axis and i == axis[0] else size
            for i, size in enumerate(shape)]


def join(like: Tensor, axis: Axis, parts: Mapping[range, Tensor]) -> Tensor:
    """The whole of some parts, with the order in memory that `like` has."""
    shape = resize(like.shape, axis, sum(map(len, parts)))
    order = range(like.dim())[::-1] if like.is_contiguous() else sorted(
        range(like.dim())[::-1], key=like.stride)
    strides, step = [0] * like.dim(), 1
    for i in order:
        strides[i], step = step, step * max(shape[i], 1)
    whole = like.new_empty_strided(shape, strides)
    for rows, x in parts.items():
        take(whole, axis, rows).copy_(upload(x, like))
    return whole
