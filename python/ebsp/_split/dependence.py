# SPDX-License-Identifier: Apache-2.0
"""Tests whether some rows of a call, or their gradients, depend on the others.

A part is rounded otherwise than the whole call, and with 16 bits that hides a
weak dependence. So these tests keep the shapes, and change the other rows.
Then the rows round alike, unless the call chooses other functions for them.
"""
from __future__ import annotations

import math
from functools import partial
from typing import Sequence

import torch
from torch import Tensor

from .._sync.torch.recorder import Recorder, project
from .plans import Plan, count_rows, take, take_input
from .trials import Failure, Gradient, Trial, Trials, are_alike

KEEPS = "it keeps something of its rows"
_MIXES = "a row of its output depends on the other rows"
_MIXES_BACK = "its parts give other gradients than the whole call"
# Other rounding may open other ReLUs, and so change a norm by this part.
_LOOSE = 0.25
_FLOOR = 0.1  # of the whole gradient, which a small one is measured against


class Dependence:
    def __init__(self, trials: Trials, tensors: Sequence[Tensor], plan: Plan,
                 rounding: float) -> None:
        self._trials, self._tensors, self._plan = trials, tensors, plan
        self._rounding = rounding

    def _take(self, rows: range, replaced: range = range(0)) -> list[Tensor]:
        """The arguments for some first rows. Those that are `replaced` become
        copies of their neighbour."""
        found, i = [], replaced.start - 1 if replaced.start else replaced.stop
        for x, axis in zip(self._tensors, self._plan.inputs):
            y = take_input(x, axis, rows).detach().clone()
            if axis:
                take(y, axis, replaced).copy_(
                    take(x.detach(), axis, range(i, i + 1)))
            found.append(y.requires_grad_(x.requires_grad))
        return found

    def test_rows(self, whole: Trial) -> Trial:
        """Returns a trial in which only the last rows have stayed. A device
        may add in no fixed order."""
        def are_same(other: Trial, rounding: float) -> bool:
            return len(other.outputs) == len(whole.outputs) and all(
                x.shape == y.shape and are_alike(
                    take(x, axis, kept), take(y, axis, kept), rounding)
                for x, y, axis in zip(other.outputs, whole.outputs,
                                      self._plan.outputs))

        n = count_rows(self._tensors, self._plan.inputs)
        kept = range(n - self._plan.least, n)
        changed = self._trials.make(self._take(range(n), range(kept.start)))
        if not are_same(changed, 0) and (
                not are_same(changed, self._rounding)
                or changed.trace == whole.trace
                and are_same(self._trials.make(self._tensors), 0)):
            raise Failure(_MIXES)
        return changed

    def test_gradients(self, parameters: Sequence[Tensor]) -> None:
        """Only the outputs of the first rows get a gradient. What follows from
        it has to be in proportion to it, whichever rows come behind them, and
        whether any do."""
        def make(factor: float, *rows: range) -> Trial:
            return self._trials.make(self._take(*rows),
                                     partial(self._derive, parameters, factor))

        first, both = range(self._plan.least), range(2 * self._plan.least)
        if any(_measure(x) > 0 for x in make(0, first).gradient.values()):
            raise Failure("its backward pass adds a gradient of its own")
        usual = make(1, both)
        for other in make(1, first), make(2, both, both[len(first):]):
            if self._differ(usual, other):
                raise Failure(_MIXES_BACK)
            if not are_alike(other.changes, usual.changes, self._rounding):
                raise Failure(KEEPS)

    def _derive(self, parameters: Sequence[Tensor], factor: float,
                inputs: Sequence[Tensor],
                outputs: Sequence[Tensor]) -> Gradient:
        """The script may use a cached part of the graph."""
        plan, generator = self._plan, torch.Generator().manual_seed(0)
        first = range(plan.least)
        rest = range(plan.least, count_rows(inputs, plan.inputs))
        given = {x: torch.zeros_like(x) for x in outputs if x.requires_grad}
        for x, axis in zip(outputs, plan.outputs):
            if axis and x in given:
                rows = take(given[x], axis, first)
                rows.copy_(factor * torch.randn(rows.shape, device="cpu",
                                                generator=generator))
        recorder = Recorder({str(i): x for i, x in enumerate(parameters)})
        found = recorder.gradient
        with recorder.recording():
            torch.autograd.backward(list(given), list(given.values()),
                                    retain_graph=True)
            for i, (x, axis) in enumerate(zip(inputs, plan.inputs)):
                if x.grad is not None:
                    found[f"first {i}"] = project(take(x.grad, axis, first))
                    found[f"rest {i}"] = project(take(x.grad, axis, rest))
        return {name: x / (factor or 1) for name, x in found.items()}

    def _differ(self, a: Trial, b: Trial) -> bool:
        """An overflow shows nothing."""
        def differs(x: Tensor, y: Tensor) -> bool:
            size = max(_measure(x), _measure(y)) + floor
            if a.trace == b.trace:
                return _measure(x - y) > self._rounding * size
            return abs(_measure(x) - _measure(y)) > _LOOSE * size

        floor = _FLOOR * math.hypot(*map(_measure, a.gradient.values()))
        zero = torch.zeros((), device="cpu")
        return any(differs(a.gradient.get(x, zero), b.gradient.get(x, zero))
                   for x in {*a.gradient, *b.gradient})


def _measure(x: Tensor) -> float:
    return float(torch.linalg.vector_norm(x))
