# SPDX-License-Identifier: Apache-2.0
"""The counts, logs and callbacks of a Hugging Face Trainer, for newcomers and
checkpoints."""
from __future__ import annotations

import copy
from typing import Any

from torch.nn import Module

from ... import _keep

_OF_STATE = ("epoch", "global_step", "num_input_tokens_seen", "total_flos",
             "log_history", "best_metric", "best_global_step")
_OF_TRAINER = ("_total_loss_scalar", "_globalstep_last_logged",
               "_initial_global_step", "current_flos")


def is_reporter(callback: Any) -> bool:
    """The progress bars and trackers of transformers, whose attributes belong
    to their process."""
    return (type(callback).__module__.startswith("transformers.")
            and not hasattr(callback, "state"))


def _find_callbacks(trainer: Any) -> dict[str, Any]:
    found = [x for x in trainer.callback_handler.callbacks
             if not is_reporter(x)]
    return {f"{i} {type(x).__name__}": x for i, x in enumerate(found)}


def _describe_callback(callback: Any, model: Module) -> Any:
    """A copy of the model is the callback's own. The model itself, and other
    objects with a state of their own such as the optimizer, are not."""
    def is_own(x: Any) -> bool:
        return not hasattr(x, "state_dict") or (
            isinstance(x, Module) and x not in model.modules())

    return _keep.save([{name: x for name, x in vars(callback).items()
                       if is_own(x)}])


def describe(trainer: Any) -> dict[str, Any]:
    state = trainer.state
    return {"state": {x: copy.copy(getattr(state, x)) for x in _OF_STATE},
            "trainer": {x: getattr(trainer, x) for x in _OF_TRAINER},
            "loss": float(trainer._tr_loss),
            "stops early": (trainer.control.should_training_stop
                            and state.global_step < state.max_steps),
            "callbacks": {name: _describe_callback(x, trainer.model)
                          for name, x in _find_callbacks(trainer).items()}}


def restore(trainer: Any, record: dict[str, Any]) -> None:
    vars(trainer.state).update(record["state"])
    vars(trainer).update(record["trainer"])
    trainer._tr_loss.fill_(record["loss"])
    trainer.control.should_training_stop = record["stops early"] or (
        trainer.state.global_step >= trainer.state.max_steps)
    for name, callback in _find_callbacks(trainer).items():
        if name in record["callbacks"]:
            _keep.load([vars(callback)], record["callbacks"][name])
