# SPDX-License-Identifier: Apache-2.0
"""The proof for a PyTorch script; see ebsp._proof. The process ends with the
proof, so nothing that is replaced here is put back."""
from __future__ import annotations

import contextlib
import copy
from typing import Any, Callable, Iterator

import torch
from torch import Tensor
from torch.nn import Module
from torch.utils.data import DataLoader

from .. import _process
from .._checks.torch.conditions import Conditions, multiply
from .._data.collation import Collation, Misfit
from .._data.feeds import Samples
from .._data.torch.generators import TorchGenerators
from .._data.torch.loaders import clone, substitute, view
from .._data.torch.survey import survey_samples
from .._group.cuts import Cut
from .._lockstep.torch import collectives
from .._loop.torch import loader as _loader
from .._patch import accelerate, fabric, losses, pytorch
from .._patch.files import wrap_function
from .._patch.pytorch import uncompiled
from .._state.torch.tensors import Tensors, as_list
from .._sync.torch.divisors import Rehearsal
from .._sync.torch.recorder import project
from . import finding
from .trials import Trials


class TorchTrials(Trials):
    def __init__(self, tensors: Tensors, reduction: str, has_loader: bool,
                 is_trainer: bool) -> None:
        super().__init__(TorchGenerators([], tensors.devices), reduction,
                         has_loader, is_trainer)
        self._tensors = tensors
        self._start: list[Tensor] = []  # parameters at the first pass
        self._is_in_pass = False
        self._collation: Collation | None = None
        self._padding_matters = False
        self._means = Rehearsal(lambda: reduction == "mean"
                                and self._weight is None)
        losses.watch_means(self._means.observe, self._means.follow)
        pytorch.wrap_backward(self._backward)
        self._conditions = Conditions(
            tensors.whole, lambda: self.find_trial(self._is_in_pass))
        self._never_left = contextlib.ExitStack()
        self._never_left.enter_context(self._conditions.applied())
        for model in tensors.models:
            model.register_forward_pre_hook(uncompiled(self._before_forward))

    def step(self) -> None:
        """Takes back what the script itself has done to its parameters, such
        as an update without an optimizer, or clipping."""
        for x, start in zip(self._tensors.trained, self._start):
            x.data.copy_(start)

    def _begin_trial(self) -> int:
        self.step()
        return super()._begin_trial()

    def iterate(self, loader: Any) -> Iterator[Any]:
        """Reads a copy or a view. In an unchanged script, an iteration over
        the script's own DataLoader would lead here again."""
        if not isinstance(loader, DataLoader):
            return self.repeat(loader)
        if (type(loader).__iter__ is DataLoader.__iter__
                and loader.batch_sampler is not None):
            return self.repeat(
                clone(loader, collate_fn=Samples, pin_memory=False),
                loader.collate_fn)
        return self.repeat(view(loader))

    def _load(self, batch: Any, cut: Cut,
              collate: Callable[[Any], Any]) -> Any:
        """As in a run, a share is a slice if the collator lets a row depend on
        the other samples. But a script may fail on a slice without the longest
        row, so a share first gets its own padding."""
        if isinstance(batch, Samples) and cut.count < cut.size:
            self._collation = self._collation or survey_samples(collate, batch)
            if self._collation.draws or (self._collation.slices
                                         and not self._has_own_padding()):
                with contextlib.suppress(Misfit):
                    return self._collation.slice(
                        collate(copy.deepcopy(batch)), cut.size, cut.own)
        return super()._load(batch, cut, collate)

    def _has_own_padding(self) -> bool:
        return bool(self._collation and self._collation.only_pads
                    and not self._padding_matters)

    def _load_otherwise(self) -> bool:
        had_own, self._padding_matters = self._has_own_padding(), True
        return had_own

    def share(self, rows: Any) -> Any:
        return super().share(rows) if torch.is_grad_enabled() else rows

    def note_batch_norm(self) -> None:
        option = _process.get_batch_norm()
        if option == "local" or option == "auto" and finding.is_for_ddp():
            self.caveat = ("but this leaves out batch normalization, which in "
                           "a run sees only a worker's share")
        elif finding.is_for_ddp():
            self.caveat = ("but BatchNorm over all ranks gives another model "
                           "than torchrun")
        else:
            self.caveat = ("BatchNorm was held still, and a run gives it the "
                           "whole mini-batch or says why not")

    def _before_forward(self, module: Module, inputs: Any) -> None:
        if torch.is_grad_enabled() and not self._is_in_pass:
            self.step()
            self.note_forward()

    def _backward(self, own: Any, tensors: Any, *args: Any,
                  **options: Any) -> None:
        if self._is_in_pass:
            own(tensors, *args, **options)
            return
        self._start = self._start or [x.detach().to("cpu", copy=True)
                                      for x in self._tensors.trained]
        for x in self._tensors.trained:
            x.grad = None
        self._means.settle(*self.describe_pass())
        self._is_in_pass = True
        factor = self._conditions.factor
        try:
            own(multiply(as_list(tensors), factor), *args, **options)
        finally:
            self._is_in_pass = False
        gradient = {self._tensors.name(x): project(x.grad) / factor
                    for x in self._tensors.trained if x.grad is not None}
        if gradient:
            self.note_pass(gradient, self._conditions.precision)


def join(model: Any, opt: Any, loader: Any, reduction: str,
         is_trainer: bool = False) -> Any:
    pytorch.check()
    optimizers = list(map(accelerate.unwrap, as_list(opt)))
    given, loader = loader, accelerate.unwrap(loader)
    tensors = Tensors(model, optimizers)
    _loader.describe(loader)  # refuses what a run refuses
    if (_process.get_mini_batches() == "whole"
            and accelerate.accumulates(given)):
        finding.conclude(finding.WHOLE)
    trials = TorchTrials(tensors, reduction, loader is not None, is_trainer)
    _process.enter(trials)
    for optimizer in optimizers:
        pytorch.stop_steps(optimizer)
    accelerate.adapt(trials, as_list(opt), given)
    fabric.adapt(trials)
    collectives.watch_calls(trials.note_gather)
    pytorch.stop_statistics(trials.note_batch_norm)
    wrap_function("torch.save", lambda *args, **options: None)
    if loader is None:
        return None
    return accelerate.wrap_like(
        given, substitute(loader, lambda caller: trials.iterate(loader)))
