# SPDX-License-Identifier: Apache-2.0
"""The test of the cut: is the gradient of some samples the weighted gradient
of their two parts?

`ebsp check` (_proof/) and the trainers (_checks/torch/exact.py) make the
passes. This module judges them, and names the cause of a difference.
"""
from __future__ import annotations

import contextlib
import enum
import math
from typing import Any, Callable, Dict, NamedTuple, Sequence

from .. import _advice, _nested
from .._data.feeds import find_rows, is_rows

# Arrays or tensors by their parameter's name, or linear projections of these.
Gradient = Dict[str, Any]
LOSS = "the loss"  # a Gradient may have its value under this name

# So many times the measured rounding is tolerated in the whole gradient, and
# in one tensor, whose few numbers may round alike by chance.
_MARGIN, _TENSOR_MARGIN = 2.5, 30
_CLEAR = 3  # times the tolerance; a smaller difference is no reason to act
_MOST_ROUNDING = 0.25  # a larger relative difference never passes
_MOST_LEFT = 0.25  # of a difference, by the weights that explain it


class Kind(enum.IntEnum):
    """The passes of a comparison."""

    WHOLE = 0
    AGAIN = 1  # the same once more
    # The same with other rounding errors, which lean to opposite sides.
    UP = 2
    DOWN = 3
    FIRST = 4  # the two parts
    SECOND = 5


class Trial(NamedTuple):
    """The pass under way."""

    number: int  # the pass of the kind WHOLE has `number - kind`
    rows: range  # of the samples that are compared
    size: int  # counts all of these

    @property
    def kind(self) -> Kind:
        return Kind(self.number % len(Kind))


class Cause(enum.Enum):
    """Why a cut may change the gradient, in words that can follow "because".
    `ebsp check` reports the name in lower case."""

    SUMMED_LOSS = "the loss is a sum over the samples"
    MEAN_LOSS = "the loss is a mean over the samples, and not a sum"
    TOKEN_MEAN = "the loss is a mean over something else than samples"
    COUPLED_SAMPLES = ("the loss of a mini-batch is not the mean of the "
                       "losses of its shares")
    CARRIED_STATE = "the script carries state from one mini-batch to the next"
    NOISE = "the step draws random numbers, which hide any other cause"
    SLIGHT = "cutting changes the gradient by little more than rounding"
    # Only a trainer finds the following ones.
    FAILED = "the loss cannot be computed on a part of a mini-batch"
    GATHERS = "the loss gathers from all workers"
    LOADING = "the loader gives a sample another way each time"
    SECOND_DERIVATIVE = "the loss has a second derivative of a BatchNorm"
    MEMORY = "a worker has too little memory to test cut mini-batches"


# With these a cut gives another model. With any other the run cannot tell.
CERTAIN = Cause.SUMMED_LOSS, Cause.TOKEN_MEAN, Cause.COUPLED_SAMPLES


class Remedy(NamedTuple):
    for_loop: str = _advice.WINDOWS
    for_trainer: str = _advice.ACCUMULATE


_RESET = "reset a hidden state for each mini-batch"
_USE_FLOAT32 = "to tell a small cause from rounding, check once in float32"
_SUM = 'write `ebsp.join(..., reduction="sum")`'
REMEDIES = {
    **dict.fromkeys(Cause, Remedy()),
    Cause.SUMMED_LOSS: Remedy(_SUM),
    Cause.MEAN_LOSS: Remedy('remove reduction="sum" from ebsp.join'),
    Cause.TOKEN_MEAN: Remedy(
        "call `ebsp.weigh(n)` before backward(), where n is its divisor; see "
        "ebsp-troubleshooting(7)"),
    Cause.COUPLED_SAMPLES: Remedy(
        "use `ebsp.windows(loader, N)` or -p bsp; with accelerate, "
        "`--mini-batches whole`"),
    Cause.CARRIED_STATE: Remedy(
        f"{_RESET}, or use -p bsp; see ebsp-troubleshooting(7)",
        f"{_RESET}, and count steps with the trainer's global_step"),
    Cause.NOISE: Remedy(
        "noise does no harm in a run; to rule out other causes, check once "
        "without it"),
    Cause.SLIGHT: Remedy(_USE_FLOAT32, _USE_FLOAT32),
}


class Precision(NamedTuple):
    """The relative differences that pass without a measurement."""

    of_cut: float
    of_repeat: float
    is_measurable: bool = True  # the passes UP and DOWN round differently


class Measured(NamedTuple):
    """What a backward pass has given."""

    gradient: Gradient
    weight: float  # its samples, or what else its loss is a mean over
    precision: Precision
    is_noisy: bool = False  # random numbers were drawn for it

    @property
    def norm(self) -> float:
        return _norm(self.gradient)


class Result(NamedTuple):
    cause: Cause | None  # None if rounding explains the difference
    difference: float  # relative to the norm of the gradient
    name: str  # of the parameter that differs most


def _measure(row: Any) -> int:
    """Counts the values that differ from the last one, unlike padding."""
    parts = _nested.find(row, lambda x: is_rows(x) or isinstance(x, str))
    return sum(sum(a != b for a, b in zip(x, x[1:])) if isinstance(x, Sequence)
               else int((x[1:] != x[:-1]).sum()) for x in parts)


def measure_pairs(batch: Any, size: int) -> list[int]:
    """For each two neighbouring rows, how much shorter both are than the
    longest one. Code that depends on the longest row shows only on a part that
    lacks such a row, and a large part seldom does."""
    lengths = [0] * size
    for x in find_rows(batch):
        with contextlib.suppress(Exception):  # such as a sparse tensor
            if len(x) == size:
                lengths = [n + _measure(row) for n, row in zip(lengths, x)]
    longest = max(lengths, default=0)
    return [longest - max(x) for x in zip(lengths, lengths[1:])] or [0]


def _dot(a: Gradient, b: Gradient) -> float:
    return sum(float((a[name] * b[name]).sum())
               for name in a if name in b and name != LOSS)


def _norm(gradient: Gradient) -> float:
    return math.sqrt(_dot(gradient, gradient))


def _norm_of(gradient: Gradient, name: str) -> float:
    return math.sqrt((gradient[name] ** 2).sum()) if name in gradient else 0


def _subtract(whole: Measured, parts: Sequence[Measured],
              weights: Sequence[float] = (1,)) -> Gradient:
    rest = dict(whole.gradient)
    for part, weight in zip(parts, weights):
        for name, x in part.gradient.items():
            rest[name] = rest.get(name, 0) - weight * x
    return rest


def _describe(cause: Cause | None, whole: Measured, rest: Gradient) -> Result:
    return Result(cause, _norm(rest) / (whole.norm or 1),
                  max(rest, key=lambda x: _norm_of(rest, x), default=""))


def _find_excess(whole: Measured, rest: Gradient,
                 roundings: Sequence[Gradient]) -> float:
    """The difference `rest`, as a multiple of the tolerance. Each tensor also
    counts by itself, because Adam takes full steps on a small gradient."""
    norm, least = whole.norm or 1, whole.precision.of_cut
    tolerance = max([least, *(_MARGIN * _norm(x) / norm for x in roundings)])
    excess = _norm(rest) / norm / tolerance
    for name in rest if whole.precision.is_measurable else ():
        rounding = max([0, *(_norm_of(x, name) for x in roundings)])
        relative = _CLEAR * (least if name == LOSS else tolerance)
        excess = max(excess, _norm_of(rest, name) / (
            _TENSOR_MARGIN * rounding + least / 100 * norm
            + relative * _norm_of(whole.gradient, name)))
    return excess


def _fit_mean(whole: Measured, first: Measured,
              second: Measured) -> tuple[float, float]:
    """The weights that add up to 1 and come nearest to the whole."""
    span = _subtract(first, [second])
    weight = _dot(_subtract(whole, [second]), span) / (_dot(span, span) or 1)
    return weight, 1 - weight


def compare_repeat(whole: Measured, again: Measured) -> Result | None:
    """None if the same samples have given the same gradient again."""
    found = _describe(Cause.CARRIED_STATE, whole, _subtract(whole, [again]))
    return found if found.difference > whole.precision.of_repeat else None


def compare(get: Callable[[Kind], Measured], is_sum: bool = False) -> Result:
    """It asks only for the passes that it needs, and for each at most once.
    Their gradients must be finite."""
    whole, *parts = map(get, (Kind.WHOLE, Kind.FIRST, Kind.SECOND))
    mean = [x.weight / (sum(x.weight for x in parts) or 1) for x in parts]
    rest = _subtract(whole, parts, (1, 1) if is_sum else mean)
    found = _describe(None, whole, rest)
    if _find_excess(whole, rest, []) <= 1:
        return found
    # What changes from pass to pass must not be measured as rounding.
    if carried := compare_repeat(whole, get(Kind.AGAIN)):
        return carried
    roundings = []
    for kind in Kind.UP, Kind.DOWN:
        roundings.append(_subtract(whole, [get(kind)]))
        excess = _find_excess(whole, rest, roundings)
        if excess <= 1 and found.difference <= _MOST_ROUNDING:
            return found
    if (excess < _CLEAR and found.difference <= _MOST_ROUNDING
            and whole.precision.is_measurable):
        return found._replace(cause=Cause.SLIGHT)
    for cause, weights, allows_noise in (
            (Cause.MEAN_LOSS, mean, True) if is_sum
            else (Cause.SUMMED_LOSS, (1, 1), True),
            (Cause.TOKEN_MEAN, _fit_mean(whole, *parts), False)):
        left = _subtract(whole, parts, weights)
        if _norm(left) < _MOST_LEFT * _norm(rest) and (
                allows_noise and whole.is_noisy
                or _find_excess(whole, left, roundings) <= 1):
            return found._replace(cause=cause)
    return found._replace(
        cause=Cause.NOISE if whole.is_noisy else Cause.COUPLED_SAMPLES)
