# SPDX-License-Identifier: Apache-2.0
"""Makes a training loop of PyTorch a worker of `ebsp run`.

    import ebsp.torch as ebsp
    loader = ebsp.join(model, opt, loader, epochs=5)

From then on `opt.step()` exchanges gradients for new parameters, and `loader`
yields this worker's share of an epoch. The manual is ebsp-python(7).
"""
from __future__ import annotations

import os
from typing import Any, Iterable, Sequence, TypeVar, cast

import torch
from torch.nn import Module
from torch.optim import Optimizer

from .. import _checkpoint, _process
from .._error import Error, Lost
from .._process import (epoch, evaluates, mean, no_sync, over, position, rank,
                        share, step, steps, sum, tell, weigh, workers)
from . import _dealt
from ._schedule import Schedule
from ._table import plain_name

__all__ = ["Error", "Lost", "epoch", "evaluates", "join", "load",
           "mean", "no_sync", "over", "position", "rank", "share", "step",
           "steps", "sum", "tell", "weigh", "workers"]

_Loader = TypeVar("_Loader", bound="Iterable[Any] | None")


def join(model: Module | Sequence[Module],
         opt: Optimizer | Sequence[Optimizer] | None,
         loader: _Loader = cast(Any, None), epochs: int | None = None,
         schedule: Schedule | None = None, *, keep: Iterable[object] = (),
         reduction: str = "mean") -> _Loader:
    """Joins the run, gives the model its values, and returns the loader to
    loop over. Outside of `ebsp run` it returns `loader` and changes nothing.

    `opt` is SGD, Adam or AdamW. With None the program updates the model itself
    and calls `step()` after that. `schedule` is a scheduler that the loop
    steps after each step; it then follows the steps of all workers.
    """
    if _process.is_alone():
        return loader
    return cast(_Loader, _dealt.join(model, opt, loader, epochs, schedule,
                                     keep=keep, reduction=reduction))


def load(model: Module, run: str | os.PathLike[str]) -> None:
    """Fills a module from a run directory, checkpoint or model file. Frozen
    parameters and integers are not stored, and stay as they are."""
    tensors = {plain_name(name): tensor
               for name, tensor in model.state_dict().items()
               if isinstance(tensor, torch.Tensor)}
    shapes = {name: tensor.shape for name, tensor in tensors.items()}
    for name, data in _checkpoint.read(run, shapes).items():
        stored = torch.frombuffer(data, dtype=torch.float32)
        tensors[name].copy_(stored.view(shapes[name]))
