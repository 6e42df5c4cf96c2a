# SPDX-License-Identifier: Apache-2.0
"""What DataLoader, DistributedDataParallel and transformers' Trainer call in
this package. Only a process that wraps a model in DDP joins the run."""
from __future__ import annotations

import functools
import sys
import weakref
from time import monotonic_ns
from typing import TYPE_CHECKING, Any

import torch
from torch.utils.hooks import unserializable_hook

from .. import _nested, _process
from .._command import is_this_process
from .._error import exit_now
from .._integrations.hugging_face import transformers
from .._patch import ddp, losses
from .._patch.losses import Labels
from .._script import list_files, list_nodes
from . import store
from .gathers import Gathers
from .reading import Divide, Reading

if TYPE_CHECKING:
    from .rank import Rank

_FIRST_PASSES = 3

_rank: Rank | None = None
_n_early_passes = 0  # before the join
_models: weakref.WeakSet[Any] = weakref.WeakSet()  # that DDP has wrapped
_trainers: weakref.WeakSet[Any] = weakref.WeakSet()  # whose passes are wrapped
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
        reading.ahead.exhaust()
        raise
    if _rank:
        _rank.deliver(reading, monotonic_ns() - began_ns)
    else:
        reading.deliver()
    return data


def _read_window(method: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    global _reads_window
    if _rank and self not in _trainers:
        _trainers.add(self)
        transformers.wrap_passes(self, functools.partial(_train, self))
        if transformers.generates_groups(self):
            _rank.divider.obstacle = ("the Trainer finds the rows of a rank "
                                      "by their equal number")
    _reads_window = True
    try:
        return method(self, *args, **kwargs)
    finally:
        _reads_window = False


def _train(trainer: Any, method: Any, model: Any, inputs: Any,
           n_tokens: Any = None) -> Any:
    """The gradient will be multiplied by the weight of the share, and so is
    the count of all ranks' tokens. That is right both for a loss that divides
    by the count and for a plain mean. The Trainer logs the mean of the ranks'
    losses, so these are weighed like the gradients."""
    assert _rank
    batch = _rank.find_in_hand()
    if batch and batch.is_cut:
        _rank.verdict.note_padding(
            transformers.measure_padding(trainer, inputs))
    if not batch or batch.weight == 1:
        return method(model, inputs, n_tokens)
    if n_tokens is not None and transformers.counts_all_ranks(trainer):
        n_tokens = n_tokens * batch.weight
    return method(model, inputs, n_tokens) * batch.weight


def _observe(compute: Any, scores: torch.Tensor, labels: Labels) -> Any:
    if not (_rank and scores.requires_grad and torch.is_grad_enabled()):
        return compute(scores)
    return _rank.divisors.observe(compute, scores, labels, _rank.has_cut)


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
    """Only a process that trains pays for importing the rank's parts."""
    from .batch_norm import BatchNorm
    from .rank import Rank
    rank = Rank(_models)
    if _process.get_batch_norm() == "sync":
        BatchNorm(rank).watch()
    gathers = Gathers(rank)
    transformers.wrap_windows(_read_window)
    losses.watch_means(_observe)
    ddp.watch_gathers(gathers.watch)
    ddp.wrap_gather_of_accelerate(gathers.pad)
    return rank


def _may_join_later() -> bool:
    """Whether this process, or another one of the command, may yet use DDP."""
    return torch.distributed.is_initialized() or not is_this_process() or any(
        getattr(node, field, None) == "init_process_group"
        for file in list_files() for node in list_nodes(file)
        for field in ("attr", "id"))


def _count_early_pass() -> None:
    """A script without DDP would otherwise fail only after its training."""
    global _n_early_passes
    _n_early_passes += not _rank
    if _rank or _n_early_passes != _FIRST_PASSES:
        return
    text = ("the script trains without DistributedDataParallel: leave out "
            "--ddp and the launcher")
    if not _may_join_later():
        exit_now(1, f"ebsp: {text}")
    print(f"ebsp: warning: {text}, unless a training with DDP follows",
          file=sys.stderr)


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


def install(module: object = None) -> None:
    """_site/sitecustomize.py calls this when PyTorch has been imported."""
    ddp.check()
    store.serve()
    ddp.do_without_libuv()
    ddp.wrap_stores(store.connect)
    ddp.wrap_iterators(_begin_reading, _deliver)
    ddp.wrap_models(_watch_model, _forward)
    ddp.watch_shadow_passes(_stand_by)
    ddp.watch_backward(_count_early_pass)
