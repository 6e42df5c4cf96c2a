# SPDX-License-Identifier: Apache-2.0
"""A script that stores its mini-batches, as itertools.cycle does, and computes
them again after the loader has ended."""
from __future__ import annotations

import itertools
import weakref
from typing import Any, Iterator

from .._data.feeds import find_rows
from .._group.passes import Pass


class Stored:
    def __init__(self) -> None:
        self._n_batches = 0
        # The arrays of the second mini-batch, because many scripts keep the
        # first one to look at. All live on only if the script stores them.
        self._witnesses: list[weakref.ref[Any]] = []
        self._fractions: list[float] = []  # of the passes so far
        self._again: Iterator[float] | None = None

    def deliver(self, batch: Any) -> None:
        self._n_batches += 1
        if self._n_batches == 2:
            self._witnesses = [weakref.ref(rows) for rows in find_rows(batch)
                               if hasattr(rows, "ndim")]

    def weigh(self, found: Pass, is_after_end: bool) -> Pass:
        """Corrects the weight of a pass. It has that of the last mini-batch,
        but stored ones are taken to come in their first order."""
        if self._n_batches > 1 and not self._is_storing():
            return found
        if not is_after_end:
            self._fractions.append(found.weight)
        elif self._n_batches > 2 and self._fractions:
            self._again = self._again or itertools.cycle(self._fractions)
            return Pass(found.cut, next(self._again))
        return found

    def _is_storing(self) -> bool:
        return bool(self._witnesses) and all(x() is not None
                                             for x in self._witnesses)
