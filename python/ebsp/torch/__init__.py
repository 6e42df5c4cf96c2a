# SPDX-License-Identifier: Apache-2.0
"""Makes a training loop of PyTorch a worker of `ebsp run`.

    import ebsp.torch as ebsp
    loader = ebsp.join(model, opt, loader)

Under `ebsp run -p balance` the loader then yields this worker's share of each
mini-batch, and `backward()` gives the gradient of the whole one. The manual is
ebsp-python(7).
"""
from __future__ import annotations

import os
from typing import Any, Iterable, Sequence, TypeVar, cast

import torch

from .. import _versions

if _upgrade := _versions.name_upgrade(torch.__version__):
    raise SystemExit(_upgrade)  # before an older PyTorch fails at an import

from torch.nn import Module
from torch.optim import Optimizer

from .. import _process
from .._data.torch import seed
from .._dealt import torch as _dealt
from .._dealt.torch.schedule import Schedule
from .._device.vector import TYPES
from .._error import Error, Lost
from .._group.cuts import Grain
from .._lockstep.torch import run as _lockstep
from .._patch.pytorch import plain_name
from .._process import (epoch, evaluates, gather, mean, no_sync, over,
                        position, rank, share, step, steps, sum, tell, weigh,
                        windows, workers)
from .._proof import finding, tensors as _proof
from .._state import model_file
from .._state.torch.table import as_real
from .._turns import main_process_first

__all__ = ["Error", "Lost", "epoch", "evaluates", "gather", "join", "load",
           "main_process_first", "mean", "no_sync", "over", "position", "rank",
           "share", "step", "steps", "sum", "tell", "weigh", "windows",
           "workers"]

_Loader = TypeVar("_Loader", bound="Iterable[Any] | None")

seed.share()


def join(model: Module | Sequence[Module],
         opt: Optimizer | Sequence[Optimizer] | None,
         loader: _Loader = cast(Any, None), epochs: int | None = None,
         schedule: Schedule | None = None, *, keep: Iterable[object] = (),
         reduction: str = "mean", unit: int = 1) -> _Loader:
    """Joins the run, gives the model the run's parameters, and returns the
    loader to loop over.

    Under `ebsp run -p balance` that loader yields this worker's share of each
    mini-batch, and `backward()` gives the gradient of the whole one. The loop,
    the batch size and the learning rate stay as they are.

    `model`: a module that is on its device already, or a list of modules.
    `opt`: an optimizer or a list of them. With None the script updates the
        model in its own way, and calls `step` after that.
    `loader`: a DataLoader or any iterable. Without one, see `share`.
    `epochs`: the number of epochs, for the progress line.
    `keep`: further objects that new workers and checkpoints get, such as a
        dictionary with the best loss so far. They are changed in place.
    `reduction`: "sum" if the loss is a sum over the samples.
    `unit`: every share is a multiple of so many samples, so that groups of
        this size stay whole.

    The policies other than balance and auto give each worker whole
    mini-batches, and the loop has to follow the rules in ebsp-python(7). They
    need one model and a loader, and `opt` is SGD, Adam, AdamW or None. There
    `epochs` ends the run, and `schedule` names a scheduler that the loop steps
    after each step, so that it follows the steps of all workers.

    Caller: all workers, as the last thing before the loop. Under balance and
        auto a further call begins a further training.
    Policies: all.
    Without `ebsp run`: returns `loader`, and changes nothing.

    Example:
        loader = ebsp.join(model, opt, loader)
        for x, y in loader:
            opt.zero_grad()
            F.cross_entropy(model(x), y).backward()
            opt.step()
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
    """Fills a module with the tensors that a run has stored.

    `run` is a run directory, whose newest checkpoint is used, or a checkpoint,
    or a model file. Tensors are matched by name. Frozen parameters and
    integers are not stored, and stay as they are.

    Caller: any process that can read the files; it needs no `join`.
    Policies: all.
    Without `ebsp run`: works as in a run.

    Example:
        model = Net()
        ebsp.load(model, "runs/train")
    """
    whole = model if isinstance(model, Module) else torch.nn.ModuleList(model)
    tensors = {plain_name(name): as_real(tensor)
               for name, tensor in whole.state_dict().items()
               if isinstance(tensor, torch.Tensor) and not tensor.is_nested}
    shapes = {name: tensor.shape for name, tensor in tensors.items()}
    resized = model_file.read_resized(run)
    found = model_file.read(run, shapes, resized.keys() & shapes.keys())
    for name, buffer in whole.named_buffers():
        if plain_name(name) in resized:
            buffer.data = resized[plain_name(name)].to(buffer)
    for name, (data, precision) in found.items():
        stored = torch.frombuffer(data, dtype=TYPES[precision])
        tensors[name].copy_(stored.view(shapes[name]))
