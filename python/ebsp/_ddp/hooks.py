# SPDX-License-Identifier: Apache-2.0
"""What DataLoader, DistributedDataParallel and transformers' Trainer call in
this package. Only a process that wraps a model in DDP joins the run."""
from __future__ import annotations

import weakref
from time import monotonic_ns
from typing import Any

import torch
from torch.utils.hooks import unserializable_hook

from .. import _nested
from .._libraries import ddp, transformers
from .rank import Rank
from .reading import Divide, Reading

_rank: Rank | None = None
_models: weakref.WeakSet[Any] = weakref.WeakSet()  # that DDP has wrapped
_reads_window = False  # a Trainer takes the mini-batches of a step
# The parameters that have their hook, by their id.
_hooked: weakref.WeakValueDictionary[int, torch.Tensor] = (
    weakref.WeakValueDictionary())


def _plan(loader: Any) -> Divide | None:
    """A Trainer sets the mode of its model only after it has read."""
    if not (_rank and torch.is_grad_enabled()):
        return None
    return _rank.divider.plan(
        loader, _reads_window or any(x.module.training for x in _models))


def _begin_reading(method: Any, self: Any, loader: Any) -> None:
    method(self, loader)
    reading = Reading(loader, ddp.get_sampler(self), _plan)
    ddp.replace_sampler(self, reading, reading.begin)


def _deliver(method: Any, self: Any) -> Any:
    reading, began_ns = ddp.get_sampler(self), monotonic_ns()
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
    if ddp.is_under_join(model):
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


def _stand_by() -> None:
    if _rank:
        _rank.is_uneven = True
        if _can_count_steps():
            _rank.stand_by()


# torch.compile would trace it, and compile anew for each size.
_note_forward_untraced = ddp.untraced(_note_forward)


def _forward(method: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    _note_forward_untraced(self, [args, kwargs])
    return method(self, *args, **kwargs)


def _find_lengths(x: Any) -> set[int]:
    """The first dimensions of the tensors in x."""
    tensors = _nested.find(x, lambda x: isinstance(x, torch.Tensor))
    return {n for tensor in tensors for n in tensor.shape[:1]}


def _weigh(gradient: torch.Tensor) -> torch.Tensor | None:
    return _rank.weigh(gradient) if _rank else None


def _join() -> Rank:
    transformers.wrap_windows(_note_tokens)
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
    ddp.check()
    ddp.do_without_libuv()
    ddp.wrap_iterators(_begin_reading, _deliver)
    ddp.wrap_models(_watch_model, _forward)
    ddp.watch_shadow_passes(_stand_by)
