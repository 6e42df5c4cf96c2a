# SPDX-License-Identifier: Apache-2.0
"""Gives Lightning's Trainer the strategy of ebsp when its `fit` is called."""
from __future__ import annotations

from typing import Any

from .._libraries import lightning, names
from .._proof import finding
from . import claim


def _join(trainer: Any) -> None:
    if claim.take("with_lightning.py"):
        from ..torch._lockstep.lightning import Strategy
        Strategy.take_over(trainer)


def install(package: Any) -> None:
    if claim.is_open():
        lightning.watch_trainings(package, _join)
        if finding.is_for_ddp():
            names.replace_options(package.Trainer, lightning.ONE_DEVICE)
