# SPDX-License-Identifier: Apache-2.0
"""Replaces methods of a Hugging Face Trainer, so that it runs in lockstep."""
from __future__ import annotations

import functools
from collections import deque
from typing import Any, Iterator

from ... import _process
from ..._error import Error
from . import TorchRun, trainers


class _Methods:
    """Each method gets the Trainer's own one of the same name first."""

    _run: TorchRun

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self._n_done = 0  # mini-batches of the epoch that a checkpoint has
        # This worker's tokens and those of all, for each mini-batch to come.
        self._tokens: deque[tuple[int, int]] = deque()

    def _prepare_for_training(self, own: Any, *args: Any,
                              **options: Any) -> Any:
        model, loader = own(*args, **options)
        self._run, loader = trainers.start_together(
            model, self._trainer.optimizer, loader,
            "trainer.train(resume_from_checkpoint=True)")
        self._run.passes.takes_one_each = True
        return model, loader

    def get_resumed_dataloader(self, own: Any, loader: Any, n: int) -> Any:
        self._n_done = n
        return loader

    def get_batch_samples(self, own: Any, batches: Iterator[Any], n: int,
                          device: Any) -> Any:
        """Reads a window of accumulation, and counts its tokens."""
        trainer, passes = self._trainer, self._run.passes
        for _ in range(self._n_done):
            next(batches)
            passes.skip()
        self._n_done = 0
        window, n_tokens = own(batches, n, device)
        state = trainer.state
        state.is_world_process_zero = _process.evaluates()
        state.is_local_process_zero = state.is_world_process_zero
        self._tokens.clear()
        if n_tokens is None:
            return window, None
        count_tokens = trainer._get_num_items_in_batch
        counts = [cut.count and int(count_tokens([x], device))
                  for x, cut in zip(window, passes.pending)]
        found = self._run.group.gather("the count of tokens", counts)
        totals = list(map(sum, zip(*found.values())))
        self._tokens.extend(zip(counts, totals))
        return window, n_tokens.new_tensor(sum(totals))

    def training_step(self, own: Any, model: Any, inputs: Any,
                      n_tokens: Any = None) -> Any:
        """A pass has the weight of its tokens among those of its mini-batch,
        and the window's count is scaled by the same. So the gradient is right
        both for a loss that divides by the count and for a plain mean."""
        run = self._run
        weight = run.passes.pending[0].fraction
        count, total = self._tokens.popleft() if self._tokens else (0, 0)
        if total:
            run.weigh(count)
            weight = count / total
            n_tokens = n_tokens * (weight or 1)
        loss = own(model, inputs, n_tokens)
        return loss.new_tensor(trainers.add_up(run, "the loss", weight,
                                               float(loss)))

    def floating_point_ops(self, own: Any, inputs: Any) -> float:
        return self._count("the count of operations", own(inputs))

    def _track_num_input_tokens(self, own: Any, inputs: Any) -> None:
        if self._trainer.args.include_num_input_tokens_seen == "no":
            return
        state = self._trainer.state
        before = state.num_input_tokens_seen
        own(inputs)
        state.num_input_tokens_seen = before + int(self._count(
            "the count of input tokens", state.num_input_tokens_seen - before))

    def _count(self, what: str, n: float) -> float:
        cut = self._run.passes.current
        is_real = bool(cut and cut.count)
        return trainers.add_up(self._run, what, is_real, n)

    def log(self, own: Any, logs: dict[str, float], *args: Any,
            **options: Any) -> None:
        if run := _process.current():
            if "loss" in logs:
                run.tell({"train_loss": logs["loss"]})
            if "eval_loss" in logs and run.evaluates():
                run.tell({"test_loss": logs["eval_loss"]})
        own(logs, *args, **options)

    def _save_checkpoint(self, own: Any, *args: Any, **options: Any) -> None:
        if _process.evaluates():
            own(*args, **options)

    def is_world_process_zero(self, own: Any) -> bool:
        return _process.evaluates()

    is_local_process_zero = is_world_process_zero


_REPLACED = ("_prepare_for_training", "get_resumed_dataloader",
             "get_batch_samples", "training_step", "floating_point_ops",
             "_track_num_input_tokens", "log", "_save_checkpoint",
             "is_world_process_zero", "is_local_process_zero")


def join(trainer: Any) -> None:
    trainers.check_policy("ebsp.transformers.join")
    for name in _REPLACED:
        if not hasattr(trainer, name):
            raise Error("expected a Trainer of a recent transformers 5, but "
                        f'this {type(trainer).__name__} has no "{name}"')
    if trainer.args.n_gpu > 1:
        raise Error(f"the Trainer would use {trainer.args.n_gpu} GPUs: start "
                    "one worker for each, and let it see only that one")
    methods = _Methods(trainer)
    for name in _REPLACED:
        setattr(trainer, name, functools.partial(getattr(methods, name),
                                                 getattr(trainer, name)))
    # A checkpoint has a pickle of the arguments, so their class is changed.
    type(trainer.args).should_save = property(lambda _: _process.evaluates())
