# SPDX-License-Identifier: Apache-2.0
"""Leaves the Hugging Face Trainer's loop over its evaluation data to one
worker. All log its metrics, and run their callbacks and schedules on them."""
from __future__ import annotations

import functools
from typing import Any

from ..._lockstep.evaluation import Evaluation
from ..._patch import names
from ..._patch.names import Convenience
from ..._state.torch import changes
from . import transformers


def _is_scheduled(trainer: Any) -> bool:
    """A callback may ask for other evaluations, in one worker only."""
    state, strategy = trainer.state, trainer.args.eval_strategy
    if strategy == "steps":
        is_due = state.global_step % state.eval_steps == 0
    else:
        is_due = float(state.epoch or 0).is_integer()
    return strategy != "no" and bool(is_due
                                     or state.global_step >= state.max_steps)


def _loop(trainer: Any, evaluation: Evaluation, own: Any, loader: Any,
          *args: Any, **options: Any) -> Any:
    """A subclass may gather further metrics in its attributes, and if it has
    its own `evaluate`, that may read the predictions."""
    if not _is_scheduled(trainer):
        return own(loader, *args, **options)
    outputs = []

    def evaluate() -> Any:
        watch = changes.Changes([trainer], ("model", "model_wrapped"))
        outputs.append(own(loader, *args, **options))
        fields = outputs[0]._asdict()
        if type(trainer).evaluate.__module__.startswith("transformers."):
            fields.update(predictions=None, label_ids=None)
        changed = watch.collect()
        if changed is None or not changes.is_plain(fields):
            return None
        return fields, changed

    outcome = evaluation.run(evaluate)
    if outcome is None:
        return outputs[0]
    fields, changed = outcome
    changes.repeat(changed, [trainer], trainer.args.device)
    return transformers.skip_evaluation(trainer, loader, fields)


def announce(trainer: Any, evaluation: Evaluation) -> None:
    """The Trainer is about to evaluate."""
    if _is_scheduled(trainer):
        evaluation.agree(names.has(Convenience.EVALUATION))


def leave_to_one(trainer: Any, evaluation: Evaluation) -> None:
    if names.has(Convenience.EVALUATION):
        transformers.wrap_evaluations(
            trainer, functools.partial(_loop, trainer, evaluation))
    if trainer.args.eval_on_start:
        announce(trainer, evaluation)
