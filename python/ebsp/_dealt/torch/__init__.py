# SPDX-License-Identifier: Apache-2.0
"""Joins a run in which each worker is dealt whole mini-batches; see
ebsp._dealt.

    table.py      which tensors travel
    replica.py    copies them to and from the vectors of the run
    optimizer.py  makes opt.step() the exchange
    rates.py      the learning rates of the workers
    schedule.py   a scheduler that follows the steps of all workers
    sampling.py   the mini-batches of an epoch, alike in all workers
    loader.py     loads those that are dealt
    watch.py      habits that mean something else in a run
    strays.py     tensors that change and do not travel
"""
from __future__ import annotations

import os
from typing import Any, Iterable, Iterator, Sequence

import torch
from torch.nn import Module
from torch.optim import Optimizer

from ... import _guards, _process
from ..._device import cards
from ..._digest import derive_seed
from ..._output.earlier import EarlierModels, find_watched_path
from ..._patch import pytorch
from ..._patch.files import wrap_function
from ..._process import rank, workers
from ..._state.torch import needs
from ..loop import Loop
from ..run import DealtRun, needs_balance
from ..worker import Worker
from . import (loader as _loader, optimizer as _optimizer, schedule as
               _schedule, watch as _watch)
from .rates import Rates
from .replica import Replica
from .strays import StrayWatch
from .table import DealtTable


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
    pytorch.check()
    optimizer = _optimizer.describe(opt) if opt else {}
    # The run itself has the state of the optimizer and of the schedule.
    table = DealtTable(model, opt, [None if x is opt or x is schedule else x
                                    for x in keep])
    sampling = _loader.sample(loader)
    client = _process.connect(
        table.entries, epochs, **table.describe_constants(),
        **optimizer, **_loader.describe(loader, sampling))
    cards.report(client, table.devices)
    needs.tell(client, table, optimizers=[])
    replica = Replica(client, table)
    worker = Worker(client, replica)
    if workers() > 1:
        _watch.check_loader(loader)
        _watch.check_model(model)
    rates, watch = Rates(worker), _watch.ParameterWatch(replica)
    if opt:
        _optimizer.take_over(opt, worker, replica, rates, watch)
    if schedule:
        _schedule.take_over(schedule, worker, rates)
    if rank() > 0:  # or a seeded program drops the same units on all workers
        torch.manual_seed(derive_seed(torch.initial_seed(), rank()))
    loop = Loop(worker, _loader.make_source(loader, sampling, client))
    run = DealtRun(loop)
    if _guards.is_on("_output"):
        _watch_saves(run.earlier)
    _process.enter(run)
    return _loader.join(
        loader, _Iterations(loop, table, opt, rates, watch).iterate)


def _watch_saves(earlier: EarlierModels) -> None:
    """PyTorch opens the file of a path without an event of sys.audit."""
    def save(own: Any, obj: Any, f: Any, *args: Any, **options: Any) -> None:
        if isinstance(f, (str, os.PathLike)):
            earlier.note_replacement(find_watched_path(os.fspath(f)))
        own(obj, f, *args, **options)

    wrap_function("torch.save", save)


class _Iterations:
    """What happens around each iteration over the loader."""

    def __init__(self, loop: Loop, table: DealtTable, opt: Optimizer | None,
                 rates: Rates, watch: _watch.ParameterWatch) -> None:
        self._loop = loop
        self._table = table
        self._opt = opt
        self._rates = rates
        self._watch = watch
        self._strays: StrayWatch | None = None

    def iterate(self) -> Iterator[Any]:
        if not self._strays:
            self._look_around()
        self._table.check_model()
        self._rates.begin_iteration()
        self._watch.begin_iteration()
        if self._opt:
            pytorch.allow_early_step(self._opt)
        yield from self._loop

    def _look_around(self) -> None:
        """By its first iteration the script has made all its objects."""
        worker, objects = self._loop.worker, _watch.find_objects()
        if worker.is_late:
            _watch.check_schedulers(objects, has_jumped=self._loop.epoch > 0)
        if not self._opt:
            _optimizer.share_rates(
                [x for x in objects if isinstance(x, Optimizer)],
                self._table.trained, self._rates)
        self._strays = StrayWatch(worker, self._table, objects)
