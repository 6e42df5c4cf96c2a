# SPDX-License-Identifier: Apache-2.0
"""Lightning's automatic optimization, as accumulation windows.

Lightning goes through as many turns as the window has mini-batches, so its
counts and hooks are those of the script alone. This worker's passes take the
first turns. The others compute nothing, and show the hooks the last mini-batch
and its output again. The last turn ends with the all-reduce.
"""
from __future__ import annotations

import inspect
import re
from collections import Counter, defaultdict
from typing import Any, Callable, Iterator, Mapping, Sequence

import torch
from torch import Tensor
from torch.optim import LBFGS

from ... import _nested
from ..._accumulation.window import Window
from ..._group.cuts import Cut
from ..._group.group import Group
from ..._lockstep.torch import trainers
from ..._lockstep.torch.run import TorchRun
from ..._state.torch.changes import describe
from ..splitting import Splitting
from . import lightning

_Function = Callable[..., Any]
_Numbers = Sequence[float]

# How the values of shares become that of their mini-batch, by `reduce_fx`.
_REDUCTIONS: dict[str, Callable[[_Numbers, _Numbers], float]] = {
    "mean": lambda values, weights: sum(
        x * w for x, w in zip(values, weights)) / sum(weights),
    "sum": lambda values, _: sum(values),
    "max": lambda values, _: max(values),
    "min": lambda values, _: min(values)}


def _find_reduction(value: Any, options: dict[str, Any]) -> str | None:
    """The name of the `reduce_fx` in a call of self.log. It is None if the
    workers' values cannot be merged, as for a Metric."""
    reduction = options.get("reduce_fx", "mean")
    name: str = getattr(reduction, "__name__", reduction)
    is_number = isinstance(value, (int, float)) or (
        isinstance(value, Tensor) and value.numel() == 1)
    return name if is_number and name in _REDUCTIONS else None


def log_at_once(group: Group, cut: Cut, log: _Function, name: str, value: Any,
                *args: Any, **options: Any) -> None:
    """Takes the place of self.log in an epoch without windows, where no
    all-reduce carries the metrics. The value of a dummy batch may be NaN."""
    if reduction := _find_reduction(value, options):
        own = value.item() if isinstance(value, Tensor) else value
        shares = group.gather("self.log()", [own, cut.count]).values()
        counted = [(x, count) for x, count in shares if count]
        value = float(_REDUCTIONS[reduction](*zip(*counted)) if counted else 0)
        options["batch_size"] = cut.size
    log(name, value, *args, **options)


def _list_monitored(trainer: Any) -> set[str]:
    """The names in self.log by which schedulers and callbacks decide."""
    deciders = *trainer.lr_scheduler_configs, *trainer.callbacks
    return {name for x in deciders
            if isinstance(given := getattr(x, "monitor", None), str)
            for name in (given, re.sub("_(epoch|step)$", "", given))}


def _describe_rows(batch: Any) -> Any:
    """A tokenizer gives a mapping that is no dict."""
    return describe(dict(batch) if isinstance(batch, Mapping) else batch)


def has_plain_steps(module: Any) -> bool:
    """False if the script steps, or reads its loader, in training_step."""
    return bool(module.automatic_optimization) and (
        "dataloader_iter" not in inspect.signature(
            module.training_step).parameters)


def has_windows(module: Any, n_batches: int | None) -> bool:
    """False if the windows are not known in advance: the loader has no length,
    or the script or L-BFGS decides about steps."""
    return (n_batches is not None and has_plain_steps(module) and not any(
        isinstance(x, LBFGS) for x in module.trainer.optimizers))


class Turns:
    def __init__(self, module: Any, run: TorchRun, step: _Function,
                 backward: _Function) -> None:
        """`step` and `backward` are the methods of a plain strategy."""
        self._module, self._run = module, run
        self._step, self._backward = step, backward
        self._planner = trainers.Planner(run)
        run.listeners.append(Splitting(run))
        self.window: Window | None = None
        self._turn = 0
        self.is_idle = False  # this turn has no pass
        self._args: tuple[Any, ...] = ()  # of the last call of training_step
        self._output: Any = None  # of the last pass, detached
        self._transferred: Any = None  # describes the rows of this turn
        self._is_new_turn = False  # training_step has not got them yet
        self._replaced: list[Any] = []  # by a test, with these rows
        self._monitored = _list_monitored(module.trainer)  # and not judged yet

    def iterate(self, n_batches: int | None) -> Iterator[Any] | None:
        """Begins an epoch. None if it has no windows."""
        trainer, run = self._module.trainer, self._run
        size = trainer.accumulate_grad_batches
        # After a checkpoint of its own, Lightning counts on from there.
        offset = lightning.count_turns(trainer) - (
            run.passes.ahead.n_computed if run.membership.state else 0)
        self.window, self.is_idle = None, False
        if offset % size or not has_windows(self._module, n_batches):
            return None
        return self._read(self._planner.iterate(
            size, trainer.num_training_batches - offset))

    def _read(self, windows: Iterator[Window]) -> Iterator[Any]:
        for window in windows:
            self.window = window
            for self._turn in range(len(window)):
                self.is_idle = not window.has_pass()
                self._is_new_turn, self._replaced = not self.is_idle, []
                if self.is_idle:
                    lightning.skip_next_transfer_hook(self._module)
                    self._args = self._args or (window.slicer.load_apart(
                        window.cut, range(window.cut.n_rows)),)
                yield self._args[0] if self.is_idle else window.take()

    # ---- passes ----

    def note_transfer(self, batch: Any) -> None:
        self._transferred = _describe_rows(batch)

    def _check_rows(self, batch: Any) -> None:
        """The hooks between the transfer and the pass run once in a turn. So
        the test of the cut lacks them, and so do further passes."""
        is_new, self._is_new_turn = self._is_new_turn, False
        if (is_new and self._run.group.size > 1
                and _describe_rows(batch) != self._transferred):
            self._run.group.doubt(
                "a hook changes the mini-batch before training_step",
                "make that change in on_after_batch_transfer, or in "
                "training_step itself")

    def training_step(self, window: Window, batch: Any, *number: int) -> Any:
        """Lightning calls `backward` only for an output with a loss."""
        if self._replaced and not self._is_new_turn:  # a further closure
            batch, = self._replaced
        self._check_rows(batch)
        self._args = batch, *number
        output = self._output if self.is_idle else self._compute(window, batch)
        if not self.is_idle and output is not None:
            return output
        if output is None and self._turn < len(window) - 1:
            return None
        loss = torch.zeros((), device=self._module.device)
        loss = (loss if output is None else _get_loss(output)).detach()
        extra = output if isinstance(output, Mapping) else {}
        return {**extra, "loss": loss.requires_grad_()}

    def backward(self, window: Window, loss: Tensor, *args: Any) -> Any:
        """A loss that stands for None still starts a gradient scaler."""
        if not self.is_idle or self._output is None:
            scaled = window.attempt(self._backward, loss, *args)
            loss = loss if scaled is None else scaled
        if self._turn == len(window) - 1:
            with lightning.in_training_step(self._module):
                self._end_window(window, args)
        return loss

    def _end_window(self, window: Window, args: tuple[Any, ...]) -> None:
        trainer = self._module.trainer
        if not window.is_due:  # the optimizer calls its closure again
            window.all_reduce()
        for batch in window:
            self.is_idle = False
            output = self._compute(window, lightning.transfer(trainer, batch))
            if output is not None:
                window.attempt(self._backward, _get_loss(output)
                               / trainer.accumulate_grad_batches, *args)
        step, every = trainer.global_step + 1, trainer.log_every_n_steps
        if self._run.stepping.are_local and (
                window.ends_epoch or step in (1, trainer.max_steps)
                or every and step % every == 0):
            self._run.metrics.share()
        self._log_metrics()

    def _compute(self, window: Window, batch: Any) -> Any:
        """The script gets the number that the mini-batch has alone."""
        number = [n - self._turn + min(window.index, len(window) - 1)
                  for n in self._args[1:]]

        def rehearse(rows: Any, weigh: Callable[[float | None], None]) -> None:
            """The strategy's `backward` would call the callbacks."""
            with lightning.wrapped_log(self._module, lambda *_, **__: None):
                loss = _get_loss(self._step(rows, *number))
                weigh(self._run.stepping.take_weight())
                scaler = getattr(trainer.precision_plugin, "scaler", None)
                if loss is not None:
                    self._module.backward(scaler.scale(loss) if scaler
                                          else loss)

        trainer, given = self._module.trainer, batch
        batch = self._planner.begin_pass(window, trainers.Task(
            self._module, rehearse, batch,
            is_in_last_step=trainer.global_step + 1 == trainer.max_steps or (
                window.ends_epoch
                and trainer.current_epoch + 1 == trainer.max_epochs),
            prepare=lambda rows: lightning.transfer(trainer, rows)))
        if batch is not given:
            self._replaced = [batch]
        n_calls: Counter[str] = Counter()
        logged = []

        def log(own: _Function, name: str, value: Any, *args: Any,
                **options: Any) -> None:
            n_calls[name] += 1
            logged.append((name, value))
            self._note(window, own, [name, n_calls[name]], value, args,
                       options)

        with lightning.wrapped_log(self._module, log):
            output = window.attempt(self._step, batch, *number)
        for name, value in logged:
            if name in self._monitored and output is not None:
                self._judge_monitored(name, value, _get_loss(output))
        self._run.divisors.settle(self._run.passes.current.weight,
                                  [_get_loss(output), *(x for _, x in logged)])
        self._output = _nested.convert(
            output, lambda x: x.detach() if isinstance(x, Tensor) else x)
        return output

    # ---- self.log ----

    def _judge_monitored(self, name: str, value: Any, loss: Tensor) -> None:
        """Of all metrics, only the loss is known to be the mean of its values
        in the shares."""
        group, cut = self._run.group, self._run.passes.current.cut
        if group.size > 1 and not _find_reduction(value, {}):
            group.doubt(f'the monitored metric "{name}" covers only the '
                        "samples of one worker", "monitor the loss, or a "
                        "validation metric")
        elif self._run.is_whole() or not (cut and cut.count):
            return
        elif value != loss.item():
            group.count_watched()
        self._monitored.remove(name)

    def _note(self, window: Window, log: _Function, call: list[Any],
              value: Any, args: tuple[Any, ...],
              options: dict[str, Any]) -> None:
        """Numbers are logged when those of all members are there. A Metric
        stays this worker's."""
        reduction = _find_reduction(value, options)
        cut = self._run.passes.current.cut
        if not (cut and reduction):
            log(call[0], value, *args, **options)
        elif cut.count:
            size = cut.is_whole and options.get("batch_size") or cut.n_rows
            self._run.metrics.add([
                [cut.key, cut.size == 0, *call],
                value.detach() if isinstance(value, Tensor) else value,
                cut.count, args,
                {**options, "reduce_fx": reduction, "batch_size": int(size),
                 "sync_dist_group": None}])

    def _log_metrics(self) -> None:
        """In the order of the mini-batches, as the script logs them alone."""
        calls = defaultdict(list)
        for call, *entry in self._run.metrics.take():
            calls[tuple(call)].append(entry)
        for call in sorted(calls, key=lambda call: call[:2]):
            values, weights, args, options = zip(*calls[call])
            value = _REDUCTIONS[options[0]["reduce_fx"]](values, weights)
            self._module.log(call[2], float(value), *args[0], **options[0])


def _get_loss(output: Any) -> Any:
    return output["loss"] if isinstance(output, Mapping) else output
