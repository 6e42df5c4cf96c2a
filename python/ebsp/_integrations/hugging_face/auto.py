# SPDX-License-Identifier: Apache-2.0
"""Joins a Hugging Face Trainer when its `train` is called."""
from __future__ import annotations

from typing import Any

from ... import _process
from ..._auto import claim
from . import transformers


def _join(trainer: Any) -> None:
    from . import transformers4
    if not claim.take():
        return
    if _process.is_lockstep() and not transformers4.is_too_old(trainer):
        from . import adapter
        adapter.join(trainer)
    else:  # it joins like any other loop
        transformers.leave_to_lead(trainer, _process.evaluates)


def install(module: Any) -> None:
    if claim.may_join():
        transformers.watch_trainings(module, _join)
