# SPDX-License-Identifier: Apache-2.0
"""Lets code for equal shares compute the right thing on unequal ones.

Such code takes the plain mean of the workers' losses, finds its own rows at
`rank * len(x)`, and multiplies by the number of workers to undo the mean of
the gradients. The values here answer these three in terms of the shares, and
are an ordinary tensor or integer for everything else.
"""
from __future__ import annotations

from typing import Any, Mapping, Sequence

from torch import Tensor

from ... import _nested

_MEANS = "mean", "nanmean", "item", "__float__"
_CONVERSIONS = "clone", "cpu", "detach", "double", "float", "to"


class PerShare(Tensor):
    """Rows that each stand for the samples of a share."""

    rows: Tensor
    samples: Sequence[int]

    @staticmethod
    def of(rows: Tensor, samples: Sequence[int]) -> Any:
        new: Any = rows.as_subclass(PerShare)
        new.rows, new.samples = rows, samples
        return new

    def average(self, skips_nan: bool = False) -> Tensor:
        """The mean of the rows, by their samples."""
        rows = self.rows * 1.0
        weights = rows.new_tensor(self.samples).view(
            -1, *[1] * (rows.dim() - 1))
        if skips_nan:
            rows, weights = rows.nan_to_num(), weights * ~rows.isnan()
        return (rows * (weights / weights.sum(0))).sum(0)

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (),
                           options: Any = None) -> Any:
        name, own = function.__name__, args[0] if args else None
        if (isinstance(own, cls) and name in _MEANS and len(args) == 1
                and not options):
            return function(own.average(skips_nan=name == "nanmean"))
        args, options = _nested.convert(
            (args, options or {}),
            lambda x: x.rows if isinstance(x, cls) else x)
        result = function(*args, **options)
        if isinstance(own, cls) and name in _CONVERSIONS:
            return cls.of(result, own.samples)
        return result


class Rank(int):
    """Multiplied by the number of the own rows, it gives where they begin in
    what was gathered; plus 1, where they end."""

    starts: Mapping[int, int]
    added: int

    def __new__(cls, value: int, starts: Mapping[int, int] | None = None,
                added: int = 0) -> Rank:
        rank = super().__new__(cls, value)
        rank.starts, rank.added = starts or {}, added
        return rank

    def __add__(self, n: Any) -> Any:
        if type(n) is not int:
            return int(self) + n
        return Rank(int(self) + n, self.starts, self.added + n)

    def __mul__(self, n: Any) -> Any:
        if type(n) is not int or n not in self.starts:
            return int(self) * n
        return self.starts[n] + self.added * n

    __radd__, __rmul__ = __add__, __mul__


class Workers(int):
    """It is 1, but in a product or a quotient it is the number of shares like
    this worker's that a mini-batch has."""

    ratio: float

    def __new__(cls, value: int, ratio: float = 1.0) -> Workers:
        workers = super().__new__(cls, value)
        workers.ratio = ratio
        return workers

    def __mul__(self, x: Any) -> Any:
        product = x * self.ratio
        is_count = type(x) is int and abs(product - round(product)) < 1e-9
        return round(product) if is_count else product

    __rmul__ = __mul__

    def __rtruediv__(self, x: Any) -> Any:
        return x / self.ratio

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (),
                           options: Any = None) -> Any:
        scales = "mul" in function.__name__ or "div" in function.__name__

        def convert(x: Any) -> Any:
            if not isinstance(x, cls):
                return x
            return x.ratio if scales else int(x)

        args, options = _nested.convert((args, options or {}), convert)
        return function(*args, **options)
