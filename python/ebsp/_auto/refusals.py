# SPDX-License-Identifier: Apache-2.0
"""Ends a loop that cannot join, within its first steps. Otherwise every worker
would train alone, and the run would fail only when they have finished."""
from __future__ import annotations

import multiprocessing
from typing import Any

from torch.nn import Parameter

from .. import _claim, _process
from .._error import Error
from .._follow import parts
from .._patch import pytorch
from .._state.torch.table import list_parameters
from . import loaders

_FIRST_STEPS = 3
_WATCHED_PASSES = 1000


class Refusals:
    def __init__(self) -> None:
        self._hooks: list[Any] = []
        self._n_passes = self._n_steps = 0
        self._weights: dict[int, set[float]] = {}  # the past norms of each
        _claim.before_join.add(self._unhook)

    def note_optimizer(self, optimizer: Any) -> None:
        if _claim.is_open():
            self._hooks.append(optimizer.register_step_pre_hook(
                pytorch.uncompiled(lambda opt, *_: self._note_step(opt))))

    def _unhook(self) -> None:
        while self._hooks:
            self._hooks.pop().remove()

    def _note_step(self, optimizer: Any) -> None:
        self._n_steps += any(x.grad is not None
                             for x in list_parameters(optimizer))
        if self._n_steps == _FIRST_STEPS and _would_join():
            raise Error("the script steps on gradients that do not come from "
                        "backward(), and ebsp can all-reduce no others: call "
                        "`loss.backward()` in place of torch.autograd.grad")

    def has_own_optimizer(self, losses: Any) -> bool:
        """Whether the weights have changed since an earlier pass, although the
        script has no optimizer of PyTorch. Only lockstep can share such a
        training."""
        self._n_passes += 1
        if (self._n_passes > _WATCHED_PASSES or parts.optimizers.get()
                or not _would_join()):
            return False
        reached = parts.list_reached_parameters(losses)
        for weight in reached[:1] + reached[-1:]:
            norms = self._weights.setdefault(id(weight), set())
            norms.add(float(pytorch.measure_all([weight])))
            if len(norms) > 1 and _process.is_lockstep():
                return True
            if len(norms) > _FIRST_STEPS:
                raise Error("the script trains without an optimizer of "
                            "PyTorch: run it with -p balance")
        return False


def check_own_memory(weights: list[Any]) -> None:
    if multiprocessing.parent_process() and any(
            x.device.type == "cpu" and x.is_shared()
            and isinstance(x, Parameter) for x in weights):
        raise Error("the model is in memory that several processes share, but "
                    "a worker trains in only one: train in the main process")


def _would_join() -> bool:
    return _claim.is_open() and loaders.may_join()
