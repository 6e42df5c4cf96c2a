# SPDX-License-Identifier: Apache-2.0
"""Joins a Hugging Face Trainer when its `train` is called."""
from __future__ import annotations

from typing import Any

from ... import _claim, _process
from . import transformers


def _join(trainer: Any) -> None:
    from . import transformers4
    if not _claim.take():
        return
    is_too_old = transformers4.is_too_old(trainer)
    if _process.is_lockstep() and not is_too_old:
        from . import adapter
        adapter.join(trainer)
        return
    # It joins like any other loop.
    if is_too_old:
        transformers4.spare_earlier_checkpoints(trainer)
    transformers.leave_to_lead(trainer, _process.evaluates)


def install(module: Any) -> None:
    if _claim.may_join():
        transformers.watch_trainings(module, _join)
