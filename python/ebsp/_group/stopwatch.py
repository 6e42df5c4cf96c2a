# SPDX-License-Identifier: Apache-2.0
"""Measures the parts of a step in which a worker does not compute, and decides
whether the rest shows its speed."""
from __future__ import annotations

import contextlib
from collections import Counter
from typing import Callable, Iterator

UNTIMED_STEPS = 2  # of a new size, which compile code or choose kernels
_MANY_SIZES = 32  # with more of them a new size is the rule


class Stopwatch:
    def __init__(self, read_clock: Callable[[], int]) -> None:
        self._read_clock = read_clock
        self._away_since_ns = self._exchange_since_ns = 0
        self._sizes: Counter[int] = Counter()
        self.is_regular = True  # the step under way; see spoil
        self.reset()

    def reset(self) -> None:
        self._data_ns = self._away_ns = self._exchange_ns = 0

    def read(self) -> dict[str, int]:
        """The times since the last reset, as fields of a STEP."""
        self._end_lap()
        return {"data_ns": self._data_ns, "away_ns": self._away_ns,
                "exchange_ns": self._exchange_ns}

    def count_loading(self, ns: int) -> None:
        self._data_ns += ns

    def is_away(self) -> bool:
        return self._away_since_ns > 0

    def go_away(self) -> None:
        """The time until the next mini-batch is not training."""
        self._away_since_ns = self._away_since_ns or self._read_clock()

    def come_back(self, has_trained: bool = False) -> None:
        """With `has_trained` the script was not away after all."""
        if self._away_since_ns and not has_trained:
            self._away_ns += self._read_clock() - self._away_since_ns
        self._away_since_ns = 0

    @contextlib.contextmanager
    def reducing(self) -> Iterator[None]:
        """Encloses work that a worker alone would not do, such as copying
        gradients from and to its device."""
        self._exchange_since_ns = self._read_clock()
        try:
            yield
        finally:
            self._end_lap()
            self._exchange_since_ns = 0

    def count_exchange(self, ns: int) -> None:
        """As `reducing`, for time that the device has measured."""
        self._exchange_ns += ns

    def _end_lap(self) -> None:
        if self._exchange_since_ns:
            now_ns = self._read_clock()
            self._exchange_ns += now_ns - self._exchange_since_ns
            self._exchange_since_ns = now_ns

    def spoil(self) -> None:
        """The step under way has work that later ones lack."""
        self.is_regular = False

    def judge_step(self, sizes: list[int]) -> bool:
        """A step on shares of these sizes ends. Returns whether its time
        counts as the speed of this worker."""
        is_regular, self.is_regular = self.is_regular, True
        is_warm = len(self._sizes) > _MANY_SIZES or all(
            self._sizes[size] >= UNTIMED_STEPS for size in sizes)
        self._sizes.update(sizes)
        return is_regular and is_warm
