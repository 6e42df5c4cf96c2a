# SPDX-License-Identifier: Apache-2.0
"""Leaves the mini-batches of Lightning's validation to one worker.

The others take what these have logged, and what they have changed in the
module and the callbacks, such as a list of outputs or a metric of
TorchMetrics. Then all run the hooks of the end, and so decide alike.
"""
from __future__ import annotations

import functools
from typing import Any

from ..._lockstep.evaluation import Evaluation
from ..._patch import names
from ..._patch.names import Convenience
from ..._state.torch import changes
from . import lightning


def _validate(trainer: Any, evaluation: Evaluation, own: Any) -> Any:
    validation = lightning.Validation(trainer, own)
    if not validation.begin():
        return []
    scripted = [x for x in (*trainer.callbacks, trainer.datamodule)
                if x and not type(x).__module__.startswith(
                    ("lightning.", "pytorch_lightning."))]
    objects = [trainer.lightning_module, *validation.list_records(), *scripted]

    def evaluate() -> Any:
        watch = changes.Changes(objects, lightning.OF_THE_PROCESS)
        record = validation.run_steps()
        changed = watch.collect()
        return None if changed is None else (record, changed)

    if outcome := evaluation.run(evaluate):
        record, changed = outcome
        changes.repeat(changed, objects, trainer.strategy.root_device)
        validation.skip_steps(record)
    return validation.end()


def announce(trainer: Any, evaluation: Evaluation) -> None:
    """A validation begins during the training."""
    if trainer.state.fn == "fit" and not lightning.validates_by_clock(trainer):
        evaluation.agree(names.has(Convenience.EVALUATION))


def leave_to_one(trainer: Any, evaluation: Evaluation) -> None:
    if (names.has(Convenience.EVALUATION)
            and not lightning.validates_by_clock(trainer)):
        lightning.wrap_validations(
            trainer, functools.partial(_validate, trainer, evaluation))
