# SPDX-License-Identifier: Apache-2.0
"""Makes DataLoader, DistributedDataParallel and transformers' Trainer call
this package. Only a process that wraps a model in DDP joins the run."""
from __future__ import annotations

import functools
import sys
import weakref
from time import monotonic_ns
from typing import Any, Callable, Mapping

import torch
from torch.nn.parallel import DistributedDataParallel, distributed
from torch.utils.data import dataloader
from torch.utils.hooks import unserializable_hook

from .rank import Rank
from .reading import Divide, Reading

_rank: Rank | None = None
_models: weakref.WeakSet[Any] = weakref.WeakSet()  # that DDP has wrapped
_reads_window = False  # a Trainer takes the mini-batches of a step
# The parameters that have their hook, by their id.
_hooked: weakref.WeakValueDictionary[int, torch.Tensor] = (
    weakref.WeakValueDictionary())


def _wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """The wrapper gets the old method before its arguments."""
    method = getattr(owner, name)

    @functools.wraps(method)
    def call(*args: Any, **kwargs: Any) -> Any:
        return wrapper(method, *args, **kwargs)

    setattr(owner, name, call)


def _plan(loader: Any) -> Divide | None:
    """A Trainer sets the mode of its model only after it has read."""
    if not (_rank and torch.is_grad_enabled()):
        return None
    return _rank.divider.plan(
        loader, _reads_window or any(x.module.training for x in _models))


def _begin_reading(method: Any, self: Any, loader: Any) -> None:
    method(self, loader)
    self._index_sampler = reading = Reading(loader, self._index_sampler, _plan)
    self._sampler_iter = reading.begin(self._sampler_iter)


def _deliver(method: Any, self: Any) -> Any:
    reading, began_ns = getattr(self, "_index_sampler", None), monotonic_ns()
    if not isinstance(reading, Reading):
        return method(self)
    try:
        data = method(self)
    except StopIteration:
        reading.is_exhausted = True
        raise
    if _rank:
        _rank.deliver(reading, monotonic_ns() - began_ns)
    else:
        reading.deliver()
    return data


def _note_tokens(method: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    """A Trainer that divides by the tokens of all ranks weighs by itself."""
    global _reads_window
    _reads_window = True
    try:
        batches, n_tokens = method(self, *args, **kwargs)
    finally:
        _reads_window = False
    if _rank:
        _rank.is_weighed = n_tokens is not None and bool(
            getattr(self.args, "average_tokens_across_devices", False)
            and (self.model_accepts_loss_kwargs or self.compute_loss_func))
    return batches, n_tokens


def _note_forward(model: Any, inputs: Any) -> None:
    if not _rank:
        return
    if model._join_config.enable:
        _rank.is_uneven = True
        _rank.divider.obstacle = "the script uses Join"
        _rank.divider.keep_equal(_rank.divider.obstacle)
    _rank.count_in_hand(torch.is_grad_enabled() and model.module.training)
    if torch.is_grad_enabled():
        _rank.begin_forward(
            model.require_backward_grad_sync and _can_count_steps(),
            _find_lengths(inputs))


def _can_count_steps() -> bool:
    """Under Join a rank that has run out of samples learns of a backward pass
    from each model, and cannot tell which of them are the same."""
    return len(_models) == 1 or not (_rank and _rank.is_uneven)


def _stand_by(method: Any, self: Any) -> None:
    method(self)
    if _rank and self.ddp.require_forward_param_sync:
        _rank.is_uneven = True
        if _can_count_steps():
            _rank.stand_by()


# torch.compile would trace it, and compile anew for each size.
_note_forward_untraced = getattr(torch, "_disable_dynamo",
                                 lambda function: function)(_note_forward)


def _forward(method: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    _note_forward_untraced(self, [args, kwargs])
    return method(self, *args, **kwargs)


def _find_lengths(x: Any) -> set[int]:
    """The first dimensions of the tensors in x."""
    if isinstance(x, Mapping):
        x = list(x.values())
    if isinstance(x, (list, tuple)):
        return {n for item in x for n in _find_lengths(item)}
    return set(x.shape[:1]) if isinstance(x, torch.Tensor) else set()


def _weigh(gradient: torch.Tensor) -> torch.Tensor | None:
    return _rank.weigh(gradient) if _rank else None


def _join() -> Rank:
    trainer = getattr(sys.modules.get("transformers.trainer"), "Trainer", None)
    if hasattr(trainer, "get_batch_samples"):
        _wrap(trainer, "get_batch_samples", _note_tokens)
    return Rank()


def _watch_model(method: Any, self: Any, *args: Any, **kwargs: Any) -> None:
    global _rank
    method(self, *args, **kwargs)
    _rank = _rank or _join()
    _models.add(self)
    if any(isinstance(x, torch.nn.SyncBatchNorm) for x in self.modules()):
        _rank.divider.obstacle = ("SyncBatchNorm mixes the ranks' unweighed "
                                  "gradients")
    if self.process_group.size() != _rank.group.size:
        _rank.divider.obstacle = "DDP does not span all ranks"
    for parameter in self.parameters():
        if parameter.requires_grad and id(parameter) not in _hooked:
            _hooked[id(parameter)] = parameter
            parameter.register_hook(unserializable_hook(_weigh))


def install() -> None:
    _wrap(dataloader._BaseDataLoaderIter, "__init__", _begin_reading)
    _wrap(dataloader._BaseDataLoaderIter, "__next__", _deliver)
    _wrap(DistributedDataParallel, "__init__", _watch_model)
    _wrap(DistributedDataParallel, "forward", _forward)
    _wrap(distributed._DDPJoinHook, "main_hook", _stand_by)
