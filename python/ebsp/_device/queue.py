# SPDX-License-Identifier: Apache-2.0
"""Keeps a worker that all-reduces nothing one pass ahead of its GPUs at most.
"""
from __future__ import annotations

from typing import Any, Sequence

import torch


class Queue:
    """Launches return at once, so without any wait the run would time those
    and not the device. A wait for the pass before the last leaves the device
    enough to do while the script loads its next mini-batch."""

    def __init__(self, devices: Sequence[torch.device]) -> None:
        self._devices = [x for x in devices if x.type == "cuda"]
        self._last: list[Any] = []  # an event of each, behind the last pass

    def end_pass(self) -> None:
        cuda: Any = torch.cuda
        earlier, self._last = self._last, [
            cuda.current_stream(x).record_event() for x in self._devices]
        for event in earlier:
            event.synchronize()
