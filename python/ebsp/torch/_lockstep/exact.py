# SPDX-License-Identifier: Apache-2.0
"""Tests whether the cut of a mini-batch leaves a trainer's gradient as it is.

The loss is computed on the whole mini-batch and on two unequal parts, without
dropout. Only the last parameters get a gradient, so the test costs about two
forward passes.
"""
from __future__ import annotations

import contextlib
import enum
import math
from typing import Any, Callable, Iterator, NamedTuple, Sequence

import torch
from torch import Tensor
from torch.nn import Module, SyncBatchNorm

from ... import _nested
from ..._generators import Generators, are_equal
from ..._libraries import pytorch
from ..._lockstep.collectives import Collectives
from ..._lockstep.cuts import Cut
from ..._lockstep.feeds import find_rows, take_rows
from . import traces
from .divisors import Divisors, Rehearsal

# A weight and its bias; more if the loss does not use these, as in a pooler.
_N_PARAMETERS = 2, 8, 32
# With 32 bits; on a GPU, which may multiply with ten (TF32); and with 16 bits.
_ROUNDING, _GPU_ROUNDING, _HALF_ROUNDING = 1e-4, 5e-3, 3e-2
_CLEAR = 10  # times rounding; a smaller difference is no reason to act


class Outcome(enum.Enum):
    EXACT = enum.auto()
    CORRECTED = enum.auto()  # exact at the price of a round trip: divisors.py
    CHANGED = enum.auto()
    SLIGHT = enum.auto()  # the change is little more than rounding
    GATHERS = enum.auto()  # the loss uses collectives, which a part lacks
    UNTESTABLE = enum.auto()


class Pass(NamedTuple):
    """A pass that a trainer is about to make."""

    model: Module
    # The loss of some rows, and what it is a mean over if not over these.
    compute: Callable[[Any], tuple[Tensor, float | None]]
    batch: Any
    is_half: bool  # it computes with numbers of 16 bits
    owners: Sequence[object] = ()  # whose attributes `compute` may change
    # Does with rows from the loader what the trainer has done with `batch`.
    prepare: Callable[[Any], Any] = lambda rows: rows
    # Its loss is known to depend on the whole mini-batch, if only by too
    # little for the test.
    is_coupled: bool = False


class _Unused(Exception):
    """The loss depends on none of the parameters that get a gradient."""


class _Result(NamedTuple):
    loss: Tensor
    gradient: Tensor
    weight: float


def find_batch_norm(model: Module) -> str | None:
    """The name of a layer that normalizes by the samples of its share."""
    return next((pytorch.plain_name(name) for name, x in model.named_modules()
                 if pytorch.is_batch_norm(x)
                 and not isinstance(x, SyncBatchNorm)
                 and (x.training or x.running_mean is None)), None)


class CutTest:
    """It leaves the generators and the script's objects as they were."""

    def __init__(self, own: Pass, size: int, load: Callable[[range], Any],
                 generators: Generators, collectives: Collectives,
                 divisors: Divisors) -> None:
        """The pass has `size` samples. `load` gets some of them anew."""
        self._pass, self._size, self._load = own, size, load
        self._generators, self._collectives = generators, collectives
        self._divisors, self._seeds = divisors, generators.save()
        # A collator may make two rows of a sample, or one row of all.
        self._has_rows = set(map(len, find_rows(own.batch))) == {size}
        self._trained: list[Tensor] = [x for x in own.model.parameters()
                                       if x.requires_grad]
        self._last: list[Tensor] = []  # which get a gradient
        if own.is_half or any(x.element_size() < 4 for x in self._trained):
            self._limit = _HALF_ROUNDING
        else:
            is_cpu = self._trained[-1].device.type == "cpu"
            self._limit = _ROUNDING if is_cpu else _GPU_ROUNDING

    def run(self) -> Outcome:
        if self._pass.is_coupled:
            return Outcome.CHANGED
        return self._try(keeps_modes=True) or self._try(keeps_modes=False) or (
            Outcome.UNTESTABLE)

    def _try(self, keeps_modes: bool) -> Outcome | None:
        """With `keeps_modes` the script's own modules go on training, because
        they may add a term only then. None if that makes them fail, or draw
        random numbers."""
        model = self._pass.model
        own = [x for x in model.modules()
               if keeps_modes and x.training and traces.has_own_code(x)]
        if keeps_modes and not own:
            return None
        with self._generators.swapped(dict(self._seeds)), traces.leaving_none(
                [*model.modules(), *self._pass.owners]):
            model.eval()
            for x in own:
                x.training = True
            for n in _N_PARAMETERS:
                self._last = self._trained[-n:]
                try:
                    with _freezing(self._trained[:-n]):
                        outcome = self._compare()
                except _Unused:
                    continue
                except Exception:  # it may rely on the size of its input
                    return None
                has_drawn = not are_equal(self._seeds, self._generators.save())
                is_clear = outcome in (Outcome.EXACT, Outcome.CORRECTED)
                return None if own and has_drawn and not is_clear else outcome
        return None

    def _compare(self) -> Outcome:
        border = self._size * 3 // 4
        with self._collectives.alone(), self._divisors.rehearsing() as means:
            whole = self._differentiate(range(self._size), means)
            one = self._differentiate(range(border), means)
            other = self._differentiate(range(border, self._size), means)
        m, n = one.weight, other.weight
        loss, gradient = ((m * a + n * b) / (m + n)
                          for a, b in zip(one[:2], other[:2]))
        found = (self._measure(whole.gradient, gradient)
                 + self._measure(whole.loss, loss))
        if not math.isfinite(found):
            return Outcome.UNTESTABLE
        if found > 1:
            return self._explain(whole, found)
        return Outcome.CORRECTED if means.has_corrected else Outcome.EXACT

    def _measure(self, a: Tensor, b: Tensor) -> float:
        """The relative difference, as a multiple of what rounding can cause.
        """
        norm = float(a.square().sum().sqrt()) or 1
        return float(torch.dist(a, b)) / norm / self._limit

    def _explain(self, whole: _Result, found: float) -> Outcome:
        """The cut is to blame only if the loader gives a sample the same way
        again, and if the results of collectives serve only for logs."""
        if not self._has_rows:
            with self._generators.swapped(self._generators.save()):
                self._generators.diverge()
                again = self._load_rows(range(self._size))
            if not self._gives(whole.loss, again):
                return Outcome.UNTESTABLE
        if not self._gives(whole.loss, self._take(range(self._size)),
                           lambda x: _nested.convert(x, _distort,
                                                     keeps_mappings=True)):
            return Outcome.GATHERS
        return Outcome.SLIGHT if found < _CLEAR else Outcome.CHANGED

    def _gives(self, loss: Tensor, batch: Any,
               answer: Callable[[Any], Any] = lambda x: x) -> bool:
        """Whether the pass has this loss again with these rows and answers."""
        with contextlib.suppress(Exception), self._collectives.alone(answer), (
                self._generators.swapped(dict(self._seeds))):
            again = self._pass.compute(batch)[0]
            return self._measure(loss, again.detach().float()) <= 1
        return False

    def _take(self, rows: range) -> Any:
        """A trainer may take entries out of the containers that it gets."""
        if self._has_rows:
            return take_rows(self._pass.batch,
                             Cut(0, (), self._size, {}, rows, len(rows)))
        if len(rows) < self._size:
            return self._load_rows(rows)
        return _nested.convert(self._pass.batch, lambda x: x,
                               keeps_mappings=True)

    def _load_rows(self, rows: range) -> Any:
        return self._pass.prepare(self._load(rows))

    def _differentiate(self, rows: range, means: Rehearsal) -> _Result:
        loss, given = self._pass.compute(self._take(rows))
        if not loss.requires_grad:
            raise _Unused
        weight = len(rows) if given is None else given
        means.settle(weight, is_whole=len(rows) == self._size, results=[loss])
        parts = torch.autograd.grad(loss, self._last, allow_unused=True)
        gradient = torch.cat([x.flatten() for x in parts if x is not None]
                             or [loss.detach().new_zeros(1)]).float()
        loss = loss.detach().float()
        if weight == 0:  # its loss may be NaN, and a run leaves it out
            loss, gradient = torch.zeros_like(loss), torch.zeros_like(gradient)
        return _Result(loss, gradient, weight)


def _distort(x: Any) -> Any:
    if isinstance(x, Tensor) and x.dtype is torch.bool:
        return ~x
    return x * x + 1 if isinstance(x, (Tensor, int, float)) else x


@contextlib.contextmanager
def _freezing(parameters: list[Tensor]) -> Iterator[None]:
    """Their layers then keep no activations. A model that evaluates makes no
    checkpoints, and would need more memory than in training."""
    try:
        for x in parameters:
            x.requires_grad_(False)
        yield
    finally:
        for x in parameters:
            x.requires_grad_(True)
