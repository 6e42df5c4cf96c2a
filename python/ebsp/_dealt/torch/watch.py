# SPDX-License-Identifier: Apache-2.0
"""Notices habits of a script that mean something else in a run."""
from __future__ import annotations

from typing import Any, Iterable, Sized

from torch import Tensor, nn
from torch.optim import Optimizer, lr_scheduler
from torch.utils.data import DataLoader, IterableDataset

from ... import _nested
from ..._error import warn
from ..._patch import python
from ..worker import Worker
from .replica import Replica

_COMPARED_STEPS = 2  # of each iteration: comparing all parameters takes time
_SEARCHED_BATCHES = 8  # for padding
_IGNORED_LABEL = -100  # by the losses of PyTorch, unless they get another one

_LOSSES = (nn.CrossEntropyLoss, nn.NLLLoss)


def find_objects() -> list[Any]:
    """The tensors, optimizers, schedulers and losses of the process. The
    script does not pass all of them, so this searches all objects."""
    kinds = (Tensor, Optimizer, lr_scheduler.LRScheduler, *_LOSSES)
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


def _is_dense(x: Any) -> bool:
    return type(x) is Tensor and not (x.is_sparse or x.is_nested)


def _has_padding(batch: Any) -> bool:
    return any(x.isnan().any() if x.is_floating_point()
               else x.long().eq(_IGNORED_LABEL).any()
               for x in _nested.find(batch, _is_dense))


class HabitWatch:
    def __init__(self, worker: Worker, replica: Replica) -> None:
        self._worker = worker
        self._replica = replica
        self._steps = 0  # of this iteration
        self._batches = 0
        self._is_padded = False
        if worker.client.memory.workers > 1:
            worker.on_step.append(self._check_weight)

    def begin_iteration(self) -> None:
        self._steps = 0

    def look_at_losses(self, objects: Iterable[Any]) -> None:
        self._is_padded |= any(
            isinstance(x, _LOSSES) and x.reduction == "mean"
            and x.ignore_index != _IGNORED_LABEL for x in objects)

    def look_at_batch(self, batch: Any) -> None:
        self._batches += 1
        if self._batches <= _SEARCHED_BATCHES:
            self._is_padded |= _has_padding(batch)

    def _check_weight(self) -> None:
        if self._is_padded and not self._worker.has_weighed:
            warn("the mini-batches seem to have padding, but workers are "
                 "weighed by their samples: if the loss is a mean over n "
                 "tokens, call ebsp.weigh(n) before backward()")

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
