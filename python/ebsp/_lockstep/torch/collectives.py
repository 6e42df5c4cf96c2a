# SPDX-License-Identifier: Apache-2.0
"""Replaces the collectives of accelerate, Fabric and Lightning. To these each
worker is the only process, so their own would return the share."""
from __future__ import annotations

import sys
from typing import Any, Callable

import torch

from ..._collectives.torch.gathers import Gathers
from ..._collectives.torch.per_share import Rank, RankOfRole, Workers
from ..._error import PACKAGE
from ..._patch import names, pytorch, signatures
from ..._patch.names import assign, list_holders, precede, wrap
from ..._patch.pytorch import uncompiled
from ..run import LockstepRun

_Function = Callable[..., Any]

# The modules whose frames lie between a caller and a replacement.
_WRAPPERS = __name__, names.__name__, pytorch.__name__, signatures.__name__
# What these call inside themselves is about their processes, not about rows.
_LIBRARIES = {PACKAGE, "accelerate", "lightning", "lightning_fabric",
              "pytorch_lightning", "transformers"}
# A module, a class in it or none, and their collectives.
_CALLS = [("accelerate", "Accelerator", "gather reduce"),
          ("lightning.fabric", "Fabric", "all_gather all_reduce"),
          ("lightning_fabric", "Fabric", "all_gather all_reduce"),
          ("lightning.pytorch", "LightningModule", "all_gather"),
          ("pytorch_lightning", "LightningModule", "all_gather"),
          ("torch.distributed", "", "all_gather all_gather_into_tensor")]
_OWN_METRICS = ("the script logs metrics without gathering them, so its own "
                "counts and sums, such as of tokens, cover only the lead "
                "worker's shares; the model is not affected")
_OWN_BATCHES = ("the script logs metrics of whole mini-batches, so its own "
                "counts and sums, such as of the loss, cover only those of "
                "the lead worker; the model is not affected")


def _is_library(module: str) -> bool:
    return module.partition(".")[0] in _LIBRARIES


def _is_called_by_library() -> bool:
    frame: Any = sys._getframe()
    while frame.f_globals.get("__name__") in _WRAPPERS:
        frame = frame.f_back
    return _is_library(frame.f_globals.get("__name__", ""))


def _replace_number(kind: Any, name: str, make: Callable[[int], int]) -> None:
    own = getattr(kind, name).fget

    def get(self: Any) -> Any:
        return own(self) if _is_called_by_library() else make(own(self))

    assign(kind, name, property(get))


def _replace_rank(gathers: Gathers, kind: Any, name: str) -> None:
    _replace_number(kind, name, lambda rank: Rank(rank, gathers.find_starts())
                    if gathers.collectives.spans else rank)


def _replace_workers(gathers: Gathers, kind: Any, name: str) -> None:
    def make(n: int) -> int:
        if gathers.collectives.has_gathered():
            return Workers(n, gathers.count_like_shares)
        gathers.check_late_factor()
        return n

    _replace_number(kind, name, make)


def _replace_call(gathers: Gathers, owner: Any, name: str,
                  function: _Function) -> None:
    """The library's own function stays for all but a cut mini-batch."""
    def call(own: _Function, *args: Any, **options: Any) -> Any:
        if gathers.collectives.spans:
            gathers.collectives.has_served_library = True
            return function(*args[isinstance(owner, type):], **options)
        return gathers.collectives.answer_alone(own(*args, **options))

    wrap(owner, name, uncompiled(call))


def _watch_log(run: LockstepRun, kind: type, name: str) -> None:
    """A script that has imported ebsp may use ebsp.sum for its metrics. A loop
    that skips passes has a warning of its own."""
    def check(_: Any) -> None:
        if run.collectives.has_own_batch:
            run.group.warn(_OWN_BATCHES)
        elif run.collectives.spans and not run.collectives.has_served_library:
            run.group.warn(_OWN_METRICS)

    if PACKAGE != "ebsp" and run.loop:
        precede(kind, name, check)


def watch_calls(listener: Callable[[], None]) -> None:
    """Without a run: tells of each call of those libraries that are imported.
    """
    for module, kind, methods in _CALLS:
        owner = sys.modules.get(module)
        owner = getattr(owner, kind, None) if kind else owner
        for name in methods.split():
            if hasattr(owner, name):
                precede(owner, name, lambda _: listener())


# ---- accelerate ----

def replace_in_accelerate(gathers: Gathers, run: LockstepRun) -> None:
    accelerate = sys.modules["accelerate"]
    kind = accelerate.Accelerator

    def gather(tensor: Any) -> Any:
        return gathers.gather(tensor, "accelerator.gather()")

    def gather_object(object: Any) -> Any:
        return gathers.gather_objects(object, "gather_object()")

    def gather_for_metrics(input_data: Any,
                           use_gather_object: bool = False) -> Any:
        is_objects = use_gather_object or isinstance(input_data, list) and (
            not any(map(torch.is_tensor, input_data)))
        return (gather_object if is_objects else gather)(input_data)

    def reduce(tensor: Any, reduction: str = "sum", scale: float = 1) -> Any:
        return tensor if reduction == "none" else gathers.reduce(
            tensor, reduction, "accelerator.reduce()")

    def pad_across_processes(tensor: Any, dim: int = 0, pad_index: int = 0,
                             pad_first: bool = False) -> Any:
        return gathers.pad(tensor, dim, pad_index, pad_first)

    def check_trigger(own: _Function, accelerator: Any) -> bool:
        with gathers.collectives.alone():
            return run.is_any(lambda: bool(own(accelerator)))

    def reduce_unscaled(tensor: Any, reduction: str = "mean",
                        scale: float = 1) -> Any:
        return reduce(tensor, reduction)

    methods: list[_Function] = [gather, gather_for_metrics, reduce,
                                pad_across_processes]
    for x in methods:
        _replace_call(gathers, kind, x.__name__, x)
    _replace_everywhere(gathers, accelerate.utils, {
        "gather": gather, "gather_object": gather_object,
        "pad_across_processes": pad_across_processes,
        "reduce": reduce_unscaled})
    wrap(kind, "check_trigger", check_trigger)
    _watch_log(run, kind, "log")
    _replace_rank(gathers, kind, "process_index")
    _replace_workers(gathers, kind, "num_processes")
    state = accelerate.state.GradientState()
    gathers.collectives.extend(lambda: run.has_joined(state.active_dataloader)
                               and state.end_of_dataloader)


def _replace_everywhere(gathers: Gathers, home: Any,
                        functions: dict[str, _Function]) -> None:
    """Other modules have imported these functions by name already."""
    for name, function in functions.items():
        for module in list_holders(home, name):
            if module is home or not _is_library(module.__name__):
                _replace_call(gathers, module, name, function)


# ---- Fabric and Lightning ----

def replace_in_lightning(gathers: Gathers, run: LockstepRun) -> None:
    """Does so in each of their packages that the script has imported. The
    `reduce` of Lightning is a method of ebsp's strategy, because `self.log`
    fails if that changes between two calls."""
    def all_reduce(tensor: Any, group: Any = None,
                   reduce_op: Any = "mean") -> Any:
        return gathers.reduce(tensor, reduce_op, "all_reduce()")

    for name in "lightning.fabric", "lightning_fabric":
        if fabric := sys.modules.get(name):
            kind = fabric.strategies.SingleDeviceStrategy
            _replace_in_strategy(gathers, kind)
            _replace_call(gathers, kind, "all_reduce", all_reduce)
            _replace_rank(gathers, fabric.Fabric, "global_rank")
            _replace_workers(gathers, fabric.Fabric, "world_size")
            _follow_lead(run, fabric.Fabric)
            _watch_log(run, fabric.Fabric, "log_dict")
    for name in "lightning.pytorch", "pytorch_lightning":
        if package := sys.modules.get(name):
            _replace_in_strategy(gathers,
                                 package.strategies.SingleDeviceStrategy)
            _replace_rank(gathers, package.LightningModule, "global_rank")
            _replace_rank(gathers, package.Trainer, "global_rank")
            _replace_workers(gathers, package.Trainer, "world_size")


def _follow_lead(run: LockstepRun, kind: Any) -> None:
    """What a script of Fabric leaves to rank 0 is left to the lead."""
    def barrier(own: _Function, *args: Any, **options: Any) -> None:
        if not _is_called_by_library():
            run.barrier()
        own(*args, **options)

    def broadcast(own: _Function, fabric: Any, obj: Any, src: int = 0) -> Any:
        if _is_called_by_library():
            return own(fabric, obj, src)
        found = run.broadcast(obj)
        return found.to(obj) if isinstance(obj, torch.Tensor) else found

    _replace_number(kind, "global_rank",
                    lambda rank: RankOfRole.of(rank, run.evaluates))
    wrap(kind, "barrier", barrier)
    wrap(kind, "broadcast", broadcast)


def _replace_in_strategy(gathers: Gathers, kind: Any) -> None:
    def all_gather(tensor: Any, *args: Any, **options: Any) -> Any:
        return gathers.gather(tensor, "all_gather()")

    def decide(own: _Function, strategy: Any, decision: bool,
               all: bool = True) -> bool:
        """Lightning's own callbacks decide by metrics that all workers have.
        """
        if _is_called_by_library():
            return decision
        found = {x.value for x in gathers.collectives.gather(
            "reduce_boolean_decision()", bool(decision))}
        return False not in found if all else True in found

    _replace_call(gathers, kind, "all_gather", all_gather)
    wrap(kind, "reduce_boolean_decision", decide)
