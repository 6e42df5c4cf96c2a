# SPDX-License-Identifier: Apache-2.0
"""Schedules of the learning rate."""
from __future__ import annotations

from typing import Any, Protocol

from torch.optim.lr_scheduler import ReduceLROnPlateau

from ..._error import Error
from ..._dealt.worker import Worker
from .rates import Rates


class Schedule(Protocol):
    def step(self) -> object:
        ...


def allow_early_step(opt: Any) -> None:
    """A worker that comes late steps its scheduler before its optimizer, which
    PyTorch 1 and 2 would warn about."""
    opt._step_count = getattr(opt, "_step_count", 0) or 1
    opt._opt_called = True


def take_over(schedule: Schedule, worker: Worker, rates: Rates) -> None:
    """Steps the schedule once for each step of any worker."""
    if isinstance(schedule, ReduceLROnPlateau):
        raise Error("schedule= is for a schedule per step: step "
                    "ReduceLROnPlateau yourself, behind ebsp.evaluates()")
    step, taken = schedule.step, 0

    def catch_up(steps: int) -> None:
        nonlocal taken
        # Repeated mini-batches must not drive OneCycleLR beyond its end.
        steps = min(steps, getattr(schedule, "total_steps", steps))
        with rates.scheduled():
            while taken < steps:
                step()
                taken += 1

    def reduce(self: Any, protocol: int) -> tuple[Any, ...]:
        """A pickle or a copy is of the script's own class."""
        return object.__new__, (kind,), *object.__reduce_ex__(self, 2)[2:]

    # An attribute of the object would get into its state_dict().
    kind = type(schedule)
    schedule.__class__ = type(kind.__name__, (kind,),
                              {"step": lambda *args, **kwargs: None,
                               "__reduce_ex__": reduce})
    if hasattr(schedule, "optimizer"):
        allow_early_step(schedule.optimizer)
    worker.on_progress.append(catch_up)
    catch_up(worker.client.order.steps_done)
