# SPDX-License-Identifier: Apache-2.0
"""Times the work of a device without waiting for it."""
from __future__ import annotations

from collections import deque
from typing import Any, Callable

import torch

from .memory import find_gpus


class Spans:
    """Adds up spans of time. A GPU notes their ends in events, so a span
    counts only once the GPU has passed it."""

    def __init__(self, device: torch.device,
                 read_clock: Callable[[], int]) -> None:
        self._device, self._gpus = device, find_gpus(device)
        self._read_clock = read_clock
        self._began: Any = None
        self._open: deque[tuple[Any, Any, float]] = deque()
        self._ns = 0.0

    def _mark(self) -> Any:
        if not self._gpus:
            return self._read_clock()
        event = self._gpus.Event(enable_timing=True)
        event.record(self._gpus.current_stream(self._device))
        return event

    def begin(self) -> None:
        self._began = self._mark()

    def end(self, weight: float) -> None:
        """The span counts so many times."""
        began, self._began = self._began, None
        if began is not None:
            self._open.append((began, self._mark(), weight))
            self.read()

    def read(self) -> float:
        """In nanoseconds."""
        while self._open and (not self._gpus or all(
                x.query() for x in self._open[0][:2])):
            began, ended, weight = self._open.popleft()
            self._ns += weight * (1e6 * began.elapsed_time(ended) if self._gpus
                                  else ended - began)
        return self._ns
