# SPDX-License-Identifier: Apache-2.0
"""Replaces methods of a Hugging Face Trainer, so that it runs in lockstep."""
from __future__ import annotations

import contextlib
import os
import weakref
from typing import Any, Iterator, NoReturn

from ... import _process
from ..._accumulation.window import Window
from ..._error import PACKAGE
from ..._lockstep import trainings
from ..._lockstep.torch import trainers
from ..._lockstep.torch.run import TorchRun
from ..._loop.loop import Left, Loop
from ..._membership.torch import choices
from ..._patch import names, pytorch, signatures
from ..._proof import finding, tensors
from . import (evaluation, sentence_transformers, transformers, transformers4,
               trl)
from .reader import Reader
from .windows import Turns

_CHOSEN = ("learning_rate num_train_epochs max_steps lr_scheduler_type "
           "warmup_steps weight_decay gradient_accumulation_steps "
           "max_grad_norm label_smoothing_factor")
_joined: weakref.WeakSet[Any] = weakref.WeakSet()  # Trainers


class _Methods:
    """The public methods replace those of the Trainer, and each gets that one
    first; see transformers.replace_methods."""

    _run: TorchRun
    _loop: Loop
    _turns: Turns

    def __init__(self, trainer: Any) -> None:
        self._trainer, self._reader = trainer, Reader(trainer)
        self._had_more_gpus = trainer.args.n_gpu > 1
        if self._had_more_gpus:
            transformers.use_one_gpu(trainer)

    # ---- the start ----

    def inner_training_loop(self, own: Any, /, *args: Any,
                            **options: Any) -> Any:
        """Each call is one training."""
        with trainings.of_trainer():
            self._reset()
            output = own(*args, **options)
        self._take_lead_result()
        state = self._trainer.state
        state.best_model_checkpoint = self._find_best_checkpoint()
        if PACKAGE != "ebsp":
            self._run.ending.await_lead()
        state.is_world_process_zero = self._run.group.leads
        return output

    def _reset(self) -> None:
        trainer = self._trainer
        self._record = trainers.Record(self._describe)
        self._epoch = 0  # that is under way, or begins next
        self._n_done = 0  # mini-batches to skip, which a checkpoint has
        self._has_begun = False
        self._loads_generators = True  # from the Trainer's checkpoint
        self._begin_epoch = trainer.callback_handler.on_epoch_begin
        self._n_batches = 0  # of an epoch
        self._windows: Iterator[Window] | None = None  # of this epoch

    def init_training_state(self, own: Any, *args: Any,
                            **options: Any) -> tuple[int, int]:
        """The run may be in an earlier epoch than the Trainer's checkpoint, so
        the Trainer's loop begins at 0, and run_epoch skips what is done."""
        self._epoch, self._n_done = own(*args, **options)
        with names.for_training():
            transformers.hold_back_epoch_begin(self._trainer)
        return 0, 0

    def prepare_for_training(self, own: Any, *args: Any,
                             **options: Any) -> Any:
        model, loader = own(*args, **options)
        if finding.is_asked():
            self._prove(model, loader)
        return model, self._join(model, loader)

    @names.for_training()
    def _join(self, model: Any, loader: Any) -> Any:
        trainer = self._trainer
        chosen = {**choices.read_attributes(trainer.args, _CHOSEN),
                  **choices.read(model, [trainer.optimizer])}
        self._run, self._loop, loader = trainers.join(
            model, trainer.optimizer, loader, self._record, chosen,
            trl.find_grain(trainer))
        if self._had_more_gpus:
            self._run.group.differ(
                "the Trainer uses no DataParallel in a run",
                "a mini-batch has per_device_train_batch_size samples; spread "
                "the model with device_map, or give each GPU a worker")
        sentence_transformers.gather_in_losses(trainer, self._run.gathers)
        self._run.add_owners(
            [trainer, *trainer.callback_handler.callbacks])
        self._turns = Turns(trainer, self._reader, self._run)
        evaluation.leave_to_one(trainer, self._run.evaluation)
        self._follow_lead()
        return loader

    def _prove(self, model: Any, loader: Any) -> NoReturn:
        """Makes only the Trainer's backward passes, so that no callback logs
        or saves. The proof ends the process."""
        trainer, reader = self._trainer, self._reader
        if trainers.begins_whole(trainer.args.gradient_accumulation_steps,
                                 reader.keeps_state):
            finding.conclude(finding.WHOLE)
        if transformers.generates_groups(trainer):
            finding.give_up("the Trainer generates groups of samples, which a "
                            "run keeps whole")
        if not finding.is_for_ddp() and list(
                sentence_transformers.find_losses(trainer)):
            finding.give_up("a run gives the loss the embeddings of all "
                            "workers")
        trainer.current_gradient_accumulation_steps = 1
        for inputs in tensors.join(model, trainer.optimizer, loader, "mean",
                                   is_trainer=True):
            n_tokens = reader.count_tokens(inputs, trainer.args.device)
            if n_tokens is not None:
                _process.weigh(n_tokens)
            type(trainer).training_step(trainer, model,
                                        reader.read_one(inputs), n_tokens)
        finding.give_up("the Trainer has no mini-batch")

    def _follow_lead(self) -> None:
        """A worker that takes over opens the progress bar and the trackers."""
        trainer, leads = self._trainer, self._run.group.leads
        state = trainer.state
        takes_over = leads and not state.is_world_process_zero
        state.is_world_process_zero = state.is_local_process_zero = leads
        if takes_over and self._has_begun:
            transformers.open_reporters(trainer)

    # ---- epochs ----

    def _describe(self) -> Any:
        return self._has_begun and {
            **transformers.describe(self._trainer),
            "figures": trl.describe(self._trainer),  # as checkpoints have it
            "epoch": self._epoch, "done": self._n_done}

    def _restore(self) -> None:
        record = self._record.taken
        transformers.restore(self._trainer, record)
        trl.restore(self._trainer, record.get("figures", {}))
        self._epoch, self._n_done = record["epoch"], record["done"]
        self._loads_generators = False

    def run_epoch(self, own: Any, *args: Any, **options: Any) -> None:
        options.update(zip(signatures.list_positional(own), args))
        trainer, run, epoch = self._trainer, self._run, options["epoch"]
        self._has_begun = True
        while self._epoch <= epoch or not run.membership.is_live:
            if self._loop.arrive():
                self._restore()
            trainer.control.should_training_stop |= run.over()
            if self._epoch > epoch or trainer.control.should_training_stop:
                return
            trainer.control = self._begin_epoch(trainer.args, trainer.state,
                                                trainer.control)
            position = self._n_done
            state = run.membership.state
            if state and not state["final"]:
                self._restore()  # the lead had begun this epoch already
                position += run.passes.ahead.n_computed
            trainers.tell_steps_left(
                run, trainer.state.max_steps - trainer.state.global_step)
            with contextlib.suppress(Left):
                self._train_from(position, own, options)
                self._epoch += 1

    def _train_from(self, position: int, run_epoch: Any,
                    options: dict[str, Any]) -> None:
        """To the Trainer each epoch looks like the first after a checkpoint.
        """
        args = self._trainer.args
        ignores, args.ignore_data_skip = args.ignore_data_skip, False
        self._n_batches = options["steps_in_epoch"]
        try:
            run_epoch(**{
                **options, "epoch": self._epoch, "epochs_trained": self._epoch,
                "steps_trained_in_current_epoch": position,
                "resume_from_checkpoint":
                    options["resume_from_checkpoint"] or ""})
        finally:
            args.ignore_data_skip = ignores
            self._windows = None
            self._loop.end_iteration()

    def load_rng_state(self, own: Any, checkpoint: str) -> None:
        if checkpoint and self._loads_generators:
            own(checkpoint)
            self._run.membership.draws.take()
        self._loads_generators = False

    def finalize_training(self, own: Any, *args: Any, **options: Any) -> Any:
        """Only the worker that leads now loads the best checkpoint. A repeated
        training has that model, and a later one may have replaced the file."""
        self._record.freeze()
        self._follow_lead()
        loads = (self._run.group.leads
                 and not self._run.membership.repeats_training)
        self._trainer.state.best_model_checkpoint = (
            self._find_best_checkpoint() if loads else None)
        if loads:
            self._check_best_checkpoint()
        return own(*args, **options)

    def _check_best_checkpoint(self) -> None:
        state, group = self._trainer.state, self._run.group
        is_first = group.rank == 0 and self._run.membership.is_founder
        if (not is_first and state.best_global_step
                and self._trainer.args.load_best_model_at_end
                and not str(state.best_model_checkpoint).endswith(
                    f"-{state.best_global_step}")):
            group.differ("the lead worker lacks the best checkpoint",
                         f"take checkpoint-{state.best_global_step} from the "
                         "earlier lead's folder, if that has saved it")

    def _find_best_checkpoint(self) -> Any:
        """Another worker may have been the lead that has written it."""
        trainer, state = self._trainer, self._trainer.state
        best = os.path.join(trainer.args.output_dir,
                            f"checkpoint-{state.best_global_step}")
        if os.path.isdir(best) and not state.is_hyper_param_search:
            return best
        return state.best_model_checkpoint

    def _take_lead_result(self) -> None:
        group, lead = self._run.group, self._run.group.lead
        self._run.ending.take_lead_result()
        if group.lead != lead and self._trainer.args.load_best_model_at_end:
            group.differ("the lead worker was lost while it loaded the best "
                         "model", "take it from the Trainer's checkpoints")

    # ---- steps ----

    def get_batch_samples(self, own: Any, batches: Iterator[Any], n: int,
                          device: Any) -> Any:
        """The Trainer's own loader would read ahead, and stays unread."""
        if self._windows is None:
            n_done, self._n_done = self._n_done, 0
            self._windows = self._turns.iterate(self._n_batches, n_done)
        window = next(self._windows, None)
        if self._run.over():
            self._trainer.control.should_training_stop = True
        if window is None:
            return [], None
        self._follow_lead()
        return self._turns.begin(window), None

    def training_step(self, own: Any, model: Any, inputs: Any,
                      n_tokens: Any = None) -> Any:
        return self._turns.take_turn(own, model, inputs)

    # ---- logs and files ----

    def maybe_log_save_evaluate(self, own: Any, *args: Any,
                                **options: Any) -> Any:
        """After local steps only the mean is worth evaluating or saving."""
        control = self._trainer.control
        needs_model = (control.should_evaluate or control.should_save
                       or control.should_training_stop)
        if needs_model or control.should_log:
            self._turns.catch_up()
        if needs_model:
            self._run.local.average()
        if control.should_evaluate:
            evaluation.announce(self._trainer,
                                self._run.evaluation)
            group = self._run.group
            if self._windows and not (group.is_member or group.is_over):
                raise Left  # the state will have the lead's metrics
        return own(*args, **options)

    def log(self, own: Any, logs: dict[str, float], *args: Any,
            **options: Any) -> None:
        if run := _process.current():
            if "loss" in logs:
                run.tell({"train_loss": logs["loss"]})
            if "eval_loss" in logs and run.evaluates():
                run.tell({"test_loss": logs["eval_loss"]})
        own(logs, *args, **options)

    def save_checkpoint(self, own: Any, *args: Any, **options: Any) -> None:
        if _process.evaluates():
            own(*args, **options)
        else:
            trainers.note_skipped_save()

    def is_world_process_zero(self, own: Any) -> bool:
        return _process.evaluates()

    is_local_process_zero = is_world_process_zero


def join(trainer: Any) -> None:
    if trainer in _joined:
        return
    trainers.check_policy("ebsp.transformers.join")
    pytorch.check()
    if transformers4.is_needed(trainer):
        transformers4.adapt(trainer)
    transformers.check(trainer)
    _joined.add(trainer)
    transformers.replace_methods(trainer, _Methods(trainer))
    transformers.stop_counting(trainer)
    transformers.keep_loader_on_resume(trainer)  # get_batch_samples skips
    transformers.replace_should_save(trainer, _process.evaluates)
