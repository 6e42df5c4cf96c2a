# SPDX-License-Identifier: Apache-2.0
"""Schedules of the learning rate."""
from __future__ import annotations

from typing import Protocol

from torch.optim.lr_scheduler import ReduceLROnPlateau

from ..._error import Error
from ..._patch import pytorch
from ..worker import Worker
from .rates import Rates


class Schedule(Protocol):
    def step(self) -> object:
        ...


def take_over(schedule: Schedule, worker: Worker, rates: Rates) -> None:
    """Steps the schedule once for each step of any worker."""
    if isinstance(schedule, ReduceLROnPlateau):
        raise Error("schedule= is for a schedule per step: step "
                    "ReduceLROnPlateau yourself, under `if ebsp.evaluates():`")
    step, taken = schedule.step, 0

    def catch_up(steps: int) -> None:
        nonlocal taken
        # Repeated mini-batches must not drive OneCycleLR beyond its end.
        steps = min(steps, getattr(schedule, "total_steps", steps))
        with rates.scheduled():
            while taken < steps:
                step()
                taken += 1

    pytorch.stop_schedule(schedule)
    if hasattr(schedule, "optimizer"):
        pytorch.allow_early_step(schedule.optimizer)
    worker.on_progress.append(catch_up)
    catch_up(worker.client.order.steps_done)
