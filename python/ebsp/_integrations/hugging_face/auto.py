# SPDX-License-Identifier: Apache-2.0
"""Joins a Hugging Face Trainer when its `train` is called."""
from __future__ import annotations

import contextlib
from typing import Any, ContextManager

from ... import _claim, _process
from . import transformers


def _train(own: Any, trainer: Any, /, *args: Any, **options: Any) -> Any:
    with _join(trainer) if _claim.may_join() else contextlib.nullcontext():
        return own(trainer, *args, **options)


def _join(trainer: Any) -> ContextManager[None]:
    """Returns the context in which it trains."""
    from .. import following
    from . import adapter, transformers4
    is_too_old = transformers4.is_too_old(trainer)
    if not is_too_old and following.is_due(
            can_test_cut=not transformers.keeps_state_between_passes(trainer)):
        transformers.leave_to_lead(trainer, _process.evaluates)
        return following.followed(transformers.list_optimizers(trainer))
    _claim.take()
    if _process.is_lockstep() and not is_too_old:
        adapter.join(trainer)
    else:  # it joins like any other loop
        if is_too_old:
            transformers4.spare_earlier_checkpoints(trainer)
        transformers.leave_to_lead(trainer, _process.evaluates)
    return contextlib.nullcontext()


def install(module: Any) -> None:
    if _claim.may_join():
        transformers.wrap_trainings(module, _train)
