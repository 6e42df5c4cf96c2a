# SPDX-License-Identifier: Apache-2.0
"""Makes a training loop of PyTorch a worker of `ebsp run`.

    import ebsp.torch as ebsp
    loader = ebsp.join(model, opt, loader, epochs=5)

From then on `opt.step()` exchanges gradients for new parameters, and `loader`
yields this worker's share of an epoch. The manual is ebsp-python(7).
"""
from __future__ import annotations

import os
from typing import Any, Iterable, TypeVar, cast

import torch

from .. import _checkpoint, _process
from .._digest import derive_seed
from .._error import Error, Lost
from .._loop import Loop
from .._process import evaluates, over, rank, step, tell, workers
from .._worker import Worker
from . import _loader, _optimizer, _schedule
from ._replica import Replica
from ._table import Table, plain_name
from ._watch import HabitWatch, check_loader, check_plateau

__all__ = ["Error", "Lost", "evaluates", "join", "load", "over", "rank",
           "step", "tell", "workers"]

_Loader = TypeVar("_Loader", bound=Iterable[Any])


def join(model: torch.nn.Module, opt: torch.optim.Optimizer | None,
         loader: _Loader, epochs: int | None = None,
         schedule: _schedule.Schedule | None = None) -> _Loader:
    """Joins the run, gives the model its values, and returns the loader to
    loop over. Outside of `ebsp run` it returns `loader` and changes nothing.

    `opt` is SGD, Adam or AdamW. With None the program updates the model itself
    and calls `step()` after that. `schedule` is a scheduler that the loop
    steps after each step; it then follows the steps of all workers.
    """
    if _process.is_alone():
        return loader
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

    loop = _process.enter(Loop(worker, _loader.make_source(loader, client)))
    return cast(_Loader, _loader.stand_in(loader, loop, before_iteration))


def load(model: torch.nn.Module, run: str | os.PathLike[str]) -> None:
    """Fills a module from a run directory, checkpoint or model file. Frozen
    parameters and integers are not stored, and stay as they are."""
    tensors = {plain_name(name): tensor
               for name, tensor in model.state_dict().items()
               if isinstance(tensor, torch.Tensor)}
    shapes = {name: tensor.shape for name, tensor in tensors.items()}
    for name, data in _checkpoint.read(run, shapes).items():
        stored = torch.frombuffer(data, dtype=torch.float32)
        tensors[name].copy_(stored.view(shapes[name]))
