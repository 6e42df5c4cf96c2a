# SPDX-License-Identifier: Apache-2.0
"""Gives all workers the learning rates of the lead.

A rate that follows the evaluations, as with ReduceLROnPlateau, goes astray in
a worker that leaves them out or repeats them. So the lead tells the rates of
its own steps, and each worker compares them with those that it had there.
"""
from __future__ import annotations

import math
from typing import Any, Sequence

from torch.optim import Optimizer

_KEPT_STEPS = 1000  # by so many the lead may be behind


class Rates:
    def __init__(self, optimizers: Sequence[Optimizer]) -> None:
        self._optimizers = optimizers
        self._own: dict[int, list[float]] = {}  # by step
        self._told: dict[int, list[float]] = {}  # and not yet compared
        self.last: tuple[int, list[float]] = -1, []

    def _list_groups(self) -> list[dict[str, Any]]:
        return [group for opt in self._optimizers for group in opt.param_groups
                if group.get("lr") is not None]

    def _read(self) -> list[float]:
        return [float(group["lr"]) for group in self._list_groups()]

    def hear(self, step: int, rates: list[float]) -> None:
        self._told[step] = rates

    def begin_update(self, step: int) -> None:
        """Comes before the first update of each step, own or skipped."""
        self._own[step] = self._read()
        self._own.pop(step - _KEPT_STEPS, None)
        due = [self._pair(x) for x in sorted(self._told) if x <= step]
        pairs: list[tuple[float, float]] = next(filter(None, due[::-1]), [])
        if not all(math.isclose(*pair) for pair in pairs):
            for group, (told, own) in zip(self._list_groups(), pairs):
                group["lr"] *= told / own if own else 1
            self._own = {step: self._read()}
        self.last = step, self._own[step]

    def _pair(self, step: int) -> list[tuple[float, float]]:
        return list(zip(self._told.pop(step), self._own.get(step, ())))
