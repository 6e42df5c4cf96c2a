# SPDX-License-Identifier: Apache-2.0
"""Foresees the shapes of a call's outputs from those of its inputs.

For each size of an output it keeps all simple rules that earlier calls fit. It
answers only if these agree, and only between the sizes that it has seen: a
model may pad short inputs, or truncate long ones. Inputs of an earlier shape
need no rule, so a worker computes each shape only once.
"""
from __future__ import annotations

import itertools
import math
from typing import Iterator, NamedTuple, Sequence, Tuple

Shapes = Tuple[Tuple[int, ...], ...]

_LEAST_CALLS, _MOST_CALLS = 4, 4096  # with other shapes
_MOST_SIZES = 64  # of a call's inputs
_FACTORS = 1, 2, 3, 4, 8
_DIVISORS = 2, 3, 4, 5, 6, 8, 16, 32, 64, 128, 160, 256, 320, 512


class _Rule(NamedTuple):
    """The size is (factor * product + offset) // divisor, for the product of
    some sizes of the inputs, and for an offset from `low` to `high`."""

    sources: tuple[int, ...]
    factor: int = 1
    divisor: int = 1
    shift: int = 0  # is added to the last source
    low: float = -math.inf
    high: float = math.inf

    def _multiply(self, sizes: Sequence[int]) -> int:
        *others, last = (sizes[i] for i in self.sources)
        return self.factor * math.prod(others) * (last + self.shift)

    def narrow(self, sizes: Sequence[int], result: int) -> _Rule:
        low = result * self.divisor - self._multiply(sizes)
        return self._replace(low=max(self.low, low),
                             high=min(self.high, low + self.divisor - 1))

    def apply(self, sizes: Sequence[int]) -> set[int]:
        return {(self._multiply(sizes) + int(x)) // self.divisor
                for x in (self.low, self.high)}


def _list_rules(first: Sequence[int], sizes: Sequence[int]) -> Iterator[_Rule]:
    """An output has changed between these two inputs. Logits may be flattened,
    with or without the last token."""
    n = len(sizes)
    for i in (k for k in range(n) if sizes[k] != first[k]):
        yield from (_Rule((i,), factor=x) for x in _FACTORS)
        yield from (_Rule((i,), divisor=x) for x in _DIVISORS)
        for other, shift in itertools.product(range(n), (0, -1)):
            yield _Rule((other, i), shift=shift, low=0, high=0)


def _flatten(shapes: Shapes) -> list[int]:
    return [size for shape in shapes for size in shape]


class Sizes:
    """The calls from one line whose inputs have the same numbers of axes."""

    def __init__(self) -> None:
        self._calls: dict[Shapes, Shapes] = {}  # the first ones
        self._ranges: list[range] = []  # of the sizes of the inputs
        # By the number of an output's size, if that has ever changed.
        self._rules: dict[int, list[_Rule]] = {}
        self._is_irregular = False

    def add(self, inputs: Shapes, outputs: Shapes) -> None:
        sizes, results = _flatten(inputs), _flatten(outputs)
        first_inputs, first = next(iter(self._calls.items()),
                                   (inputs, outputs))
        self._is_irregular |= len(sizes) > _MOST_SIZES or (
            [*map(len, outputs)] != [*map(len, first)]
            or outputs != self._calls.get(inputs, outputs))
        if self._is_irregular:
            return
        self._ranges = [range(min(x, old.start), max(x + 1, old.stop))
                        for x, old in zip(sizes, self._ranges or (
                            range(x, x + 1) for x in sizes))]
        for i, size in enumerate(_flatten(first)):
            if i not in self._rules and results[i] != size:
                self._rules[i] = list(_list_rules(_flatten(first_inputs),
                                                  sizes))
                for earlier, result in self._calls.items():
                    self._narrow(i, _flatten(earlier), _flatten(result)[i])
            if i in self._rules:
                self._narrow(i, sizes, results[i])
        if len(self._calls) < _MOST_CALLS:
            self._calls[inputs] = outputs

    def _narrow(self, i: int, sizes: Sequence[int], result: int) -> None:
        narrowed = (rule.narrow(sizes, result) for rule in self._rules[i])
        self._rules[i] = [x for x in narrowed if x.low <= x.high]

    def foresee(self, inputs: Shapes) -> Shapes | None:
        sizes = _flatten(inputs)
        if self._is_irregular:
            return None
        if inputs in self._calls:
            return self._calls[inputs]
        if len(self._calls) < _LEAST_CALLS or not all(
                x in seen for x, seen in zip(sizes, self._ranges)):
            return None
        first = next(iter(self._calls.values()))
        results = _flatten(first)
        for i, rules in self._rules.items():
            found = {x for rule in rules for x in rule.apply(sizes)}
            if len(found) != 1:
                return None
            results[i] = found.pop()
        rest = iter(results)
        return tuple(tuple(itertools.islice(rest, len(x))) for x in first)
