# SPDX-License-Identifier: Apache-2.0
"""The proof for a PyTorch script; see ebsp._proof. The process ends with the
proof, so nothing that is replaced here is put back."""
from __future__ import annotations

from typing import Any, Iterator

import torch
from torch import Tensor
from torch.nn import Module
from torch.utils.data import DataLoader

from .. import _process
from .._libraries import accelerate, collectives, fabric, losses, pytorch
from .._libraries.pytorch import uncompiled
from .._lockstep.feeds import Samples
from .._proof import finding
from .._proof.trials import Trials
from ._generators import TorchGenerators
from ._loaders import clone, stand_in
from ._lockstep import loader as _loader
from ._lockstep.divisors import Rehearsal
from ._lockstep.tensors import Tensors, as_list
from ._table import as_real

# Of the relative difference. GPUs may multiply with ten bits (TF32).
_TOLERANCE, _GPU_TOLERANCE, _HALF_TOLERANCE = 1e-3, 5e-3, 3e-2
_HALVES = torch.float16, torch.bfloat16


class TorchTrials(Trials):
    def __init__(self, tensors: Tensors, reduction: str, has_loader: bool,
                 is_trainer: bool) -> None:
        super().__init__(TorchGenerators([], tensors.device), reduction,
                         has_loader, is_trainer)
        self._tensors = tensors
        self._start: list[Tensor] = []  # parameters at the first pass
        self._tolerance = (_TOLERANCE if tensors.device.type == "cpu"
                           else _GPU_TOLERANCE)
        self._is_in_pass = False
        self._means = Rehearsal(lambda: reduction == "mean"
                                and self._weight is None)
        losses.watch_means(self._means.observe, self._means.follow)
        pytorch.wrap_backward(self._backward)
        for module in tensors.whole.modules():
            if not next(module.children(), None):
                module.register_forward_hook(uncompiled(self._after_layer))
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
        """A share is collated by itself, as in a run."""
        if (type(loader).__iter__ is DataLoader.__iter__
                and loader.batch_sampler is not None):
            return self.repeat(
                clone(loader, collate_fn=Samples, pin_memory=False),
                loader.collate_fn)
        return self.repeat(loader)

    def share(self, rows: Any) -> Any:
        return super().share(rows) if torch.is_grad_enabled() else rows

    def hold_noise(self, noise: Tensor) -> None:
        """A sample gets the same noise in a share as in the whole mini-batch.
        """
        if (rows := self.recall_noise(noise)) is not None:
            noise.data.copy_(rows)

    def note_batch_norm(self) -> None:
        self.caveat = ("but this leaves out batch normalization, which in a "
                       "run sees only a worker's share")

    def _before_forward(self, module: Module, inputs: Any) -> None:
        if torch.is_grad_enabled() and not self._is_in_pass:
            self.step()
            self.note_forward()

    def _after_layer(self, module: Module, inputs: Any, output: Any) -> None:
        if getattr(output, "dtype", None) in _HALVES:
            self._tolerance = _HALF_TOLERANCE

    def _backward(self, own: Any, *args: Any, **options: Any) -> None:
        if self._is_in_pass:
            own(*args, **options)
            return
        self._start = self._start or [x.detach().to("cpu", copy=True)
                                      for x in self._tensors.trained]
        for x in self._tensors.trained:
            x.grad = None
        self._means.settle(*self.describe_pass())
        self._is_in_pass = True
        try:
            own(*args, **options)
        finally:
            self._is_in_pass = False
        gradient = {self._tensors.name(x): _copy(x.grad)
                    for x in self._tensors.trained if x.grad is not None}
        if gradient:
            self.note_pass(gradient, self._tolerance)


def _copy(gradient: Tensor) -> Tensor:
    dense = gradient.to_dense() if gradient.is_sparse else gradient
    return as_real(dense).to("cpu", torch.float32, copy=True)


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
    pytorch.stop_dropout(tensors.whole)
    pytorch.watch_draws(trials.hold_noise)
    pytorch.stop_statistics(tensors.whole, trials.note_batch_norm)
    pytorch.wrap_save(lambda *args, **options: None)
    if loader is None:
        return None
    return accelerate.wrap_like(
        given, stand_in(loader, lambda caller: trials.iterate(loader)))
