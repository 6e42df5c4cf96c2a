# SPDX-License-Identifier: Apache-2.0
"""Joins a run in which each worker is dealt whole mini-batches."""
from __future__ import annotations

from typing import Any, Iterable, Sequence

import torch
from torch.nn import Module
from torch.optim import Optimizer

from .. import _process
from .._dealt import DealtRun, needs_balance
from .._digest import derive_seed
from .._loop import Loop
from .._process import rank, workers
from .._worker import Worker
from . import _loader, _optimizer, _schedule
from ._replica import Replica
from ._table import Table
from ._watch import HabitWatch, check_loader, check_plateau


def join(model: Module | Sequence[Module],
         opt: Optimizer | Sequence[Optimizer] | None,
         loader: Iterable[Any] | None, epochs: int | None,
         schedule: _schedule.Schedule | None, *, keep: Iterable[object],
         reduction: str) -> object:
    """See ebsp.torch.join."""
    if isinstance(model, Sequence):
        needs_balance("a list of models")
    if isinstance(opt, Sequence):
        needs_balance("a list of optimizers")
    if loader is None:
        needs_balance("ebsp.join without a loader")
    if list(keep):
        needs_balance("keep=")
    if reduction != "mean":
        needs_balance(f'reduction="{reduction}"')
    optimizer = _optimizer.describe(opt) if opt else {}
    table = Table(model, opt)
    client = _process.connect(
        table.entries, epochs, constants=table.digest_constants(),
        **optimizer, **_loader.describe(loader))
    replica = Replica(client, table)
    worker = Worker(client, replica)
    if workers() > 1:
        check_loader(loader)
    if client.order.version > 0:
        check_plateau()
    watch = HabitWatch(replica, watches_rate=not schedule and workers() > 1)
    if opt:
        _optimizer.take_over(opt, worker, replica, watch)
    if schedule:
        _schedule.take_over(schedule, worker)
    if rank() > 0:  # or a seeded program drops the same units on all workers
        torch.manual_seed(derive_seed(torch.initial_seed(), rank()))

    def before_iteration() -> None:
        table.check_model()
        watch.begin_iteration()
        if opt:
            _schedule.allow_early_step(opt)

    loop = Loop(worker, _loader.make_source(loader, client))
    _process.enter(DealtRun(loop))
    return _loader.stand_in(loader, loop, before_iteration)
