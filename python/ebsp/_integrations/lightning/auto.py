# SPDX-License-Identifier: Apache-2.0
"""Gives Lightning's Trainer the strategy of ebsp when its `fit` is called, or
lets it join like a plain loop."""
from __future__ import annotations

from typing import Any

from ... import _claim, _process
from ..._patch import names
from ..._proof import finding
from . import lightning


def _fit(own: Any, trainer: Any, /, *args: Any, **options: Any) -> Any:
    if _claim.may_join() and _process.is_lockstep():
        from .strategy import join_fit
        with join_fit(trainer, args[0] if args else options.get("model")):
            return own(trainer, *args, **options)
    if _claim.take():
        lightning.adapt_to_loop(trainer, _process.evaluates)
    return own(trainer, *args, **options)


def install(package: Any) -> None:
    if _claim.may_join():
        lightning.wrap_trainings(package, _fit)
        if finding.is_for_ddp():
            names.replace_options(package.Trainer, lightning.ONE_DEVICE)
