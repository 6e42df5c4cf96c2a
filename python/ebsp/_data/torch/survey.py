# SPDX-License-Identifier: Apache-2.0
"""Finds out by experiment what a loader does when it puts samples together.

The experiments run in a forked process, because a collator may count its calls
or have a generator of its own. They use fixed seeds, so that all workers come
to the same result.
"""
from __future__ import annotations

import contextlib
import copy
import functools
import math
from collections import Counter, UserDict
from typing import Any, Callable, Iterator, Sequence

import torch

from ... import _objects
from ..._generators import are_equal
from ..collation import Collation, Misfit
from ..feeds import is_rows
from .generators import TorchGenerators
from .layout import (Layout, as_numbers, get_shape, is_same, list_items,
                     map_items, select, walk)
from .sketch import call_in_fork

Function = Callable[[list[Any]], Any]

PROBES = 16  # samples
_MOST_LENGTHS = 8  # of one sample, which are halved in turn
_DEPTH, _MOST_ITEMS = 6, 256  # in the state of a collator

STACKED = Collation(Layout().slice, is_equal=True)  # that of default_collate


# ---- the state of a collator ----

def describe_state(collator: Any) -> list[Any]:
    """The numbers and the generators that its code reaches."""
    def enter(x: Any) -> dict[Any, Any]:
        is_data = isinstance(x, (dict, list, tuple)) and len(x) > _MOST_ITEMS
        return {} if is_data else _objects.list_parts(x, "__call__")

    return [_objects.mark(x) for path, x
            in _objects.walk({0: collator}, enter, _DEPTH * _MOST_ITEMS)
            if len(path) <= _DEPTH
            and (isinstance(x, (int, float)) or _objects.is_generator(x))]


class Surveyor:
    """Repeats a survey if the script has changed the collator, as when mixup
    begins in a later epoch."""

    def __init__(self, collator: Any,
                 survey: Callable[..., Collation]) -> None:
        self._collator, self._survey = collator, survey
        self._found: Collation | None = None
        self._state: list[Any] = []

    def begin_iteration(self) -> None:
        found = self._found
        if found and not (found is STACKED or found.slices and found.draws):
            if describe_state(self._collator) != self._state:
                self._found = None

    def __call__(self, *args: Any) -> Collation:
        if self._found is None:
            self._found = self._survey(*args)
            self._state = describe_state(self._collator)
        return self._found


# ---- comparing a part with the whole ----

def _is_padded(row: Any, own: Any) -> bool:
    """Whether `row` is `own`, with padding before or after it."""
    shape, inner = get_shape(row), get_shape(own)
    if shape == inner:
        items, owns = list_items(row), list_items(own)
        return is_same(row, own) or bool(items) and all(
            _is_padded(x, owns.get(key)) for key, x in items.items())
    if len(shape) != len(inner) or any(map(int.__lt__, shape, inner)):
        return False
    front = back = row
    for axis, (n, m) in enumerate(zip(shape, inner)):
        front = select(front, axis, [range(m)])
        back = select(back, axis, [range(n - m, n)])
    return is_same(front, own) or is_same(back, own)


def list_shapes(batch: Any) -> list[tuple[int, ...]]:
    return [get_shape(x) for _, x in walk(batch) if is_rows(x)]


def _is_concatenated(whole: Any, parts: list[Any]) -> bool:
    """Whether no array is padded, and the largest one holds the numbers of the
    parts. The others may count rows, as the edges of a graph do."""
    sizes: Counter[Any] = Counter()
    squares: dict[Any, float] = {}
    ranks = {}  # features come before indices
    for sign, batch in (-1, whole), *((1, part) for part in parts):
        for path, x in walk(batch):
            if is_rows(x) and (numbers := as_numbers(x)) is not None:
                key = path[:1], *(k for k in path if type(k) is not int)
                sizes[key] += sign * numbers.numel()
                squares[sign, key] = squares.get((sign, key), 0) + float(
                    numbers.double().square().nansum())
                if batch is whole:
                    ranks[key] = (numbers.is_floating_point()
                                  and numbers.ndim > 1, -sizes[key])
    largest = max(ranks, key=ranks.__getitem__)
    return min(sizes.values()) >= 0 == sizes[largest] and math.isclose(
        squares[-1, largest], squares[1, largest], rel_tol=1e-6)


def _list_lengths(x: Any) -> tuple[int, ...]:
    if isinstance(x, str):
        return (len(x),)
    return get_shape(x) if is_rows(x) else ()


def _halve(x: Any, length: int) -> Any:
    """A sample in which all that has this length is half as long."""
    if length not in (lengths := _list_lengths(x)):
        return map_items(x, lambda _, item: _halve(item, length))
    if isinstance(x, str):
        return x[:length // 2]
    for axis, n in enumerate(lengths):
        x = select(x, axis, [range(n // 2)]) if n == length else x
    return x


class Experiment:
    def __init__(self, collator: Any, collate: Function, keys: Sequence[Any],
                 fetch: Function = list, has_drawn: bool = False) -> None:
        """`fetch` gives the samples for a list of keys, and `collate` makes a
        mini-batch of them with the code of `collator`. With `has_drawn` the
        keys are samples for which random numbers were drawn."""
        self._collator, self._collate, self._fetch = collator, collate, fetch
        self._keys = list(keys[:PROBES]) * (2 if len(keys) == 1 else 1)
        self._has_drawn = has_drawn
        self._generators, self._layout = TorchGenerators(), Layout()

    def run(self) -> Collation:
        keys = self._keys
        (other,), _ = self._load([keys], seed=1)  # which also fills caches
        before = describe_state(self._collator)
        (whole,), drawn = self._load([keys])
        has_state = before != describe_state(self._collator)
        draws = (has_state or self._has_drawn or not is_same(whole, other)
                 or not are_equal(drawn, self._load([])[1]))
        found = Collation(draws=draws)
        with contextlib.suppress(Exception):  # Misfit, or the script's own
            self._find_layout(whole, other)
            found = found._replace(slice=self._layout.slice)
        if has_state:
            return found
        with contextlib.suppress(Exception):  # it may refuse a single sample
            # What is drawn once for a mini-batch leaves other states, even if
            # it has decided against mixing this time.
            pairs = [keys[i:i + 2] for i in range(0, len(keys), 2)]
            if are_equal(drawn, self._load(pairs)[1]):
                singles, states = self._load([[key] for key in keys])
                if are_equal(drawn, states):
                    return self._compare(found, whole, singles)
        return found

    def _load(self, lists: list[list[Any]], seed: int = 0,
              fetch: Function | None = None) -> tuple[list[Any], Any]:
        """Returns their mini-batches, and the generators after them."""
        with self._generators.seeded(seed):
            batches = [self._collate(copy_samples((fetch or self._fetch)(x)))
                       for x in lists]
            return batches, self._generators.save()

    def _find_layout(self, whole: Any, other: Any) -> None:
        layout, keys = self._layout, self._keys
        layout.learn(whole, self._load([keys * 2])[0][0], other, len(keys))
        if layout.most_rows == 1:
            return
        a, b = keys[0], keys[-1]
        one, two = (self._load([[a, b, x, x]])[0][0] for x in (a, b))
        for layout.has_blocks in False, True:
            if layout.most_rows and not is_same(one, two) and is_same(
                    *(layout.slice(x, 4, range(2)) for x in (one, two))):
                return
        raise Misfit

    def _compare(self, found: Collation, whole: Any,
                 singles: list[Any]) -> Collation:
        if not found.slices:
            return found._replace(is_equal=_is_concatenated(whole, singles))
        pairs = [*self._pair(whole, singles), *self._pair_halved()]
        if all(is_same(*x) for x in pairs):
            return found._replace(is_equal=True)
        # A loader may sort the samples, and these may have been in order.
        pairs += self._pair(self._load([self._keys[::-1]])[0][0],
                            singles[::-1])
        return found._replace(
            pads=any(list_shapes(a) != list_shapes(b) for a, b in pairs),
            only_pads=all(_is_padded(*x) for x in pairs))

    def _pair(self, whole: Any, singles: list[Any]) -> list[tuple[Any, Any]]:
        return [(self._layout.slice(whole, len(singles), range(i, i + 1)), x)
                for i, x in enumerate(singles)]

    def _pair_halved(self) -> Iterator[tuple[Any, Any]]:
        """The samples may be equally long by chance. This yields the rows of a
        short and a long one, collated together and by themselves."""
        with self._generators.seeded(0):
            samples = self._fetch(self._keys[:1])
        sample = samples[0] if isinstance(samples, list) else None
        lengths = {n for _, x in walk(sample) for n in _list_lengths(x)}
        for length in sorted(lengths - {0, 1})[-_MOST_LENGTHS:]:
            with contextlib.suppress(Exception):  # then it does not pad these
                short = _halve(sample, length)
                (both,), _ = self._load([[short, sample]], fetch=list)
                singles, _ = self._load([[short], [sample]], fetch=list)
                yield from self._pair(both, singles)


def copy_samples(samples: Any) -> Any:
    """A collator may change its samples, and some are collated again."""
    return list(map(_copy_data, samples)) if type(samples) is list else samples


def _copy_data(x: Any) -> Any:
    """deepcopy would take all of the tensor that a sample is a view of."""
    if isinstance(x, torch.Tensor):
        return x.clone()
    if is_rows(x) or not isinstance(x, (list, tuple, dict, UserDict)):
        return copy.copy(x) if is_rows(x) else x
    return map_items(x, lambda _, item: _copy_data(item))


def survey(in_fork: Callable[[], Experiment],
           here: Callable[[], Experiment]) -> Collation:
    """A forked process cannot use a GPU or the script's connections. If the
    experiment fails there, it is made in this process."""
    def attempt(make: Callable[[], Experiment]) -> Collation | None:
        with contextlib.suppress(Exception), TorchGenerators().seeded(0):
            return make().run()
        return None

    try:
        found: Collation | None = call_in_fork(lambda: attempt(in_fork))
    except Exception:  # it hangs or crashes, and would do so here
        return Collation()
    return found or attempt(here) or Collation()


def depends_on_past(load: Function, keys: list[Any]) -> bool:
    """Whether a mini-batch changes when it is loaded again with the same seed,
    as it does if the data set has a position or a generator of its own. False
    if a forked process cannot load it."""
    def load_seeded() -> Any:
        TorchGenerators(devices=()).seed_each(0)
        return load(keys)

    def compare() -> bool:
        first = load_seeded()
        return not all(is_same(first, load_seeded())
                       for _ in range(0, PROBES, len(keys)))

    with contextlib.suppress(Exception):
        return bool(call_in_fork(compare))
    return False


def survey_samples(collate: Function, samples: Sequence[Any]) -> Collation:
    make = functools.partial(Experiment, collate, collate, samples)
    return survey(make, make)
