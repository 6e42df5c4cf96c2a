# SPDX-License-Identifier: Apache-2.0
"""ebsp.sum and ebsp.mean: a script's numbers over all workers."""
from __future__ import annotations

import functools
import operator
from typing import Any

from .. import _abi, _advice, _nested
from .._group.group import Group


class Totals:
    def __init__(self, group: Group) -> None:
        self._group = group
        # The samples of this worker's shares. After a call the number stays
        # until the next mini-batch, so that calls in a row have equal weights.
        self._since_sum = self._since_mean = 1
        self._has_summed = self._has_averaged = True
        self._division: str | None = None  # that no ebsp.sum has followed yet
        self._is_partial = False  # the epoch began before a resume
        self._n_departures = 0  # of the group, when the epoch began

    def begin_epoch(self, is_partial: bool) -> None:
        self._is_partial = is_partial
        self._n_departures = self._group.n_departures

    def note_division(self, place: str) -> None:
        """After an epoch the script divides by its length there."""
        if not self._has_summed:
            self._division = place

    def check(self) -> None:
        """Comes later than the division, which ebsp.sum may follow."""
        if self._division:
            advice = (_advice.SPLIT if _advice.is_unchanged_loop()
                      else "write `ebsp.sum(total)`")
            self._group.warn(
                f"{self._division} counts an epoch of all workers, but a "
                f"total of the script has only this worker's shares: {advice}")
        self._division = None

    def count(self, samples: int) -> None:
        self.check()
        self._since_sum = samples + self._since_sum * (not self._has_summed)
        self._since_mean = samples + self._since_mean * (
            not self._has_averaged)
        self._has_summed = self._has_averaged = False

    def forget(self, samples: int) -> None:
        """The script has only looked at so many, so no later mean has them."""
        if not self._has_averaged:
            self._since_mean = max(self._since_mean - samples, 0)

    def sum(self, x: Any, is_in_loop: bool) -> Any:
        """Inside the loop, a worker that has had only dummy batches since the
        last sum adds nothing."""
        self._has_summed, self._division = True, None
        adds = self._since_sum > 0 or not is_in_loop
        total = self._combine("ebsp.sum()", x, int(adds), is_mean=False)
        if not is_in_loop and (self._is_partial or self._n_departures
                               < self._group.n_departures):
            self._group.warn(
                "the total of an epoch from ebsp.sum is too small, because a "
                "worker has left with its part or the run was resumed: for a "
                "mean, count the samples too and divide by their ebsp.sum")
        return total

    def mean(self, x: Any) -> Any:
        self._has_averaged = True
        return self._combine("ebsp.mean()", x, self._since_mean, is_mean=True)

    def _combine(self, what: str, x: Any, weight: int, is_mean: bool) -> Any:
        found = self._group.gather(what, [weight, x], _abi.COLLECT_BY_USER)
        terms = [(w, value) for w, value in found.values() if w]
        if len(found) == 1 or not terms:
            return x
        total = sum(w for w, _ in terms)
        weights = [w / total for w, _ in terms] if is_mean else None
        return _nested.merge(x, [value for _, value in terms],
                             functools.partial(_add_up, weights))


def like(own: Any, other: Any) -> Any:
    """`other` on the device of `own`, if that is a tensor."""
    return other.to(own.device) if hasattr(own, "to") and hasattr(
        other, "to") else other


def _add_up(weights: list[float] | None, own: Any, values: list[Any]) -> Any:
    if weights:
        values = list(map(operator.mul, values, weights))
    return like(own, sum(values[1:], values[0]))
