# SPDX-License-Identifier: Apache-2.0
"""Lets code for equal shares compute the right thing on unequal ones.

Such code takes the plain mean of the workers' losses, finds its own rows at
`rank * len(x)`, and divides its own sum by the count of all, times the number
of workers to undo the mean of the gradients. The values here answer these in
terms of the shares, and are an ordinary tensor or number for everything else.
"""
from __future__ import annotations

from typing import Any, Callable, Mapping, Sequence

from torch import Tensor

from ... import _nested

_MEANS = "mean", "nanmean", "item", "__float__"
_CONVERSIONS = "clone", "cpu", "detach", "double", "float", "to"
_BOUNDS = "clamp", "clamp_min", "clip"

# Gets the other operand of a product or a quotient, and returns the factor.
FindFactor = Callable[[Any], float]


class PerShare(Tensor):
    """Rows that each stand for the samples of a share."""

    rows: Tensor
    samples: Sequence[int]
    find_factor: FindFactor | None  # if their sum is a Total

    @staticmethod
    def of(rows: Tensor, samples: Sequence[int],
           find_factor: FindFactor | None = None) -> Any:
        new: Any = rows.as_subclass(PerShare)
        new.rows, new.samples, new.find_factor = rows, samples, find_factor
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
            return cls.of(result, own.samples, own.find_factor)
        if isinstance(own, cls) and name == "sum" and own.find_factor:
            return Total.of(result, own.find_factor)
        return result


class Total:
    """A sum over the shares, as a tensor or a number. A loss that divides by
    it is right even if its factor for the workers is a plain 1, as a copy of
    their number from before the loop is."""

    value: Any
    find_factor: FindFactor

    @staticmethod
    def of(value: Any, find_factor: FindFactor) -> Any:
        if not isinstance(value, Tensor):
            kind = _WholeTotal if isinstance(value, int) else _RealTotal
            new: Any = kind(value)
        elif value.numel() == 1 and not value.requires_grad:
            new = value.as_subclass(_TensorTotal)
        else:
            return value
        new.value, new.find_factor = value, find_factor
        return new

    def __reduce_ex__(self, protocol: Any) -> Any:
        """A file or a copy gets the plain value."""
        if isinstance(self.value, (int, float)):
            return type(self.value), (self.value,)
        return self.value.__reduce_ex__(protocol)

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (),
                           options: Any = None) -> Any:
        name, given = function.__name__.strip("_"), args
        args, options = _nested.convert(
            (args, options or {}),
            lambda x: x.value if isinstance(x, Total) else x)
        if _divides(name) and len(args) == 2 and isinstance(given[1], Total):
            factor = given[1].find_factor(args[0])
            if factor != 1:
                args = args[0], args[1] / factor
        result = function(*args, **options)
        if given and isinstance(given[0], Total) and _keeps_total(name, given):
            return Total.of(result, given[0].find_factor)
        return result


class _TensorTotal(Total, Tensor):
    pass


class _WholeTotal(Total, int):
    pass


class _RealTotal(Total, float):
    pass


def _divides(name: str) -> bool:
    return name in ("div", "divide", "idiv", "itruediv", "true_divide",
                    "truediv")


def _keeps_total(name: str, args: Sequence[Any]) -> bool:
    """A script may convert a count, keep it from 0, multiply it by the passes
    of a step, or divide it by its copy of the number of workers."""
    if name in (*_CONVERSIONS, *_BOUNDS, "item", "sum"):
        return True
    return len(args) == 2 and type(args[1]) in (int, float) and (
        name in ("add", "mul", "rmul") or _divides(name) and args[1] == 1)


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


class RankOfRole(Rank):
    """It compares and prints as 0 in the lead, and as 1 in the others. So only
    the lead saves under `if rank == 0:`."""

    leads: Callable[[], bool]

    @staticmethod
    def of(rank: int, leads: Callable[[], bool]) -> RankOfRole:
        new = RankOfRole(rank, getattr(rank, "starts", None))
        new.leads = leads
        return new

    def _get_role(self) -> int:
        return int(not self.leads())

    def __bool__(self) -> bool:
        return not self.leads()

    def __eq__(self, n: Any) -> Any:
        return self._get_role() == n

    def __hash__(self) -> int:
        return self._get_role()

    def __ne__(self, n: Any) -> Any:
        return self._get_role() != n

    def __lt__(self, n: Any) -> Any:
        return self._get_role() < n

    def __le__(self, n: Any) -> Any:
        return self._get_role() <= n

    def __gt__(self, n: Any) -> Any:
        return self._get_role() > n

    def __ge__(self, n: Any) -> Any:
        return self._get_role() >= n

    def __repr__(self) -> str:
        return repr(self._get_role())

    def __format__(self, spec: str) -> str:
        return format(self._get_role(), spec)

    def __reduce__(self) -> Any:
        """A copy is a plain number."""
        return int, (int(self),)


def _keep_count(x: Any, scaled: Any) -> Any:
    """A whole number stays one, unless more than rounding is in the way."""
    is_count = type(x) is int and abs(scaled - round(scaled)) < 1e-9
    return round(scaled) if is_count else scaled


class Workers(int):
    """It is 1, but in a product or a quotient it is the number of shares like
    this worker's that a mini-batch has."""

    find_ratio: FindFactor

    def __new__(cls, value: int,
                find_ratio: FindFactor = lambda _: 1.0) -> Workers:
        workers = super().__new__(cls, value)
        workers.find_ratio = find_ratio
        return workers

    def __reduce_ex__(self, protocol: Any) -> Any:
        return int, (int(self),)

    def __mul__(self, x: Any) -> Any:
        return _keep_count(x, x * self.find_ratio(x))

    __rmul__ = __mul__

    def __rtruediv__(self, x: Any) -> Any:
        return x / self.find_ratio(x)

    def __rfloordiv__(self, x: Any) -> Any:
        quotient = _keep_count(x, x / self.find_ratio(x)) // 1
        return int(quotient) if type(x) is int else quotient

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (),
                           options: Any = None) -> Any:
        scales = "mul" in function.__name__ or "div" in function.__name__
        other = next((x for x in args if isinstance(x, Tensor)), None)

        def convert(x: Any) -> Any:
            if not isinstance(x, cls):
                return x
            return x.find_ratio(other) if scales else int(x)

        args, options = _nested.convert((args, options or {}), convert)
        return function(*args, **options)
