# SPDX-License-Identifier: Apache-2.0
"""Measures how long the all-reduces hold up the device in a *solo*.

That is a step in which the policy gives one member all samples, to learn its
time alone. Alone it would neither wait for the sums of the step before, nor
for its own gradients to leave.
"""
from __future__ import annotations

import contextlib
from typing import Iterator

import torch

from ..._device.memory import synchronize
from ..._device.spans import Spans
from ..._group.group import Group
from ..._group.passes import Pass
from ..steps import Steps


class Solos:
    def __init__(self, group: Group, steps: Steps,
                 device: torch.device) -> None:
        self._group, self._steps, self._device = group, steps, device
        self._spans = Spans(device, group.read_clock)
        self._counted_ns = 0

    @contextlib.contextmanager
    def reading(self) -> Iterator[None]:
        """Encloses the device's wait for the sums."""
        if self._group.cutter.is_solo():
            self._spans.begin()
        yield
        self._spans.end(1)

    @contextlib.contextmanager
    def sending(self, own: Pass) -> Iterator[None]:
        """Encloses the wait for the gradients of this pass to leave."""
        cut = own.cut
        if not cut or cut.is_whole or cut.count < cut.size:
            yield
            return
        self._spans.begin()
        yield
        self._spans.end(1)
        synchronize(self._device)
        total_ns = int(self._spans.read())
        self._steps.count_exchange(total_ns - self._counted_ns)
        self._counted_ns = total_ns
