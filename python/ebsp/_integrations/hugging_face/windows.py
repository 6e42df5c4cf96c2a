# SPDX-License-Identifier: Apache-2.0
"""The steps of a Hugging Face Trainer, as accumulation windows.

The Trainer goes through as many turns as the window has mini-batches. This
worker's passes take the first ones, and the last turn ends with the
all-reduce.
"""
from __future__ import annotations

import functools
import math
from collections import defaultdict
from typing import Any, Callable, Iterator

import torch
from torch import Tensor

from ..._accumulation.window import Window
from ..._lockstep.torch import trainers
from ..._lockstep.torch.run import TorchRun
from ..splitting import Splitting
from . import transformers, trl
from .inputs_watch import InputsWatch
from .metrics import SubclassMetrics
from .reader import Reader

_OPEN: dict[str, Any] = {}  # the inputs of a turn that may get no pass


class Turns:
    _window: Window

    def __init__(self, trainer: Any, reader: Reader, run: TorchRun) -> None:
        self._trainer, self._reader, self._run = trainer, reader, run
        self._metrics = SubclassMetrics(trainer, run.group)
        self._watch = InputsWatch(
            trainer, reader, run.group,
            lambda: self._is_in_step and run.collectives.has_own_batch)
        self._planner = trainers.Planner(run)
        run.listeners.append(Splitting(run))
        self._is_coupled = (transformers.balances_experts(trainer)
                            or trl.averages_completions(trainer))
        self._n_left = 0  # turns of the window
        self._is_local = False  # the last window had no all-reduce
        self._is_in_step = False  # of the Trainer, on a mini-batch
        run.collectives.require(lambda: self._is_in_step)

    def iterate(self, end: int, skip: int) -> Iterator[Window]:
        """Begins an epoch of `end` mini-batches."""
        args = self._trainer.args
        if (args.train_batch_size == 1 < args.gradient_accumulation_steps
                and self._run.group.client.memory.workers > 1
                and not transformers.generates_groups(self._trainer)
                and (method := transformers.find_stateful(self._trainer))):
            self._run.group.warn(
                f"the trainer's {method} keeps state, so its mini-batches "
                "must be cut, and one sample cannot be: raise "
                "per_device_train_batch_size")
        return self._planner.iterate(
            args.gradient_accumulation_steps, end, skip,
            self._reader.keeps_state, self._count_tokens)

    def begin(self, window: Window) -> list[Any]:
        """Returns the inputs of each turn."""
        self._window, self._is_local = window, self._run.stepping.are_local
        own = window.peek()[:len(window)]
        inputs = self._reader.read(own) + [_OPEN] * (len(window) - len(own))
        self._n_left = len(inputs)
        return inputs

    def take_turn(self, step: Any, model: Any, inputs: Any) -> Tensor:
        """`step` is the Trainer's training_step. The last turn returns the
        loss of the whole window."""
        self._n_left -= 1
        window = self._window
        if window.has_pass():
            batch = window.take()
            if self._reader.keeps_state and inputs is not _OPEN:
                batch = inputs  # whose tokens cannot be counted otherwise
            window.attempt(self._pass, step, model, batch, inputs)
        if self._n_left == 0:
            for batch in window:
                window.attempt(self._pass, step, model, batch, _OPEN)
        return torch.full((), self._add_metrics(),
                          device=self._trainer.args.device)

    def catch_up(self) -> None:
        """After local steps the loss and the counts lack some windows."""
        if self._is_local:
            self._run.metrics.share()
            transformers.add_loss(self._trainer, self._add_metrics())

    def _count_tokens(self, batch: Any) -> Any:
        n = self._reader.count_tokens(batch, "cpu")
        return n.item() if hasattr(n, "item") else n

    def _pass(self, step: Any, model: Any, batch: Any, inputs: Any) -> None:
        """A pass has the weight of its tokens among those of its mini-batch,
        and the window's count is scaled by the same. So the gradient is right
        both for a loss that divides by the count and for a plain mean."""
        trainer, window = self._trainer, self._window
        if window.tokens:
            self._run.divisors.leave_quotients()
        if len(window) > 1:
            self._watch.test_reading(batch)
        rows = self._planner.begin_pass(window, trainers.Task(
            model, functools.partial(self._rehearse, step, model), batch,
            [trainer, trainer.state, trainer.control],
            is_coupled=self._is_coupled,
            is_in_last_step=(trainer.state.global_step + 1
                             == trainer.state.max_steps),
            begin=functools.partial(transformers.begin_training_mode, trainer,
                                    model)))
        if inputs is _OPEN or rows is not batch:
            inputs = self._reader.read_one(rows)
        n_tokens = None
        if self._run.passes.current.weight and window.tokens.get(window.index):
            window.reweigh((self._count_tokens(rows) or 0)
                           / window.tokens[window.index])
        stated = self._run.passes.current
        if window.tokens:
            n = math.fsum(window.tokens.values()) * len(window) / len(
                window.tokens)
            n_tokens = torch.full((), n * (stated.weight or 1),
                                  device=trainer.args.device)
        work = transformers.count_work(trainer, inputs)
        cut = stated.cut
        is_uncut = bool(cut and (cut.is_whole or cut.is_undivided))
        with self._metrics.watching(is_uncut) as noted, \
                transformers.wrapped_backward(trainer, self._backward):
            loss, metrics = self._step(step, model, inputs, n_tokens)
        if noted:
            metrics["noted"] = noted
        if cut and cut.count:  # a dummy batch's loss may be NaN
            self._run.metrics.add(
                [loss * stated.weight if stated.weight else 0, metrics,
                 cut.key, *work])

    def _step(self, step: Any, *args: Any) -> tuple[Tensor, dict[str, Any]]:
        """Returns the loss, and the metrics of TRL unless it has gathered
        them from all members."""
        self._is_in_step = True
        try:
            if self._run.collectives.spans:
                return step(*args), {}
            with trl.taking_metrics(self._trainer) as metrics:
                return step(*args), metrics
        finally:
            self._is_in_step = False

    def _backward(self, own: Any, loss: Tensor) -> Any:
        """The Trainer logs this tensor, of which autograd gets a multiple."""
        self._run.divisors.settle(self._run.passes.current.weight, [loss])
        return own(loss)

    def _rehearse(self, step: Any, model: Any, rows: Any,
                  weigh: Callable[[float | None], None]) -> None:
        """See trainers.Task. A subclass may have its loss in this step."""
        def backward(own: Any, loss: Tensor) -> Any:
            weigh(self._run.stepping.take_weight())
            return own(loss)

        trainer = self._trainer
        n = self._reader.count_tokens(rows, trainer.args.device)
        weigh(None if n is None else float(n))
        with transformers.without_logs(trainer), transformers.wrapped_backward(
                trainer, backward):
            step(model, self._reader.read_one(rows), n)

    def _add_metrics(self) -> float:
        """Counts the work of the passes that have become known, and returns
        the sum of their losses."""
        entries = self._run.metrics.take()
        batches, noted = defaultdict(list), defaultdict(list)
        for _, metrics, key, *work in entries:
            trl.add_metrics(self._trainer, metrics)
            batches[key].append(transformers.Work(*work))
            noted[key].append(metrics.get("noted", []))
        if entries:
            self._metrics.merge([noted[key] for key in sorted(noted)])
        for shares in batches.values():
            transformers.add_work(self._trainer, shares)
        return float(sum(loss for loss, *_ in entries))
