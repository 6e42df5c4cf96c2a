# SPDX-License-Identifier: Apache-2.0
"""Gives a cross entropy the divisor of the whole mini-batch.

A share counts by its samples, but a mean with class weights or ignored labels
should count by its divisor. Before the backward pass the members compare their
divisors, and a hook on each such loss makes up the difference. The loss also
takes the value of the whole mini-batch, for the script's logs.
"""
from __future__ import annotations

import contextlib
import functools
import math
from collections import deque
from typing import Any, Callable, Iterable, Iterator, NamedTuple

import torch
from torch import Tensor

from ... import _abi
from ..._group.group import Group
from ..._patch import losses
from ..._patch.losses import Divisor, Labels
from ..._patch.pytorch import get_version, would_be_compiled
from ..calls import Collectives
from ..steps import Steps
from . import cross_entropy, quotients
from .cross_entropy import Need

_ROUNDING = 1e-6  # between the devices of two workers


class _Loss(NamedTuple):
    site: str
    labels: Divisor
    value: Tensor
    copy: Tensor  # that the script has got


class Rehearsal:
    """Does in one process what the members do together, for a test of the cut:
    it gets a pass on a whole mini-batch, and then passes on its parts."""

    def __init__(self, is_wanted: Callable[[], bool]) -> None:
        self._is_wanted = is_wanted
        self._losses: list[tuple[Divisor, Tensor]] = []  # of the next pass
        self._settled = self._losses  # see _scale
        self._wholes: dict[int, tuple[float, list[Divisor]]] = {}

    def observe(self, compute: Any, scores: Tensor, labels: Labels) -> Tensor:
        return self.note(compute(scores), labels)

    def follow(self, terms: Tensor, labels: Labels) -> Tensor:
        return quotients.follow(self.note, terms, labels)

    def note(self, value: Tensor, labels: Divisor) -> Tensor:
        """A run cannot correct a loss in compiled code."""
        if not value.requires_grad or would_be_compiled():
            return value
        self._losses.append((labels, losses.zero_if_empty(value, labels)))
        return self._losses[-1][1].clone()

    def settle(self, weight: float, is_whole: bool, number: int = 0,
               results: Iterable[Any] = ()) -> None:
        """Comes before a backward pass, which has this weight. `number` tells
        several passes on the same rows apart. The values of `results` are
        corrected as their gradients are."""
        own = self._settled = self._losses
        self._losses = []
        if is_whole:
            self._wholes[number] = weight, [labels for labels, _ in own]
            return
        total, wholes = self._wholes.get(number, (0, []))
        if not (weight and len(own) == len(wholes) and self._is_wanted()):
            return
        factors = []
        for (labels, value), whole in zip(own, wholes):
            if whole.is_special() and (divisor := float(whole.weigh().sum())):
                factor = float(labels.weigh().sum()) / divisor * total / weight
                if abs(factor - 1) > _ROUNDING:  # and it is not NaN
                    factors.append((value, factor))
        _shift(results, [(value, float(value.detach()) * (factor - 1))
                         for value, factor in factors])
        for value, factor in factors:
            _scale(value, factor)


class Divisors:
    def __init__(self, group: Group, collectives: Collectives,
                 steps: Steps) -> None:
        self._group, self._collectives, self._steps = group, collectives, steps
        self._need = Need(group, "give it an ignore_index other than -100, or "
                          "call ebsp.weigh(n) with its divisor")
        self._losses: deque[_Loss] = deque(maxlen=cross_entropy.MOST_LOSSES)
        self._is_settled = False  # for the next backward pass
        self._settled: list[_Loss] = []  # see _scale
        self._follows_terms = True
        self._rehearsal: Rehearsal | None = None

    def watch(self) -> None:
        losses.watch_means(self._observe, self._follow)

    def leave_quotients(self) -> None:
        """The trainer weighs its passes by their labels, so a loss that it
        divides by their count is right already."""
        self._follows_terms = False

    @contextlib.contextmanager
    def rehearsing(self) -> Iterator[Rehearsal]:
        self._rehearsal = Rehearsal(self._is_left_to_ebsp)
        try:
            yield self._rehearsal
        finally:
            self._rehearsal = None

    def _is_left_to_ebsp(self) -> bool:
        """A script that sums or weighs looks after its divisors itself."""
        return not (self._steps.is_sum or self._steps.has_weighed)

    def _is_wanted(self) -> bool:
        return self._is_left_to_ebsp() and self._collectives.spans

    def _observe(self, compute: Any, scores: Tensor, labels: Labels) -> Tensor:
        if self._rehearsal:
            return self._rehearsal.observe(compute, scores, labels)
        value: Tensor = compute(scores)
        if value.is_inference() or not (self._is_wanted()
                                        and self._need.wants(labels)):
            return value
        return self._note(value, labels)

    def _follow(self, terms: Tensor, labels: Labels) -> Tensor:
        if not self._follows_terms:
            return terms
        if self._rehearsal:
            return self._rehearsal.follow(terms, labels)
        if self._is_wanted() and self._need.is_coming():
            return quotients.follow(self._note_quotient, terms, labels)
        return terms

    def _note_quotient(self, value: Tensor,
                       quotient: quotients.Quotient) -> Tensor:
        cut = self._collectives.find_cut()
        return self._note(value, quotient._replace(
            has_one_sample=bool(cut and cut.count == 1)))

    def _note(self, value: Tensor, labels: Divisor) -> Tensor:
        """The script may change the copy in place, as in `loss += other`."""
        value = losses.zero_if_empty(value, labels)
        loss = _Loss(cross_entropy.find_site(), labels, value, value.clone())
        self._losses.append(loss)
        return loss.copy

    def begin_pass(self, weight: float, roots: Any) -> None:
        if not self._is_settled:
            self.settle(weight, [roots] if isinstance(roots, Tensor)
                        else roots or [])

    def end_pass(self) -> None:
        """A checkpoint may have computed losses again."""
        self._is_settled, self._settled = False, []
        self._losses.clear()

    def check_missed(self) -> None:
        self._need.check_missed()

    def settle(self, weight: float, results: Iterable[Any]) -> None:
        """All members call this between the forward and the backward pass, in
        which this one has the given weight. Those `results` that are computed
        from the losses take the values of the whole mini-batch."""
        own = self._settled = list(self._losses)
        self._is_settled = True
        self._losses.clear()
        if ((self._need.is_known or self._steps.has_weighed)
                and self._collectives.needs_several_passes):
            self._group.judge(
                _abi.REPORT_UNCHECKED, "a mini-batch was too large for one "
                "pass of the workers that were left", can_check=False)
        # Most passes end at the first condition, which is the cheapest.
        if not (self._need.is_coming() and self._is_wanted()
                and self._need.is_due()):
            return
        cut = self._collectives.find_cut()
        assert cut
        described: list[Any] = [
            [x.site, x.labels.is_special(), float(x.labels.weigh().sum()),
             float(x.value.detach())] for x in own]
        is_needed = self._need.is_known or any(x[1] for x in described)
        told = self._group.gather("a backward pass (its divisors)", [
            is_needed, weight, cut.count, described]).values()
        self._need.hear(x[0] for x in told)
        total = math.fsum(x[1] for x in told)
        found = cross_entropy.match([(x[2], x[3]) for x in told if x[1]])
        changes, merged = [], []
        for loss, (_, _, divisor, value), key in zip(
                own, described, cross_entropy.number(x.site for x in own)):
            if weight and (whole := _merge(found.get(key, []))):
                changes.append((loss.value, whole[1] - value))
                merged.append(
                    (loss, whole[1], divisor / whole[0] * total / weight))
        _shift(results, changes)
        for loss, value, factor in merged:
            if get_version(loss.copy) == 0:
                loss.copy.data.fill_(value)
            _scale(loss.value, factor)


def _scale(loss: Any, factor: float) -> None:
    """Multiplies the gradient that comes through it. The caller keeps the loss
    until the pass has run, because the garbage collector may otherwise remove
    the hook together with the tensor."""
    if loss.requires_grad:
        loss.register_hook(functools.partial(torch.mul, factor))


def _are_equal(parts: list[Any]) -> bool:
    return all(parts) and all(
        math.isclose(a, b, rel_tol=_ROUNDING)
        for x in parts for a, b in zip(x[1:], parts[0][1:]))


def _has_special_divisor(parts: list[Any]) -> bool:
    """Whether it is a mean in all shares, and in some not a plain one."""
    present = [x for x in parts if x]
    return (any(is_special for is_special, _, _ in present)
            and not any(math.isnan(n) for _, n, _ in present))


def _merge(parts: list[Any]) -> tuple[float, float] | None:
    """The divisor and the value of the whole mini-batch, unless the loss is a
    plain mean, or in some share no mean at all. A loss on gathered rows is the
    same in all members, and is whole already."""
    present = [x for x in parts if x]
    divisor = math.fsum(n for _, n, _ in present)
    if not (divisor and _has_special_divisor(parts)) or _are_equal(parts):
        return None
    return divisor, math.fsum(n * x for _, n, x in present) / divisor


def _shift(results: Iterable[Any],
           changes: list[tuple[Tensor, float]]) -> None:
    """Changes each result as the changes of its losses would."""
    inputs = [(x, change) for x, change in changes if x.requires_grad]
    scalars = {id(x): x for x in results if isinstance(x, Tensor)
               and x.requires_grad and x.numel() == 1}
    for result in scalars.values() if inputs else ():
        slopes = torch.autograd.grad(result, [x for x, _ in inputs],
                                     retain_graph=True, allow_unused=True)
        for slope, (_, change) in zip(slopes, inputs):
            if slope is not None:
                result.data.add_(slope.to(result.device) * change)
