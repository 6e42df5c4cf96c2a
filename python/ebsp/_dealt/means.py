# SPDX-License-Identifier: Apache-2.0
"""ebsp.mean where mini-batches are dealt."""
from __future__ import annotations

from collections import Counter
from types import FrameType
from typing import Any, Iterator

from .. import _abi, _nested
from .._digest import digest
from .._error import warn
from .loop import Loop

_PART = _abi.MAX_ADDENDS - 1  # the weight travels with each part
# Inside an epoch a fast worker may well be the only one for a few steps.
_LONELY_CALLS = 32


class Means:
    """The workers take different numbers of steps, so calls cannot be matched
    by counting them. They are matched by their line in the script."""

    def __init__(self, loop: Loop) -> None:
        self._loop = loop
        self._place = (0, 0)  # epoch and samples of the last call
        self._calls: Counter[int] = Counter()  # at that place, by line
        self._samples: dict[int, int] = {}  # at the last call, by key
        self._lonely: Counter[int] = Counter()  # calls in a row, by key

    def mean(self, x: Any, caller: FrameType) -> Any:
        worker = self._loop.worker
        if worker.is_late and not worker.samples:  # it skips this epoch
            return x
        numbers = _flatten(x)
        key = self._make_key(caller.f_lineno, len(numbers))
        weight = worker.samples - self._samples.get(key, 0)
        self._samples[key] = worker.samples
        means, workers = [], 0
        for at in range(0, len(numbers), _PART):
            # A worker without samples may have NaN for its mean.
            part = [weight and weight * number
                    for number in numbers[at:at + _PART]]
            (total, *sums), workers = worker.client.add_up(
                digest([key, at]), self._loop.epoch, [weight, *part])
            means += ([number / total for number in sums] if total
                      else numbers[at:at + _PART])
        self._check_company(key, workers, caller)
        return _rebuild(x, iter(means))

    def _make_key(self, line: int, size: int) -> int:
        place = self._loop.epoch, self._loop.worker.samples
        if place != self._place:
            self._place = place
            self._calls.clear()
        self._calls[line] += 1
        return digest([line, self._calls[line], size])

    def _check_company(self, key: int, workers: int,
                       caller: FrameType) -> None:
        is_lonely = workers == 1 and self._loop.worker.client.order.workers > 1
        self._lonely[key] = self._lonely[key] + 1 if is_lonely else 0
        if self._lonely[key] >= (1 if self._loop.is_between_epochs()
                                 else _LONELY_CALLS):
            warn(f"{caller.f_code.co_filename}:{caller.f_lineno}: ebsp.mean() "
                 "has only this worker's value, because the others are not at "
                 "this line: call it in all workers, and use -p bsp or -p "
                 "balance for an exact mean")


def _flatten(x: Any) -> list[float]:
    """The numbers in `x`, in the order in which _rebuild takes them."""
    numbers: list[float] = []

    def add(leaf: Any) -> None:
        if hasattr(leaf, "tolist"):
            _nested.convert(leaf.tolist(), add)
        else:
            numbers.append(float(leaf))

    _nested.convert(x, add)
    return numbers


def _rebuild(like: Any, numbers: Iterator[float]) -> Any:
    """The reverse of _flatten. Arrays of integers become floats."""
    def take(leaf: Any) -> Any:
        if not hasattr(leaf, "tolist"):
            return next(numbers)
        values, real = _nested.convert(leaf.tolist(), take), leaf * 1.0
        if hasattr(real, "new_tensor"):
            return real.new_tensor(values)
        return real.dtype.type(values)

    return _nested.convert(like, take)
