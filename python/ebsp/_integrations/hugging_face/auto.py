# SPDX-License-Identifier: Apache-2.0
"""Joins a Hugging Face Trainer when its `train` is called."""
from __future__ import annotations

from typing import Any

from ... import _claim, _process
from . import transformers


def _train(own: Any, trainer: Any, /, *args: Any, **options: Any) -> Any:
    if _claim.may_join() and _process.is_lockstep():
        from .. import following
        following.prepare()
        if _is_followed(trainer):
            transformers.leave_to_lead(trainer, _process.evaluates)
            with following.followed(transformers.list_optimizers(trainer)):
                return own(trainer, *args, **options)
    if _claim.take():
        _join(trainer)
    return own(trainer, *args, **options)


def _is_followed(trainer: Any) -> bool:
    from .. import following
    from . import transformers4
    try:
        keeps_state = transformers.keeps_state_between_passes(trainer)
    except AttributeError:  # the adapter names what such a Trainer lacks
        return False
    return (not transformers4.is_too_old(trainer)
            and following.is_due(can_test_cut=not keeps_state))


def _join(trainer: Any) -> None:
    from . import transformers4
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
        transformers.wrap_trainings(module, _train)
