# SPDX-License-Identifier: Apache-2.0
"""What ebsp replaces in the Hugging Face Trainer, and the private names that
it uses."""
from __future__ import annotations

import copy
import dataclasses
import functools
import sys
from typing import Any, Callable, Mapping, NamedTuple

from torch import Tensor
from torch.nn import Module

from ..._patch import names
from ..._patch.names import Convenience, Names, later, optional, present, wrap
from ..._state import keeping
from ..._state.values import OnlyData
from . import overrides

_REPLACED = ("_init_training_state", "_prepare_for_training", "_run_epoch",
             "_load_rng_state", "_finalize_training", "get_batch_samples",
             "training_step", "log", "_save_checkpoint",
             "_maybe_log_save_evaluate", "is_world_process_zero",
             "is_local_process_zero", "_inner_training_loop")
# These attributes go into the record for newcomers.
_OF_STATE = ("epoch", "global_step", "num_input_tokens_seen", "total_flos",
             "log_history", "best_metric", "best_global_step")
_OF_TRAINER = ("_total_loss_scalar", "_globalstep_last_logged", "current_flos",
               "_initial_global_step")


def list_names(trainer: Any) -> list[Names]:
    return [
        present(trainer, "_init_training_state(...) "
                "_prepare_for_training(...) _load_rng_state(checkpoint, ...) "
                "_run_epoch(epoch=, steps_in_epoch=, resume_from_checkpoint=, "
                "epochs_trained=, steps_trained_in_current_epoch=, ...) "
                "callback_handler.on_epoch_begin(args, state, control) "
                "_finalize_training(...) _inner_training_loop(...)"),
        present(trainer,
                "get_batch_samples(epoch_iterator, num_batches, device) "
                "_get_num_items_in_batch(batch_samples, device) "
                "_prepare_inputs(inputs) accelerator.backward(loss)"),
        _name_pass(trainer),
        present(trainer, "log(logs, ...) _maybe_log_save_evaluate(...) "
                "_save_checkpoint(...) is_world_process_zero() "
                "is_local_process_zero() args.should_save"),
        present(trainer, "state.epoch state.global_step state.log_history "
                "state.best_metric state.best_global_step"),
        present(trainer, "_evaluate(...) evaluation_loop(dataloader, ...) "
                "callback_handler.call_event(...)"
                ).only_for(Convenience.EVALUATION),
        present(sys.modules.get("transformers.trainer_utils"),
                "EvalLoopOutput(predictions=, label_ids=, ...)"
                ).only_for(Convenience.EVALUATION),
        present(trainer, "floating_point_ops(inputs) current_flos "
                "state.total_flos").only_for(Convenience.OPERATIONS),
        present(trainer, "_track_num_input_tokens(inputs) "
                "state.num_input_tokens_seen "
                "args.include_num_input_tokens_seen").only_for(
                    None if _may_act_on_tokens(trainer)
                    else Convenience.TOKENS),
        later(trainer, "_tr_loss _total_loss_scalar _globalstep_last_logged"
              ).only_for(Convenience.LOSS),
        optional("_initial_global_step _n_gpu _train_batch_size"),
        optional("_initialized")]  # of the callbacks of trackers


def _name_pass(trainer: Any) -> Names:
    """This is the only row that `ebsp run --ddp` needs."""
    return present(trainer, "training_step(model, inputs, num_items_in_batch)")


def _may_act_on_tokens(trainer: Any) -> bool:
    """A callback of the script may end the training after so many tokens. All
    workers then need the same count."""
    counted = getattr(getattr(trainer, "args", None),
                      "include_num_input_tokens_seen", "no")
    return counted not in ("no", False) and any(
        not type(x).__module__.startswith("transformers.")
        for x in trainer.callback_handler.callbacks)


def check(trainer: Any) -> None:
    names.check("transformers", list_names(trainer))


# ---- methods ----

def wrap_trainings(module: Any, wrapper: Callable[..., Any]) -> None:
    wrap(module.Trainer, "train", wrapper)


def list_optimizers(trainer: Any) -> list[Any]:
    """The one that it has been given or has made, without accelerate's."""
    given = trainer.optimizer
    return [] if given is None else [getattr(given, "optimizer", given)]


def replace_methods(trainer: Any, methods: object) -> None:
    """The Trainer calls the method of `methods` that has the same name without
    an underscore, and gives it its own first."""
    for name in _REPLACED:
        wrap(trainer, name, getattr(methods, name.lstrip("_")))


def stop_counting(trainer: Any) -> None:
    """`add_work` counts in the Trainer's place, and for all workers."""
    if names.has(Convenience.OPERATIONS):
        wrap(trainer, "floating_point_ops", lambda own, inputs: 0)
    if names.has(Convenience.TOKENS):
        wrap(trainer, "_track_num_input_tokens", lambda own, inputs: None)


def keep_loader_on_resume(trainer: Any) -> None:
    """The Trainer no longer makes a loader that skips what is done. Older
    releases have no method for that."""
    def keep(own: Any, loader: Any, n: int) -> Any:
        return loader

    if hasattr(trainer, "get_resumed_dataloader"):
        wrap(trainer, "get_resumed_dataloader", keep)
    else:
        wrap(sys.modules["transformers.trainer"], "skip_first_batches", keep)


def replace_should_save(trainer: Any, saves: Callable[[], bool]) -> None:
    """A checkpoint has a pickle of the arguments, so their class is changed.
    """
    type(trainer.args).should_save = property(lambda _: saves())


def leave_to_lead(trainer: Any, leads: Callable[[], bool]) -> None:
    """Only the lead takes checkpoints, uploads, and stops early."""
    if "is_world_process_zero" in vars(trainer):
        return
    wrap(trainer, "is_world_process_zero", lambda own: leads())
    if hasattr(trainer, "_save_checkpoint"):
        names.call_only_if(trainer, "_save_checkpoint", leads)
    names.call_only_if(sys.modules["transformers"].EarlyStoppingCallback,
                       "on_evaluate", leads)


def hold_back_epoch_begin(trainer: Any) -> None:
    """The Trainer no longer tells its callbacks that an epoch begins."""
    wrap(trainer.callback_handler, "on_epoch_begin",
         lambda own, args, state, control: control)


def wrap_windows(wrapper: Callable[..., Any]) -> None:
    """Wraps the method with which every Trainer reads the mini-batches of a
    step, if the script has imported one that has it."""
    kind = getattr(sys.modules.get("transformers.trainer"), "Trainer", None)
    if hasattr(kind, "get_batch_samples"):
        wrap(kind, "get_batch_samples", wrapper)


def wrap_passes(trainer: Any, wrapper: Callable[..., Any]) -> None:
    names.check("transformers", [_name_pass(trainer)])
    wrap(trainer, "training_step", wrapper)


def wrapped_backward(trainer: Any, wrapper: Callable[..., Any]) -> Any:
    return names.wrapped(trainer.accelerator, "backward", wrapper)


def counts_all_ranks(trainer: Any) -> bool:
    """Whether the count of tokens that a pass gets is that of all ranks."""
    return bool(getattr(trainer.args, "average_tokens_across_devices", False))


def generates_groups(trainer: Any) -> bool:
    """As those of GRPO and RLOO do."""
    return hasattr(trainer.args, "steps_per_generation")


def use_one_gpu(trainer: Any) -> None:
    """The Trainer would wrap the model in DataParallel, and multiply the size
    of a mini-batch by the number of GPUs, which differs among workers."""
    trainer.args._n_gpu = 1
    trainer._train_batch_size = trainer.args.train_batch_size


def count_tokens(trainer: Any, batch: Any, device: Any) -> Any:
    """None if the loss does not divide by them."""
    return trainer._get_num_items_in_batch([batch], device)


def without_gathers(trainer: Any) -> Any:
    """The test of the cut would take a gathered count of tokens for a loss
    that gathers."""
    return names.wrapped(trainer.accelerator, "gather",
                         lambda own, tensor: tensor)


def wrap_preparation(trainer: Any, wrapper: Callable[..., Any]) -> None:
    """Wraps `_prepare_inputs`, unless it is the original."""
    if not overrides.is_original(trainer._prepare_inputs):
        wrap(trainer, "_prepare_inputs", wrapper)


def find_stateful(trainer: Any) -> str | None:
    """The method that keeps state while it makes the inputs of a pass."""
    return next((x for x in ("_prepare_inputs", "get_batch_samples")
                 if overrides.keeps_state(trainer, x)), None)


def keeps_state_between_passes(trainer: Any) -> bool:
    """Such trainers prepare the inputs of several passes at once, as GRPO and
    RLOO do."""
    return generates_groups(trainer) or bool(find_stateful(trainer))


def balances_experts(trainer: Any) -> bool:
    """Whether the loss has the term with which a mixture of experts evens out
    their load. That is a product of two means over the mini-batch. TRL asks
    for it whatever the model's configuration says."""
    config = getattr(trainer.model, "config", None)
    config = getattr(config, "text_config", None) or config
    return bool(getattr(trainer, "aux_loss_enabled", False)
                or getattr(config, "output_router_logits", False)
                and getattr(config, "router_aux_loss_coef", 0))


def begin_training_mode(trainer: Any, model: Module) -> None:
    """As `training_step` does first."""
    model.train()
    if callable(getattr(trainer.optimizer, "train", None)):
        trainer.optimizer.train()


def without_logs(trainer: Any) -> Any:
    return names.wrapped(trainer, "log", lambda *args, **options: None)


class Work(NamedTuple):
    """What the Trainer counts for a pass."""

    operations: float
    n_tokens: int  # of the input
    length: int  # to which its samples are padded; 0 if they are not


def measure_padding(trainer: Any, batch: Any) -> int:
    """A single row without a mask may be all samples, one behind the other."""
    name = getattr(trainer.model, "main_input_name", "input_ids")
    rows = batch.get(name) if isinstance(batch, Mapping) else None
    if not (isinstance(rows, Tensor) and rows.dim() > 1 and len(rows)):
        return 0
    is_padded = len(rows) > 1 or batch.get("attention_mask") is not None
    return rows[0].numel() if is_padded else 0


def count_work(trainer: Any, batch: Any) -> Work:
    state, kind = trainer.state, type(trainer)
    operations, n_tokens = 0.0, 0
    if names.has(Convenience.OPERATIONS):
        operations = float(kind.floating_point_ops(trainer, batch))
    if names.has(Convenience.TOKENS):
        before = state.num_input_tokens_seen
        kind._track_num_input_tokens(trainer, batch)
        n_tokens, state.num_input_tokens_seen = (
            state.num_input_tokens_seen - before, before)
    return Work(operations, n_tokens, measure_padding(trainer, batch))


def add_work(trainer: Any, shares: list[Work]) -> None:
    """Counts one mini-batch. The Trainer's counts include the padding, and
    alone it pads all samples to the length of the longest share."""
    longest = max(x.length for x in shares)
    for x in shares:
        factor = longest / x.length if x.length else 1
        if names.has(Convenience.OPERATIONS):
            trainer.current_flos += x.operations * factor
        if names.has(Convenience.TOKENS):
            counts_padding = (trainer.args.include_num_input_tokens_seen
                              != "non_padding")
            trainer.state.num_input_tokens_seen += (
                round(x.n_tokens * factor) if counts_padding else x.n_tokens)


def get_added_state(trainer: Any) -> dict[str, Any]:
    """The attributes that a subclass has added to the Trainer's state."""
    known = {x.name for x in dataclasses.fields(trainer.state)}
    return {name: value for name, value in vars(trainer.state).items()
            if name not in known}


def add_loss(trainer: Any, loss: float) -> None:
    if names.has(Convenience.LOSS):
        trainer._tr_loss += loss


def open_reporters(trainer: Any) -> None:
    """Begins the progress bar and the trackers in a worker that takes over,
    also those that the script has derived."""
    handler = copy.copy(trainer.callback_handler)
    handler.callbacks = [x for x in handler.callbacks
                         if any(map(_is_reporter, type(x).__mro__))]
    for callback in handler.callbacks:
        callback._initialized = False
    type(handler).call_event(handler, "on_train_begin", trainer.args,
                             trainer.state, trainer.control)


# ---- evaluations ----

def wrap_evaluations(trainer: Any, wrapper: Callable[..., Any]) -> None:
    """Wraps `evaluation_loop` where the training calls for it, but not where a
    callback or the script does, which may be in one worker only."""
    is_called_for = [False]  # the innermost call decides

    def enter(value: bool, own: Any, *args: Any, **options: Any) -> Any:
        is_called_for.append(value)
        try:
            return own(*args, **options)
        finally:
            is_called_for.pop()

    def loop(own: Any, *args: Any, **options: Any) -> Any:
        if is_called_for[-1]:
            return enter(False, wrapper, own, *args, **options)
        return own(*args, **options)

    wrap(trainer, "_evaluate", functools.partial(enter, True))
    wrap(trainer.callback_handler, "call_event",
         functools.partial(enter, False))
    wrap(trainer, "evaluation_loop", loop)


def skip_evaluation(trainer: Any, loader: Any, fields: dict[str, Any]) -> Any:
    """Does what `evaluation_loop` does besides its steps, and returns its
    output with these fields."""
    trainer.model.eval()
    if callable(getattr(trainer.optimizer, "eval", None)):
        trainer.optimizer.eval()
    trainer.callback_handler.eval_dataloader = loader
    return sys.modules["transformers.trainer_utils"].EvalLoopOutput(**fields)


# ---- the record: counts, logs and callbacks, for newcomers ----

def _is_reporter(kind: type) -> bool:
    """The progress bars and trackers of transformers, whose attributes belong
    to their process."""
    return (kind.__module__.startswith("transformers.")
            and kind.__name__ != "TrainerCallback"
            and not hasattr(kind, "state"))


def _find_callbacks(trainer: Any) -> dict[str, Any]:
    found = [x for x in trainer.callback_handler.callbacks
             if not _is_reporter(type(x))]
    return {f"{i} {type(x).__name__}": x for i, x in enumerate(found)}


def _describe_callback(callback: Any, model: Module) -> Any:
    """A copy of the model is the callback's own. The model itself, and other
    objects with a state of their own such as the optimizer, are not."""
    def is_own(x: Any) -> bool:
        return not hasattr(x, "state_dict") or (
            isinstance(x, Module) and x not in model.modules())

    return keeping.save([{name: x for name, x in vars(callback).items()
                          if is_own(x)}])


def describe(trainer: Any) -> dict[str, Any]:
    state = trainer.state
    return {"state": {x: copy.copy(getattr(state, x)) for x in _OF_STATE
                      if hasattr(state, x)},
            "trainer": {x: getattr(trainer, x) for x in _OF_TRAINER
                        if hasattr(trainer, x)},
            "loss": float(getattr(trainer, "_tr_loss", 0)),
            "stops early": (trainer.control.should_training_stop
                            and state.global_step < state.max_steps),
            "callbacks": OnlyData(
                (name, _describe_callback(x, trainer.model))
                for name, x in _find_callbacks(trainer).items())}


def restore(trainer: Any, record: dict[str, Any]) -> None:
    vars(trainer.state).update(record["state"])
    vars(trainer).update(record["trainer"])
    if names.has(Convenience.LOSS):
        trainer._tr_loss.fill_(record["loss"])
    trainer.control.should_training_stop = record["stops early"] or (
        trainer.state.global_step >= trainer.state.max_steps)
    for name, callback in _find_callbacks(trainer).items():
        if name in record["callbacks"]:
            keeping.load([vars(callback)], record["callbacks"][name])
