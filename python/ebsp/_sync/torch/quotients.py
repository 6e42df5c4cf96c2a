# SPDX-License-Identifier: Apache-2.0
"""Finds a mean of cross entropies that the script computes itself:

    terms = cross_entropy(scores, labels, reduction="none")
    loss = terms.sum() / (labels != -100).sum()

Scripts do that to compute the loss in chunks, or to apply a mask. The result
of such a cross entropy is a tensor that counts its labels on the way to the
division. If the divisor equals that count in every share, the quotient is a
mean over labels, and divisors.py treats it like PyTorch's own.
"""
from __future__ import annotations

from typing import Any, Callable, NamedTuple

import torch
from torch import Tensor

from ... import _nested
from ..._patch.losses import Labels

# These rearrange or add up terms, and do the same to their counts.
_KEEPING = {"__getitem__", "cat", "clone", "contiguous", "flatten", "float",
            "reshape", "stack", "sum", "view"}
_ADDITIONS = {"__add__", "__iadd__", "__radd__", "add", "add_"}
_PRODUCTS = {"__imul__", "__mul__", "__rmul__", "mul", "mul_"}
_DIVISIONS = {"__idiv__", "__itruediv__", "__truediv__", "div", "div_"}
_OWN_NUMBERS = Tensor, int, float  # what was gathered has a subclass
_CLOSE = 1e-4  # a script may add a small number, so as not to divide by 0


class Quotient(NamedTuple):
    """See _cross_entropy.Divisor."""

    n_labels: Tensor
    divisor: Tensor | float
    sources: list[Labels]
    is_masked: bool
    has_one_sample: bool = False

    def weigh(self) -> Tensor:
        """NaN if the script divides by something else. Without labels it may
        divide by 1, unless that can be the number of its samples."""
        n = self.n_labels
        divisor = torch.as_tensor(self.divisor).to(n).sum()
        may_be_samples = self.has_one_sample and type(self.divisor) is int
        is_mean = torch.where(n == 0, divisor <= int(not may_be_samples),
                              (divisor - n).abs() <= _CLOSE * n)
        return n.masked_fill(~is_mean, torch.nan)

    def is_special(self) -> bool:
        return not self.weigh().isnan() and (
            self.is_masked or any(x.is_special() for x in self.sources))


# Gets a quotient and its divisor, and returns what the script gets.
Observer = Callable[[Tensor, Quotient], Tensor]


class _Tally(NamedTuple):
    counts: Tensor  # what each term adds to the divisor of a mean
    sources: list[Labels]
    is_masked: bool
    observe: Observer


class Terms(Tensor):
    """Any operation that cannot lead to a mean gives a plain tensor."""

    plain: Tensor
    tally: _Tally

    @staticmethod
    def of(plain: Tensor, tally: _Tally) -> Tensor:
        new: Any = plain.as_subclass(Terms)
        new.plain, new.tally = plain, tally
        terms: Tensor = new
        return terms

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (),
                           options: Any = None) -> Any:
        given, name = (args, options or {}), function.__name__
        result = _call(function, given, lambda x: x.plain)
        if not (isinstance(result, Tensor) and result.requires_grad):
            return result
        tallies = [x.tally for x in _nested.walk(given) if isinstance(x, cls)]
        others = [x for x in args if not isinstance(x, cls)]
        tally = tallies[0]._replace(
            sources=[labels for x in tallies for labels in x.sources],
            is_masked=any(x.is_masked for x in tallies))
        if name in _KEEPING or name in _ADDITIONS:
            if _has_only_terms(args[:1] if name in _KEEPING else args):
                return cls.of(result, tally._replace(
                    counts=_call(function, given, lambda x: x.tally.counts)))
        elif options or len(others) != 1 or _needs_gradient(others[0]):
            pass
        elif name in _PRODUCTS and _is_mask(others[0]):
            return cls.of(result, tally._replace(
                counts=tally.counts * others[0], is_masked=True))
        elif (name in _DIVISIONS and isinstance(args[0], cls)
              and result.dim() == 0 and type(others[0]) in _OWN_NUMBERS):
            return tally.observe(result, Quotient(
                tally.counts.sum(), others[0], tally.sources, tally.is_masked))
        return result


def follow(observe: Observer, terms: Tensor, labels: Labels) -> Tensor:
    """`terms` has the loss of each label, or their sum."""
    if not terms.requires_grad:
        return terms
    counts = labels.weigh().float()
    return Terms.of(terms, _Tally(counts if terms.dim() else counts.sum(),
                                  [labels], False, observe))


def _call(function: Any, given: Any, replace: Callable[[Terms], Any]) -> Any:
    args, options = _nested.convert(
        given, lambda x: replace(x) if isinstance(x, Terms) else x)
    return function(*args, **options)


def _has_only_terms(operands: Any) -> bool:
    """A sum may begin with the number 0."""
    return all(isinstance(x, Terms) or isinstance(x, (int, float)) and x == 0
               for x in _nested.find(operands,
                                     lambda x: not _nested.is_container(x)))


def _is_mask(x: Any) -> bool:
    return isinstance(x, Tensor) and x.dim() > 0


def _needs_gradient(x: Any) -> bool:
    return bool(getattr(x, "requires_grad", False))
