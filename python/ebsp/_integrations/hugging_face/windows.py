# SPDX-License-Identifier: Apache-2.0
"""The steps of a Hugging Face Trainer, as accumulation windows.

The Trainer goes through as many turns as the window has mini-batches. This
worker's passes take the first ones, and the last turn ends with the
all-reduce.
"""
from __future__ import annotations

import contextlib
import functools
import math
from collections import defaultdict
from typing import Any, Callable, Iterator

import torch
from torch import Tensor

from ..._accumulation.window import Window
from ..._sync.torch.run import TorchRun
from .. import trainers
from . import transformers, trl

_OPEN: dict[str, Any] = {}  # the inputs of a turn that may get no pass


class Turns:
    _window: Window

    def __init__(self, trainer: Any, run: TorchRun) -> None:
        self._trainer, self._run = trainer, run
        self._planner = trainers.Planner(run)
        self._is_coupled = (transformers.balances_experts(trainer)
                            or trl.averages_completions(trainer))
        self._n_left = 0  # turns of the window
        self._is_local = False  # the last window had no all-reduce
        self._is_in_step = False  # of the Trainer, on a mini-batch
        self._has_watched = False  # a pass for metrics of a subclass
        run.collectives.require(lambda: self._is_in_step)

    def iterate(self, end: int, skip: int) -> Iterator[Window]:
        """Begins an epoch of `end` mini-batches."""
        trainer = self._trainer
        return self._planner.iterate(
            trainer.args.gradient_accumulation_steps, end, skip,
            transformers.keeps_state_between_passes(trainer),
            self._count_tokens)

    def begin(self, window: Window,
              collect: Callable[[list[Any]], list[Any]]) -> list[Any]:
        """Returns the inputs of each turn. Those that are known in advance go
        through `collect`."""
        self._window, self._is_local = window, self._run.stepping.are_local
        own = window.peek()[:len(window)]
        inputs = collect(own) + [_OPEN] * (len(window) - len(own))
        self._n_left = len(inputs)
        return inputs

    def take_turn(self, step: Any, model: Any, inputs: Any) -> Tensor:
        """`step` is the Trainer's training_step. The last turn returns the
        loss of the whole window."""
        self._n_left -= 1
        window = self._window
        if window.has_pass():
            batch = window.take()
            window.attempt(self._pass, step, model,
                           batch if inputs is _OPEN else inputs)
        if self._n_left == 0:
            for batch in window:
                window.attempt(self._pass, step, model, batch)
        return torch.full((), self._add_metrics(),
                          device=self._trainer.args.device)

    def catch_up(self) -> None:
        """After local steps the loss and the counts lack some windows."""
        if self._is_local:
            self._run.metrics.share()
            transformers.add_loss(self._trainer, self._add_metrics())

    def _count_tokens(self, batch: Any) -> int | None:
        n = transformers.count_tokens(self._trainer, batch, "cpu")
        return None if n is None else int(n)

    def _pass(self, step: Any, model: Any, inputs: Any) -> None:
        """A pass has the weight of its tokens among those of its mini-batch,
        and the window's count is scaled by the same. So the gradient is right
        both for a loss that divides by the count and for a plain mean."""
        trainer, window = self._trainer, self._window
        if window.tokens:
            self._run.divisors.leave_quotients()
        inputs = self._planner.begin_pass(window, trainers.Task(
            model, functools.partial(self._rehearse, step, model), inputs,
            [trainer, trainer.state, trainer.control],
            is_coupled=self._is_coupled,
            is_in_last_step=(trainer.state.global_step + 1
                             == trainer.state.max_steps),
            begin=functools.partial(transformers.begin_training_mode, trainer,
                                    model)))
        n_tokens = None
        if self._run.passes.current.weight and window.tokens.get(window.index):
            window.reweigh((self._count_tokens(inputs) or 0)
                           / window.tokens[window.index])
        stated = self._run.passes.current
        if window.tokens:
            n = math.fsum(window.tokens.values()) * len(window) / len(
                window.tokens)
            n_tokens = torch.full((), n * (stated.weight or 1),
                                  device=trainer.args.device)
        work = transformers.count_work(trainer, inputs)
        with self._watching_state(), transformers.wrapped_backward(
                trainer, self._backward):
            loss, metrics = self._step(step, model, inputs, n_tokens)
        cut = stated.cut
        if cut and cut.count:  # a dummy batch's loss may be NaN
            self._run.metrics.add(
                [loss * stated.weight if stated.weight else 0, metrics,
                 cut.key, *work])

    @contextlib.contextmanager
    def _watching_state(self) -> Iterator[None]:
        """ebsp cannot merge what a subclass counts in its passes. One pass is
        enough to see that, and each look may have to wait for a GPU."""
        if self._has_watched or self._run.group.size == 1:
            yield
            return
        self._has_watched = True
        before = transformers.describe_added_state(self._trainer)
        yield
        after = transformers.describe_added_state(self._trainer)
        for name, _ in sorted(after.items() - before.items()):
            self._run.group.warn(
                f"the trainer keeps metrics of its own in state.{name}, which "
                "cover only the lead worker's shares; the model is not "
                "affected")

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
        n = transformers.count_tokens(trainer, rows, trainer.args.device)
        weigh(None if n is None else float(n))
        with transformers.without_logs(trainer), transformers.wrapped_backward(
                trainer, backward):
            step(model, rows, n)

    def _add_metrics(self) -> float:
        """Counts the work of the passes that have become known, and returns
        the sum of their losses."""
        entries = self._run.metrics.take()
        batches = defaultdict(list)
        for _, metrics, key, *work in entries:
            trl.add_metrics(self._trainer, metrics)
            batches[key].append(transformers.Work(*work))
        for shares in batches.values():
            transformers.add_work(self._trainer, shares)
        return float(sum(loss for loss, *_ in entries))
