# SPDX-License-Identifier: Apache-2.0
"""Finds a worker that skips a step about as slowly as the lead computes one.
It would never catch up, and all would wait for the steps that it holds."""
from __future__ import annotations

import math
from collections import deque
from statistics import median
from time import monotonic
from typing import Callable

from ... import _abi
from ..._follow.loop import Role
from .exchange import Exchange

_JUDGED = 12  # steps, of which the first ones may still learn new shapes
_SHORT_SECONDS = 0.02  # such times say more about the machine's load
_TOO_SLOW = 0.8  # times the lead's step


class Pace:
    def __init__(self, exchange: Exchange) -> None:
        self._exchange, self._began = exchange, monotonic()
        self._times: dict[Role, deque[float]] = {
            role: deque(maxlen=_JUDGED) for role in Role}
        self._has_told = False

    @property
    def own_seconds(self) -> float:
        return median(self._times[Role.COMPUTES] or [0.0])

    def begin_step(self) -> None:
        self._began = monotonic()

    def end_step(self, role: Role, explain: Callable[[], str]) -> None:
        exchange, times = self._exchange, self._times[role]
        times.append(monotonic() - self._began)
        if exchange.leads:
            exchange.tell_notice("seconds", round(self.own_seconds, 3))
        elif (role is Role.SKIPS and len(times) == _JUDGED
              and not (self._has_told or exchange.is_repeating)):
            skipped = sorted(times)[_JUDGED // 4]
            if skipped > _SHORT_SECONDS and skipped > _TOO_SLOW * (
                    exchange.read_notice().get("seconds", math.inf)):
                self._has_told = True
                exchange.client.report(_abi.REPORT_TOO_SLOW, explain())
