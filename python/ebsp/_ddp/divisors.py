# SPDX-License-Identifier: Apache-2.0
"""Gives each sample of a cross entropy the divisor that it has under torchrun.

That is the divisor of the whole mini-batch that a rank has drawn, whose
samples may now be in several shares. So the ranks tell each other what each
sample adds to it, and a hook scales the gradient of each one's scores.
"""
from __future__ import annotations

import math
from collections import deque
from dataclasses import dataclass
from typing import Any, Callable

import torch
from torch import Tensor

from .. import _abi
from .._advice import EQUAL_SHARES
from .._group.group import Group
from .._patch import losses
from .._patch.losses import Labels
from .._sync.torch import cross_entropy
from .._sync.torch.cross_entropy import Need
from .reading import Batch


@dataclass
class _Loss:
    site: str
    labels: Labels
    factors: list[float] | None = None  # of the gradient, for each sample


class Divisors:
    def __init__(self, group: Group, begin_pass: Callable[[], None]) -> None:
        """`begin_pass` calls `settle`, unless this pass has done so."""
        self._group, self._begin_pass = group, begin_pass
        self._need = Need(group, EQUAL_SHARES)
        self._losses: deque[_Loss] = deque(maxlen=cross_entropy.MOST_LOSSES)

    def observe(self, compute: Any, scores: Tensor, labels: Labels,
                has_cut: bool) -> Tensor:
        """Equal shares need no correction."""
        if has_cut and self._need.wants(labels):
            return self._note(compute, scores, labels)
        mean: Tensor = compute(scores)
        return mean

    def _note(self, compute: Any, scores: Tensor, labels: Labels) -> Tensor:
        loss = _Loss(cross_entropy.find_site(), labels)

        def scale(gradient: Tensor) -> Tensor | None:
            self._begin_pass()
            if not loss.factors:
                return None
            factors = gradient.new_tensor(loss.factors)[:, None]
            rows = gradient.reshape(len(factors), -1)
            scaled = torch.where(factors > 0, rows * factors, 0)
            return scaled.view_as(gradient)

        self._losses.append(loss)
        own: Any = scores.view_as(scores)  # other losses may use them, too
        own.register_hook(scale)
        return losses.zero_if_empty(compute(own), labels)

    def settle(self, batch: Batch | None) -> None:
        """A backward pass begins."""
        own = list(self._losses)
        self._losses.clear()
        if not (batch and batch.is_cut and self._need.is_due()):
            return
        n = len(batch.rows)
        described: list[Any] = [
            [x.site, x.labels.is_special(), _weigh_samples(x.labels, n)]
            for x in own]
        told = self._group.gather("the divisors of the loss", [
            any(x[1] for x in described), n, described])
        shares = [told[rank] for rank in sorted(told)]
        self._need.hear(x[0] for x in shares)
        counts = [x[1] for x in shares]
        found = cross_entropy.match([(x[1], x[2]) for x in shares])
        for loss, key in zip(own, cross_entropy.number(x.site for x in own)):
            parts = found.get(key, [])
            if any(x and x[0] for x in parts):
                loss.factors = self._find_factors(batch, counts, parts)
            elif not parts and loss.labels.is_special():
                self._group.judge(_abi.REPORT_UNCHECKED, "a cross entropy is "
                                  "computed unequally often in the shares")

    def _find_factors(self, batch: Batch, counts: list[int],
                      parts: list[Any]) -> list[float] | None:
        if any(x and x[1] is None for x in parts):
            self._group.differ("the labels of a cross entropy are not equally "
                               "many for each sample", EQUAL_SHARES)
            return None
        weights = [w for x, n in zip(parts, counts)
                   for w in (x[1] if x else [0] * n)]
        wholes = [math.fsum(weights[i:i + batch.size])
                  for i in range(0, len(weights), batch.size)]
        first = sum(counts[:self._group.rank])
        own = range(first, first + len(batch.rows))
        factor = math.fsum(weights[i] for i in own) / batch.weight
        return [weights[i] and factor / wholes[i // batch.size] for i in own]

    def end_pass(self) -> None:
        """A checkpoint may have computed losses again."""
        self._losses.clear()

    def check_missed(self) -> None:
        self._need.check_missed()


def _weigh_samples(labels: Labels, n: int) -> Any:
    """What each of n samples adds to the divisor; None if that is unknown."""
    weights = labels.weigh()
    if not weights.dim() or not len(weights) or len(weights) % n:
        return None
    return weights.reshape(n, -1).sum(1).tolist()
