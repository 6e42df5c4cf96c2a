# SPDX-License-Identifier: Apache-2.0
"""Gives the Trainer of transformers 4, and of 5 up to 5.2, the methods that
ebsp replaces in later releases.

In these one method prepares, trains and finishes, and keeps its counts in
local variables, where a newcomer could not set them. So that method is told
that there are no epochs, and they run here, when it calls `on_train_begin`.
"""
from __future__ import annotations

import contextlib
import os
import sys
import time
from pathlib import Path
from typing import Any

import torch

from ... import _process
from ..._patch import names
from ..._patch.names import Names, later, optional, present, wrap, wrapped


def list_names(trainer: Any) -> list[Names]:
    return [present(trainer, "_inner_training_loop(resume_from_checkpoint=, "
                    "trial=, ignore_keys_for_eval=, ...) "
                    "set_initial_training_values(...) _get_learning_rate() "
                    "_evaluate(trial, ignore_keys_for_eval, ...) "
                    "_load_rng_state(checkpoint) "
                    "_maybe_log_save_evaluate(tr_loss, grad_norm, model, "
                    "trial, epoch, ignore_keys_for_eval, start_time, "
                    "learning_rate=) accelerator.gradient_state."
                    "_set_sync_gradients(sync_gradients)"),
            later(trainer, "_total_loss_scalar _globalstep_last_logged"),
            optional("_past _sorted_checkpoints _save_checkpoint "
                     "_get_num_items_in_batch"),
            optional("_init_training_state _prepare_for_training _run_epoch "
                     "_finalize_training _track_num_input_tokens "
                     "_tr_loss")]  # which are added here


def is_needed(trainer: Any) -> bool:
    version = getattr(sys.modules.get("transformers"), "__version__", "")
    return (version.startswith(("4.", "5.0.", "5.1.", "5.2."))
            and hasattr(trainer, "accelerator"))


def is_too_old(trainer: Any) -> bool:
    """Before 4.57 a Trainer counts tokens where ebsp cannot replace that."""
    return is_needed(trainer) and not hasattr(trainer,
                                              "_get_num_items_in_batch")


def spare_earlier_checkpoints(trainer: Any) -> None:
    """A Trainer that has skipped the passes of earlier steps does not know its
    best checkpoint. So it deletes only those that it has saved itself."""
    earlier: set[str] | None = None

    def save(own: Any, *args: Any, **options: Any) -> Any:
        nonlocal earlier
        if earlier is None:
            earlier = set() if _is_first_lead() else {
                x.name for x
                in Path(trainer.args.output_dir).glob("checkpoint-*")}
            _guard_best(trainer, bool(earlier))
        return own(*args, **options)

    def list_own(own: Any, *args: Any, **options: Any) -> list[str]:
        return [x for x in own(*args, **options)
                if os.path.basename(x) not in (earlier or ())]

    if "_sorted_checkpoints" not in vars(trainer):
        wrap(trainer, "_save_checkpoint", save)
        wrap(trainer, "_sorted_checkpoints", list_own)


def _is_first_lead() -> bool:
    return all(os.environ.get(f"EBSP_{name}", "0") == "0"
               for name in ("RANK", "RESTARTS", "RESUMED"))


def _guard_best(trainer: Any, has_earlier: bool) -> None:
    group = getattr(_process.current(), "group", None)
    if group and trainer.args.load_best_model_at_end:
        group.keep_lead()
        if has_earlier:
            group.doubt("the Trainer has forgotten its best checkpoint",
                        "the earlier ones are kept, so compare them with the "
                        "model that it loads at the end", can_check=False)


def adapt(trainer: Any) -> None:
    names.check("transformers", list_names(trainer))
    kind = sys.modules["transformers.trainer"].Trainer
    kind._init_training_state = _find_start
    kind._prepare_for_training = lambda self, model, loader: (model, loader)
    kind._finalize_training = lambda self: None
    kind._track_num_input_tokens = _count_input_tokens
    kind._run_epoch = _train_epoch
    trainer._tr_loss = None
    wrap(trainer, "_inner_training_loop",
         lambda own, *args, **options: _train(trainer, own, args, options))


def _train(trainer: Any, own: Any, args: Any, options: dict[str, Any]) -> Any:
    sizes: list[Any] = []

    def hide_epochs(own: Any, *args: Any, **options: Any) -> Any:
        sizes[:] = own(*args, **options)
        return (0, *sizes[1:])

    def train_epochs(begin: Any, *_: Any) -> Any:
        _train_epochs(trainer, begin, sizes, options)
        if trainer.args.eval_on_start:  # which would follow now
            evaluate = trainer._evaluate
            trainer._evaluate = lambda *_, **__: vars(trainer).update(
                _evaluate=evaluate)
        return trainer.control

    with wrapped(trainer, "set_initial_training_values", hide_epochs), \
            wrapped(trainer.callback_handler, "on_train_begin", train_epochs):
        return own(*args, **options)


def _find_start(trainer: Any, n_steps: int,
                checkpoint: str | None) -> tuple[int, int]:
    """The epochs and further mini-batches that the checkpoint has done."""
    if not (checkpoint and os.path.isdir(checkpoint)):
        return 0, 0
    n_epochs, rest = divmod(trainer.state.global_step, n_steps)
    return n_epochs, (0 if trainer.args.ignore_data_skip
                      else rest * trainer.args.gradient_accumulation_steps)


def _train_epochs(trainer: Any, begin: Any, sizes: list[Any],
                  options: dict[str, Any]) -> None:
    """`sizes` is the result of set_initial_training_values."""
    n_epochs, n_steps, *_, n_batches, _ = sizes
    args, began = trainer.args, time.time()
    checkpoint = options.get("resume_from_checkpoint")
    trial, ignored = options.get("trial"), options.get("ignore_keys_for_eval")
    trainer.state.num_train_epochs = n_epochs
    trainer._init_training_state(n_steps, checkpoint)
    model, loader = trainer._prepare_for_training(
        trainer.model_wrapped, trainer.callback_handler.train_dataloader)
    trainer._tr_loss = torch.tensor(0.0, device=args.device)
    trainer.control = begin(args, trainer.state, trainer.control)
    if args.eval_on_start:
        trainer._evaluate(trial, ignored, skip_scheduler=True)

    def report(epoch: int, norm: Any, rate: Any) -> None:
        trainer._maybe_log_save_evaluate(
            trainer._tr_loss, norm, model, trial, epoch, ignored, began,
            learning_rate=rate)

    for epoch in range(n_epochs):
        trainer._run_epoch(
            model=model, epoch=epoch, loader=loader, report=report,
            steps_in_epoch=n_batches or (args.max_steps
                                         * args.gradient_accumulation_steps),
            resume_from_checkpoint=checkpoint)
        if trainer.control.should_training_stop:
            break
    trainer._total_loss_scalar += trainer._tr_loss.item()
    trainer._finalize_training()


def _tell(trainer: Any, event: str) -> None:
    trainer.control = getattr(trainer.callback_handler, event)(
        trainer.args, trainer.state, trainer.control)


def _train_epoch(trainer: Any, *, model: Any, epoch: int, loader: Any,
                 report: Any, steps_in_epoch: int,
                 steps_trained_in_current_epoch: int,
                 resume_from_checkpoint: str, **_: Any) -> None:
    args, n_done = trainer.args, steps_trained_in_current_epoch
    norm = rate = None
    if hasattr(loader, "set_epoch"):
        loader.set_epoch(epoch)
    if getattr(args, "past_index", -1) >= 0:
        trainer._past = None
    if n_done == 0:
        trainer._load_rng_state(resume_from_checkpoint)
    while n_done < steps_in_epoch:
        window, n_tokens = trainer.get_batch_samples(
            iter(()), args.gradient_accumulation_steps, args.device)
        if not window:
            break
        trainer._load_rng_state(resume_from_checkpoint)  # only the first time
        _accumulate(trainer, model, window, n_tokens)
        norm, rate = _step(trainer, model)
        n_done += len(window)
        trainer.state.epoch = epoch + n_done / steps_in_epoch
        _tell(trainer, "on_step_end")
        report(epoch, norm, rate)
        if (trainer.control.should_epoch_stop
                or trainer.control.should_training_stop):
            break
    trainer.control.should_training_stop |= n_done == 0
    _tell(trainer, "on_epoch_end")
    report(epoch, norm, rate)


def _accumulate(trainer: Any, model: Any, window: list[Any],
                n_tokens: Any) -> None:
    accelerator = trainer.accelerator
    trainer.current_gradient_accumulation_steps = len(window)
    for i, inputs in enumerate(window, 1):
        is_last = i == len(window)
        accelerator.gradient_state._set_sync_gradients(is_last)
        if i == 1:
            _tell(trainer, "on_step_begin")
        with (contextlib.nullcontext() if is_last
              else accelerator.no_sync(model)):
            loss = trainer.training_step(model, inputs, n_tokens)
        if trainer.args.logging_nan_inf_filter and not loss.isfinite():
            loss = trainer._tr_loss / (1 + trainer.state.global_step
                                       - trainer._globalstep_last_logged)
        trainer._tr_loss += loss
        if not is_last:
            _tell(trainer, "on_substep_end")


def _step(trainer: Any, model: Any) -> tuple[Any, Any]:
    """Returns the norm of the gradient, and the learning rate."""
    accelerator, most = trainer.accelerator, trainer.args.max_grad_norm
    norm = (accelerator.clip_grad_norm_(model.parameters(), most)
            if most and most > 0 else None)
    _tell(trainer, "on_pre_optimizer_step")
    trainer.optimizer.step()
    _tell(trainer, "on_optimizer_step")
    rate = trainer._get_learning_rate()
    if not (accelerator.optimizer_step_was_skipped or isinstance(
            trainer.lr_scheduler, torch.optim.lr_scheduler.ReduceLROnPlateau)):
        trainer.lr_scheduler.step()
    model.zero_grad()
    trainer.state.global_step += 1
    return norm, rate


def _count_input_tokens(trainer: Any, inputs: Any) -> None:
    which = trainer.args.include_num_input_tokens_seen
    name = getattr(trainer.model, "main_input_name", "input_ids")
    if which in ("no", False) or name not in inputs:
        return
    padding = getattr(trainer.processing_class, "pad_token_id", None)
    if which == "non_padding" and "attention_mask" in inputs:
        n = inputs["attention_mask"].sum()
    elif which == "non_padding" and padding is not None:
        n = (inputs[name] != padding).sum()
    else:
        n = inputs[name].numel()
    trainer.state.num_input_tokens_seen += int(n)
