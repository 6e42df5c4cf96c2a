# SPDX-License-Identifier: Apache-2.0
"""Loads the rows for the passes of windows, and knows what that costs."""
from __future__ import annotations

import math
from collections import deque
from dataclasses import dataclass, field, replace
from itertools import islice
from statistics import median_low
from typing import Any, Callable, Sequence

from .. import _abi, _nested
from .._data.feeds import Feed, is_rows
from .._group.cuts import Cut
from .._group.stopwatch import Stopwatch
from .._objects import is_array

_COSTLY = 0.1  # loading that takes more than this part of the passes' time
_LONGEST_PAUSE = 64  # windows, after which loading ahead is tried again
_TIMED_LOADS = 5
_MOST_PARTS = 256  # of an object, which may refer to its whole data set


@dataclass
class OwnPiece:
    """What one pass of this worker computes, perhaps as a dummy batch."""

    batch: int  # counts from the start of the window
    cut: Cut
    loaded: list[Any] = field(default_factory=list)  # its rows, or nothing
    elements: Sequence[int] = ()  # see count_elements

    @property
    def size(self) -> int:
        """0 until it is measured."""
        return sum(self.elements)


def count_elements(batch: Any) -> list[int]:
    """The `elements` of struct ebsp_pass. Texts count by their characters, and
    an object such as a graph by the arrays in its attributes."""
    counts = [1] + [0] * (_abi.PASS_SIZES - 1)
    for i, x in enumerate(_nested.find(batch, _is_counted)):
        counts[i % _abi.PASS_SIZES] += _count(x)
    return counts


def _is_counted(x: Any) -> bool:
    return (is_rows(x) or isinstance(x, str)
            or hasattr(x, "__dict__") and not _nested.is_container(x))


def _count(x: Any) -> int:
    if is_array(x):  # a nested tensor has no shape
        return int(x.numel() if hasattr(x, "numel") else math.prod(x.shape))
    if isinstance(x, (list, tuple)):  # of numbers, or of texts
        return sum(map(_count, x))
    if isinstance(x, (str, bytes)):
        return len(x)
    if not hasattr(x, "__dict__"):
        return 1
    parts = islice(_nested.walk(vars(x)), _MOST_PARTS)
    return sum(map(_count, filter(is_array, parts)))


class Supply:
    def __init__(self, feed: Feed, stopwatch: Stopwatch,
                 read_clock: Callable[[], int]) -> None:
        self._feed, self._stopwatch, self._clock = feed, stopwatch, read_clock
        self._loading_ns = 0  # since the last window was judged
        self._aside_ns: deque[int] = deque([0], _TIMED_LOADS)
        # For so many windows loading counts as costly: now, and next time.
        self._n_costly = self._pause = 1
        self._last_size = 0
        self.has_varied = False  # the size of the mini-batches
        self.shortest: OwnPiece | None = None  # of this iteration

    def begin_iteration(self) -> None:
        """The numbers of the samples may have another meaning now."""
        self.shortest = None

    def peek(self, piece: OwnPiece) -> Any:
        if not piece.loaded:
            piece.loaded.append(self._load(piece.cut))
        return piece.loaded[0]

    def take(self, piece: OwnPiece) -> Any:
        self.peek(piece)
        return piece.loaded.pop()

    def _load(self, cut: Cut) -> Any:
        is_aside, began_ns = not self._feed.is_coming(cut), self._clock()
        batch = self._feed.load_own(cut)
        ns = self._clock() - began_ns
        if is_aside:
            self._aside_ns.append(ns)
        if cut.key != self._feed.first_key:  # which starts the loader
            self._stopwatch.count_loading(ns)
            self._loading_ns += ns
        return batch

    # ---- for a window that the run plans ----

    def measure(self, piece: OwnPiece) -> None:
        """Loads a whole mini-batch, and notes its size."""
        piece.elements = count_elements(self.peek(piece))
        self.has_varied |= self._last_size not in (0, piece.size)
        self._last_size = piece.size
        if not self.shortest or piece.size < self.shortest.size:
            self.shortest = replace(piece, loaded=[])

    @property
    def aside_ns(self) -> int:
        """What it takes to load a mini-batch of another worker."""
        return median_low(self._aside_ns)

    @property
    def may_load_twice(self) -> bool:
        return self._n_costly == 0 and not self._feed.is_random()

    @property
    def measures_ahead(self) -> bool:
        """Whether it pays to load mini-batches before it is known who will
        compute them."""
        return self.has_varied and self.may_load_twice

    def judge_window(self, computing_ns: int) -> None:
        """A loader's processes hide its cost while it is read in its order. So
        the other way is tried again, after pauses that double."""
        if self._loading_ns > _COSTLY * computing_ns:
            self._n_costly = self._pause
            self._pause = min(2 * self._pause, _LONGEST_PAUSE)
        elif self._n_costly:
            self._n_costly -= 1
        else:
            self._pause = 1
        self._loading_ns = 0
