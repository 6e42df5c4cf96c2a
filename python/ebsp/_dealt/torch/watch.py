# SPDX-License-Identifier: Apache-2.0
"""Notices habits of a script that mean something else in a run."""
from __future__ import annotations

from typing import Any, Iterable, Sized

from torch import Tensor, nn
from torch.optim import Optimizer, lr_scheduler
from torch.utils.data import DataLoader, IterableDataset

from ..._error import warn
from ..._patch import python
from .replica import Replica

_COMPARED_STEPS = 2  # of each iteration: comparing all parameters takes time


def find_objects() -> list[Any]:
    """The tensors, optimizers and schedulers of the process. The script does
    not pass all of them, so this searches all objects."""
    kinds = Tensor, Optimizer, lr_scheduler.LRScheduler
    return python.find_objects(lambda kind: issubclass(kind, kinds))


def check_loader(loader: object) -> None:
    """For one of several workers."""
    if (isinstance(loader, Sized)
            and not isinstance(loader, (DataLoader, IterableDataset))):
        warn(f"each worker trains on all of its {type(loader).__name__}: to "
             "share the data, join the DataLoader itself, and wrap the result "
             "only in what does not read ahead; or use ebsp run -p balance")


def check_model(model: nn.Module) -> None:
    """For one of several workers."""
    for name, module in model.named_modules():
        if isinstance(module, nn.SyncBatchNorm):
            warn(f'SyncBatchNorm "{name}" works as a plain BatchNorm: each '
                 "worker normalizes its own mini-batch, so keep that large "
                 "enough, or use GroupNorm")
            return


def check_schedulers(objects: Iterable[Any], has_jumped: bool) -> None:
    """For a worker that joins a run under way. `has_jumped`: its loop leaves
    out the epochs that are done."""
    for x in objects:
        if vars(x).get("last_epoch") != 0:
            continue
        if isinstance(x, lr_scheduler.ReduceLROnPlateau):
            warn("ReduceLROnPlateau begins again at its first rate: save its "
                 "state_dict() and the optimizer's, and load them before "
                 "ebsp.join")
        elif has_jumped:
            warn(f"{type(x).__name__} begins again at its first rate: step it "
                 "ebsp.epoch() times before the loop")


class ParameterWatch:
    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._steps = 0  # of this iteration

    def begin_iteration(self) -> None:
        self._steps = 0

    def check_parameters(self, address: int) -> None:
        """`address` has the values that the model was last given."""
        self._steps += 1
        if self._steps > _COMPARED_STEPS:
            return
        if name := self._replica.find_change(address):
            warn(f'the script writes to parameter "{name}", but opt.step() '
                 "undoes that: load parameters before ebsp.join; to clamp or "
                 "prune them, join with None for the optimizer and call "
                 "ebsp.step() afterwards")
