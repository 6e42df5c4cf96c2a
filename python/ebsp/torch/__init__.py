# SPDX-License-Identifier: Apache-2.0
"""Makes a training loop of PyTorch a worker of `ebsp run`.

    import ebsp.torch as ebsp
    loader = ebsp.join(model, opt, loader)

Under `ebsp run -p balance` the loader then yields this worker's share of each
mini-batch, and `backward()` gives the gradient of the whole one. The manual,
also for the other policies, is ebsp-python(7).
"""
from __future__ import annotations

import os
from typing import Any, Iterable, Sequence, TypeVar, cast

import torch
from torch.nn import Module
from torch.optim import Optimizer

from .. import _checkpoint, _process
from .._error import Error, Lost
from .._libraries.pytorch import plain_name
from .._lockstep.cuts import Grain
from .._process import (epoch, evaluates, gather, mean, no_sync, over,
                        position, rank, share, step, steps, sum, tell, weigh,
                        windows, workers)
from .._proof import finding
from . import _dealt, _lockstep, _proof, _seed
from ._dealt.schedule import Schedule
from ._table import as_real

__all__ = ["Error", "Lost", "epoch", "evaluates", "gather", "join", "load",
           "mean", "no_sync", "over", "position", "rank", "share", "step",
           "steps", "sum", "tell", "weigh", "windows", "workers"]

_Loader = TypeVar("_Loader", bound="Iterable[Any] | None")

_seed.share()


def join(model: Module | Sequence[Module],
         opt: Optimizer | Sequence[Optimizer] | None,
         loader: _Loader = cast(Any, None), epochs: int | None = None,
         schedule: Schedule | None = None, *, keep: Iterable[object] = (),
         reduction: str = "mean", unit: int = 1) -> _Loader:
    """Joins the run, gives the model its values, and returns the loader to
    loop over. Outside of `ebsp run` it returns `loader` and changes nothing.

    Under `-p balance` the script means what it means alone. It may have lists
    of models and optimizers, and no loader. `keep` names further objects that
    newcomers and checkpoints get, and `reduction` is "sum" for a summed loss.
    A share is a multiple of `unit` samples, so that such groups stay whole.

    Under other policies `opt` is SGD, Adam or AdamW. With None the program
    updates the model itself and calls `step()` after that. `schedule` is a
    scheduler that the loop steps after each step; it then follows the steps of
    all workers.
    """
    _process.check_reduction(reduction)
    grain = Grain(_process.positive("unit", unit))
    if _process.is_alone():
        return loader
    if finding.is_asked():
        if unit > 1:
            finding.give_up("the script keeps groups of samples whole")
        return cast(_Loader, _proof.join(model, opt, loader, reduction))
    if _process.is_lockstep():
        return cast(_Loader, _lockstep.start(model, opt, loader, epochs, keep,
                                             reduction, grain)[1])
    return cast(_Loader, _dealt.join(model, opt, loader, epochs, schedule,
                                     keep=keep, reduction=reduction))


def load(model: Module | Sequence[Module],
         run: str | os.PathLike[str]) -> None:
    """Fills a module from a run directory, checkpoint or model file. Frozen
    parameters and integers are not stored, and stay as they are."""
    whole = model if isinstance(model, Module) else torch.nn.ModuleList(model)
    tensors = {plain_name(name): as_real(tensor)
               for name, tensor in whole.state_dict().items()
               if isinstance(tensor, torch.Tensor)}
    shapes = {name: tensor.shape for name, tensor in tensors.items()}
    for name, data in _checkpoint.read(run, shapes).items():
        stored = torch.frombuffer(data, dtype=torch.float32)
        tensors[name].copy_(stored.view(shapes[name]))
