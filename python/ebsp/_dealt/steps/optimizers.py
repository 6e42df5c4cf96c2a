# SPDX-License-Identifier: Apache-2.0
"""Lets a run leave out the step of any optimizer.

Each one is wrapped when it is created, because a trainer makes its first
backward pass, and thus joins, inside of the first step.
"""
from __future__ import annotations

from typing import Any, Callable, Protocol

import torch
from torch.optim import Optimizer

from ..._patch import fabric, names, pytorch


class Owner(Protocol):
    def begin_update(self, opt: Optimizer) -> bool:
        """Returns whether the optimizer may change its parameters."""

    def end_update(self, opt: Optimizer) -> None: ...


_owner: Owner | None = None
_is_inside = False  # of a step, which may call that of another optimizer
_n_steps = 0


def watch(opt: Optimizer) -> None:
    pytorch.wrap_step(opt, pytorch.uncompiled(
        lambda own, *args, **options: _step(opt, own, *args, **options)))


def serve(owner: Owner | None) -> None:
    """It decides about the steps until the training ends."""
    global _owner
    _owner = owner
    if owner:
        pytorch.wrap_scaled_steps(_step_scaled)
        names.on_undo(lambda: serve(None))


def _step(opt: Optimizer, own: Callable[..., Any], *args: Any,
          **options: Any) -> Any:
    global _is_inside, _n_steps
    if _is_inside:
        return own(*args, **options)
    closure = args[0] if args else options.get("closure")
    try:
        _is_inside = True
        if not _owner or _owner.begin_update(opt):
            loss = own(*args, **options)
        else:
            pytorch.allow_early_step(opt)
            with torch.set_grad_enabled(True):
                loss = closure() if callable(closure) else None
    finally:
        _is_inside = False
    _n_steps += 1
    if _owner:
        _owner.end_update(opt)
    return loss


def _step_scaled(optimizer: Any, step: Callable[[], Any]) -> Any:
    """A step that a gradient scaler leaves out counts all the same, because
    the other workers do not see the overflow."""
    before, loss = _n_steps, step()
    if _owner and before == _n_steps and not _is_inside:
        opt = fabric.unwrap_optimizer(optimizer)
        _owner.begin_update(opt)
        _owner.end_update(opt)
    return loss
