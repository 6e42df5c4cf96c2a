# SPDX-License-Identifier: Apache-2.0
"""Gathers and reduces tensors over the shares of a mini-batch.

The run multiplies each member's gradient by the weight of its share. A
member's rows enter the losses of all members. So in the backward pass they get
the weighted sum of what all have found for them, divided by their own weight.
"""
from __future__ import annotations

import math
from typing import Any, Callable

import torch
from torch import Tensor
from torch.autograd.function import once_differentiable

from ... import _nested, _tree
from ..._error import Error
from ..._group.group import Group
from ..._patch import pytorch
from ..._sync.calls import Collectives, Share
from ..._sync.steps import Steps
from ..._sync.torch import nodes
from ..._sync.torch.gradients import Gradients
from .per_share import PerShare, Total

_ROUNDING = 1e-3  # between two workers that compute the same loss


class Gathered(torch.autograd.Function):  # type: ignore[misc]
    @staticmethod
    def forward(context: Any, *args: Any, **options: Any) -> Any:
        own, whole, context.find_own = args
        return whole.view_as(whole)

    @staticmethod
    @once_differentiable  # type: ignore[untyped-decorator]
    def backward(context: Any, gradient: Tensor) -> Any:
        return context.find_own(gradient), None, None


class Gathers:
    def __init__(self, group: Group, collectives: Collectives, steps: Steps,
                 gradients: Gradients) -> None:
        self._group, self.collectives = group, collectives
        self._steps, self._gradients = steps, gradients
        self._key = -1  # of the mini-batch that the next three are about
        self._tracked: list[Tensor] = []  # results that await a backward pass
        self._starts: dict[int, int] = {}  # of the own rows, by their number
        self._has_gradients = False  # some rows that were gathered
        # A mini-batch, and the kind of value that has its factor.
        self._factor: tuple[int, type] = -1, int
        self._is_watching = False

    # ---- what scripts and libraries call ----

    def gather(self, x: Any, what: str, is_common: bool = False) -> Any:
        """The rows of all shares, for each tensor in `x`. `is_common` promises
        that all members compute the same loss on them, so that the backward
        pass needs no call."""
        own = list(_nested.find(x, torch.is_tensor))
        shares = self.collectives.gather(what, [t.detach() for t in own])
        if (any(t.requires_grad for t in own)
                and self.collectives.lacks_rows(shares)):
            self._note_gap()
        if self._is_alone(shares):
            return self.collectives.answer_alone(x)
        wholes = {id(t): self._join(t, [s._replace(value=s.value[i])
                                        for s in shares], what, is_common)
                  for i, t in enumerate(own)}
        return _nested.convert(x, lambda t: wholes.get(id(t), t),
                               keeps_mappings=True)

    def gather_objects(self, items: Any, what: str) -> Any:
        """Joins the members' lists. An item that is neither a number, a text
        nor an array arrives as None."""
        shares = self.collectives.gather(what, list(items))
        if self._is_alone(shares):
            return self.collectives.answer_alone(items)
        return _nested.convert([x for s in shares for x in s.value],
                               lambda x: None if x is _tree.LEFT_OUT else x)

    def reduce(self, x: Any, operation: object, what: str) -> Any:
        """The "sum", "max" or "min" over the shares, or the "mean" by their
        samples."""
        def reduce_one(own: Any) -> Any:
            if not isinstance(own, Tensor):
                return own
            shares = self.collectives.gather(what, own.detach()[None])
            if self._is_alone(shares):
                return self.collectives.answer_alone(own)
            rows = self._concatenate(own[None], shares, what)
            name = _name_operation(operation, what)
            if name == "mean":
                return PerShare.of(rows, [s.samples for s in shares]).average()
            if name == "sum":
                return Total.of(rows.sum(0), self._find_factor)
            return getattr(rows, f"a{name}")(0)

        return _nested.convert(x, reduce_one, keeps_mappings=True)

    def pad(self, x: Any, dim: int, value: float, is_first: bool) -> Any:
        """Gives the tensors the largest size that a share has in `dim`. Their
        numbers of rows may stay unequal, because `gather` does not mind."""
        def pad_one(own: Any) -> Any:
            if not (isinstance(own, Tensor) and 0 < abs(dim) < own.dim()):
                return own
            shape = list(own.shape)
            sizes = self.collectives.gather("padding", shape[dim])
            shape[dim] = max(0, *(s.value - shape[dim] for s in sizes))
            parts = [own, own.new_full(shape, value)]
            return torch.cat(parts[::-1] if is_first else parts, dim)

        return _nested.convert(x, pad_one, keeps_mappings=True)

    def find_starts(self) -> dict[int, int]:
        """Where the own rows begin in the whole mini-batch, by their number.
        """
        cut = self.collectives.find_cut()
        if not cut:
            return {}
        return {len(cut.own): cut.own.start,
                **(self._starts if cut.key == self._key else {})}

    def _is_alone(self, shares: list[Share]) -> bool:
        return [s.rank for s in shares] == [self._group.rank] and (
            not self.collectives.spans)

    # ---- a sum of the own share, divided by a count of all ----

    def count_like_shares(self, operand: Any, kind: type = int) -> float:
        """The shares like this worker's that the mini-batch has. The run
        weighs such a loss by its share once more, which this factor undoes.
        Only one kind of value may bring it, so the later one gets 1."""
        cut = self.collectives.find_cut()
        if (not (cut and cut.count) or self._steps.is_sum
                or self._is_of_whole(operand)):
            return 1.0
        if self._factor[0] != cut.key:
            self._factor = cut.key, kind
        if self._factor[1] is not kind:
            return 1.0
        return 1 / cut.fraction

    def check_late_factor(self) -> None:
        """The script reads the number of workers where that is a plain 1."""
        cut = self.collectives.find_cut()
        if cut and cut.key == self._factor[0]:
            self._group.warn(
                "the number of processes is 1 after the step, so a gathered "
                "sum of losses that is divided by it is too large: log "
                "`gather(loss).mean()`; the gradient is not affected")

    def _is_of_whole(self, x: Any) -> bool:
        """Whether it is a loss on gathered rows only, which needs no factor.
        """
        return (self._has_gradients and isinstance(x, Tensor)
                and x.requires_grad and not nodes.has_own_samples(x))

    def _find_factor(self, dividend: Any) -> float:
        is_sum = (isinstance(dividend, Tensor) and dividend.numel() == 1
                  and nodes.is_sum(dividend))
        return self.count_like_shares(dividend, Total) if is_sum else 1.0

    # ---- the forward pass ----

    def _join(self, own: Tensor, shares: list[Share], what: str,
              is_common: bool) -> Any:
        if own.dim() == 0:
            own = own[None]
            shares = [s._replace(value=s.value[None]) for s in shares]
        if _is_whole_in_each(shares):
            return own
        rows = self._concatenate(own, shares, what, is_common)
        if is_common:
            return rows
        if all(s.value.numel() == 1 for s in shares):
            return PerShare.of(rows, [s.samples for s in shares],
                               self._find_factor)
        if not _is_one_for_each(shares):
            return rows
        return PerShare.of(rows, [s.samples for s in shares
                                  for _ in range(len(s.value))])

    def _concatenate(self, own: Tensor, shares: list[Share], what: str,
                     is_common: bool = False) -> Tensor:
        shapes = [list(s.value.shape) for s in shares]
        if any(shape[1:] != shapes[0][1:] for shape in shapes):
            self._group.fail(f"{what} has got the shapes {shapes}, which may "
                             "differ only in their first number: pad them to "
                             "a fixed length")
        whole = torch.cat([s.value.to(own) for s in shares])
        ranks = [s.rank for s in shares]
        place = None  # a dummy batch has no rows in the result
        if self._group.rank in ranks:
            start = sum(x[0] for x in shapes[:ranks.index(self._group.rank)])
            place = slice(start, start + len(own))
        self._note_place(len(own), place.start if place else 0)
        if not (own.requires_grad and torch.is_grad_enabled()):
            return whole
        self._has_gradients = True
        samples = {s.rank: s.samples for s in shares}
        fraction = samples.get(self._group.rank, 0) / sum(samples.values())
        if is_common:
            return self._track(own, whole, place, lambda gradient, rows:
                               gradient[rows] / fraction)
        name = f"the gradient of gather {len(self._tracked) + 1}"
        self._tracked.append(self._track(
            own, whole, place, lambda gradient, rows: self._add_up(
                name, gradient, rows, fraction, ranks)))
        self._watch_passes()
        return self._tracked[-1]

    def _note_place(self, n_rows: int, start: int) -> None:
        cut = self.collectives.find_cut()
        if cut and cut.key != self._key:
            self._key, self._tracked, self._starts = cut.key, [], {}
            self._has_gradients = False
        self._starts[n_rows] = start

    def _note_gap(self) -> None:
        if self.collectives.repeats_after_loss:
            return
        self._group.differ(
            "a worker was lost in a mini-batch whose rows are gathered",
            "its samples are trained later, apart from the others")
        self._group.count_affected()

    # ---- the backward pass ----

    def _track(self, own: Tensor, whole: Tensor, place: slice | None,
               find: Callable[[Tensor, slice], Tensor]) -> Tensor:
        shape = own.shape

        def find_own(gradient: Tensor) -> Tensor:
            found = find(gradient, place or slice(0))
            return found if place else gradient.new_zeros(shape)

        rows: Tensor = Gathered.apply(own, whole, find_own)
        return rows

    def _add_up(self, what: str, gradient: Tensor, rows: slice,
                fraction: float, ranks: list[int]) -> Tensor:
        """`ranks` are those whose rows were gathered."""
        factor = self._gradients.get_pass_factor()
        weight = fraction if factor is None else factor
        found = self.collectives.exchange(
            what, [weight, gradient if weight else None])
        if not found.keys() >= set(ranks):
            self._note_gap()
        total = torch.zeros_like(gradient[rows], dtype=torch.promote_types(
            gradient.dtype, torch.float32))
        if fraction and not weight:
            self._group.differ(
                "a share whose rows are gathered has the weight 0",
                "compute the loss on the gathered rows, without ebsp.weigh")
        for other, theirs in found.values():
            if weight and other:
                total += theirs[rows].to(total) * (other / weight)
        return total.to(gradient.dtype)

    def _watch_passes(self) -> None:
        if not self._is_watching:
            self._is_watching = True
            pytorch.wrap_backward(self._backward)

    def _backward(self, own: Any, tensors: Any, *args: Any,
                  **options: Any) -> None:
        has_gathered, self._tracked = bool(self._tracked), []
        if has_gathered and self._steps.is_sum and self._is_common(tensors):
            self._steps.count_once()
        own(tensors, *args, **options)

    def _is_common(self, losses: Any) -> bool:
        """A sum over gathered rows is the loss of the whole mini-batch in
        every member, and must not be added up over them."""
        own = sum(float(x.detach().sum())
                  for x in _nested.find(losses, torch.is_tensor))
        found = self.collectives.gather("a loss on gathered rows", own)
        return all(math.isclose(s.value, found[0].value, rel_tol=_ROUNDING)
                   for s in found)

    def abstain(self, answer: Callable[[], None]) -> None:
        """The share has no loss. But its rows may be a part of the losses of
        others, which wait for it in their backward pass. `answer` makes the
        calls of BatchNorm that they wait for."""
        cut = self.collectives.find_cut()
        if self._tracked and cut and cut.key == self._key:
            torch.autograd.backward(self._tracked, [torch.zeros_like(x)
                                                    for x in self._tracked])
        else:
            self._gradients.make_pass(answer)


def _is_one_for_each(shares: list[Share]) -> bool:
    """Whether each share has one value, such as its loss, perhaps repeated."""
    return all(len(s.value) == len(shares[0].value) > 0
               and (len(s.value) == 1 or bool((s.value == s.value[0]).all()))
               for s in shares) and len({s.samples for s in shares}) > 1


def _is_whole_in_each(shares: list[Share]) -> bool:
    """Unequal shares do not give equal rows. These come from other data, such
    as those of an evaluation, and all members have the whole of them."""
    first = shares[0].value.cpu()
    return (len({s.samples for s in shares}) > 1
            and all(first.equal(s.value.cpu()) for s in shares[1:])
            and not _is_one_for_each(shares))


def _name_operation(operation: object, what: str) -> str:
    """A library gives a word, or a ReduceOp of PyTorch."""
    name = str(operation or "sum").lower().rpartition(".")[2]
    name = {"avg": "mean"}.get(name, name)
    if name not in ("mean", "sum", "max", "min"):
        raise Error(f'{what} cannot compute "{operation}" over the workers: '
                    "use mean, sum, max or min")
    return name
