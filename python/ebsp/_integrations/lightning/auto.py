# SPDX-License-Identifier: Apache-2.0
"""Gives Lightning's Trainer the strategy of ebsp when its `fit` is called."""
from __future__ import annotations

from typing import Any

from ... import _claim, _process
from ..._patch import names
from ..._proof import finding
from . import lightning


def _fit(own: Any, trainer: Any, /, *args: Any, **options: Any) -> Any:
    if not _claim.take():
        return own(trainer, *args, **options)
    if not _process.is_lockstep():  # it joins like any other loop
        lightning.leave_stop_to_lead(trainer, _process.evaluates)
        lightning.keep_columns(trainer)
        return own(trainer, *args, **options)
    from .strategy import Strategy
    Strategy.take_over(trainer)
    result = own(trainer, *args, **options)
    trainer.strategy.await_lead()
    return result


def install(package: Any) -> None:
    if _claim.may_join():
        lightning.wrap_trainings(package, _fit)
        if finding.is_for_ddp():
            names.replace_options(package.Trainer, lightning.ONE_DEVICE)
