# SPDX-License-Identifier: Apache-2.0
"""Joins a Hugging Face Trainer when its `train` is called."""
from __future__ import annotations

import contextlib
from typing import Any, ContextManager

from ... import _claim, _process
from . import transformers


def _train(own: Any, trainer: Any, /, *args: Any, **options: Any) -> Any:
    with _join(trainer) if _claim.take() else contextlib.nullcontext():
        return own(trainer, *args, **options)


def _join(trainer: Any) -> ContextManager[None]:
    """Returns the context in which it trains."""
    from .. import following
    from . import adapter, transformers4
    context: ContextManager[None] = contextlib.nullcontext()
    if transformers4.is_too_old(trainer):
        transformers4.spare_earlier_checkpoints(trainer)
    elif _process.is_lockstep():
        if not following.is_due(can_test_cut=(
                not transformers.keeps_state_between_passes(trainer))):
            adapter.join(trainer)
            return context
        context = following.followed(transformers.list_optimizers(trainer))
    # It joins like any other loop.
    transformers.leave_to_lead(trainer, _process.evaluates)
    return context


def install(module: Any) -> None:
    if _claim.may_join():
        transformers.wrap_trainings(module, _train)
