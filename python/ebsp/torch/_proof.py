# SPDX-License-Identifier: Apache-2.0
"""The proof for a PyTorch script; see ebsp._proof. The process ends with the
proof, so nothing that is replaced here is put back."""
from __future__ import annotations

import functools
from types import MethodType
from typing import Any, Iterator

import torch
import torch.nn.functional as functional
from torch import Tensor
from torch.nn import Module, ModuleList
from torch.utils.data import DataLoader

from .. import _process
from .._lockstep.feeds import Samples
from .._proof.trials import Trials
from ._loaders import clone
from ._lockstep import _as_list
from ._lockstep import accelerate as _accelerate
from ._lockstep import loader as _loader
from ._lockstep.gradients import uncompiled
from ._lockstep.replica import TorchGenerators
from ._lockstep.tensors import Tensors, as_real

# Of the relative difference. GPUs may multiply with ten bits (TF32).
_TOLERANCE, _GPU_TOLERANCE, _HALF_TOLERANCE = 1e-3, 5e-3, 3e-2
_HALVES = torch.float16, torch.bfloat16
_DRAWS = {torch: ("rand", "randn", "randint", "rand_like", "randn_like",
                  "randint_like", "normal"),
          Tensor: ("normal_", "uniform_")}


class TorchTrials(Trials):
    def __init__(self, tensors: Tensors, reduction: str,
                 has_loader: bool) -> None:
        super().__init__(TorchGenerators([], tensors.device), reduction,
                         has_loader)
        self._tensors = tensors
        self._start: list[Tensor] = []  # parameters at the first pass
        self._tolerance = (_TOLERANCE if tensors.device.type == "cpu"
                           else _GPU_TOLERANCE)
        self._is_in_pass = False
        self._own_backward = torch.autograd.backward
        torch.autograd.backward = uncompiled(self._backward)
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

    def _before_forward(self, module: Module, inputs: Any) -> None:
        if torch.is_grad_enabled() and not self._is_in_pass:
            self.step()
            self.note_forward()

    def _after_layer(self, module: Module, inputs: Any, output: Any) -> None:
        if getattr(output, "dtype", None) in _HALVES:
            self._tolerance = _HALF_TOLERANCE

    def _backward(self, *args: Any, **options: Any) -> None:
        if self._is_in_pass:
            self._own_backward(*args, **options)
            return
        self._start = self._start or [x.detach().to("cpu", copy=True)
                                      for x in self._tensors.trained]
        for x in self._tensors.trained:
            x.grad = None
        self._is_in_pass = True
        try:
            self._own_backward(*args, **options)
        finally:
            self._is_in_pass = False
        gradient = {self._tensors.name(x): _copy(x.grad)
                    for x in self._tensors.trained if x.grad is not None}
        if gradient:
            self.note_pass(gradient, self._tolerance)


def _copy(gradient: Tensor) -> Tensor:
    dense = gradient.to_dense() if gradient.is_sparse else gradient
    return as_real(dense).to("cpu", torch.float32, copy=True)


def _stop_steps(opt: Any) -> None:
    # GradScaler reads the signature, and schedulers look for their marks.
    @functools.wraps(getattr(opt.step, "__func__", opt.step))
    def step(_: object, closure: Any = None, **options: Any) -> Any:
        return closure() if closure else None

    opt.step = MethodType(step, opt)


def _stop_dropout(whole: Module) -> None:
    """Attention and stochastic depth have rates of their own."""
    for name in dir(functional):
        if "dropout" in name:
            setattr(functional, name, lambda input, *args, **options: input)
    for module in whole.modules():
        kind = type(module).__name__
        drops = "Drop" in kind or "Stochastic" in kind
        for name, value in vars(module).items():
            is_rate = "drop" in name or drops and name == "p"
            if is_rate and type(value) is float:
                setattr(module, name, 0.0)


def _hold_noise(trials: Trials) -> None:
    """A sample gets the same noise in a share as in the whole mini-batch."""
    def hold(draw: Any) -> Any:
        def held(*args: Any, **options: Any) -> Tensor:
            noise: Tensor = draw(*args, **options)
            if (rows := trials.recall_noise(noise)) is not None:
                noise.data.copy_(rows)
            return noise

        return uncompiled(held)

    for owner, names in _DRAWS.items():
        for name in names:
            setattr(owner, name, hold(getattr(owner, name)))


def _stop_statistics(whole: Module, trials: Trials) -> None:
    """Batch normalization takes its running statistics, and spectral
    normalization keeps its vectors."""
    own = functional.batch_norm

    def batch_norm(input: Tensor, running_mean: Any, running_var: Any,
                   weight: Any = None, bias: Any = None,
                   training: bool = False, momentum: float = 0.1,
                   eps: float = 1e-5) -> Any:
        if training:
            trials.caveat = ("but this leaves out batch normalization, which "
                             "in a run sees only a worker's share")
        if running_mean is None:
            running_mean = torch.zeros(input.shape[1], device=input.device)
            running_var = running_mean + 1
        return own(input, running_mean, running_var, weight, bias, eps=eps)

    functional.batch_norm = batch_norm
    for module in whole.modules():
        for x in module, *module._forward_pre_hooks.values():
            if hasattr(x, "n_power_iterations"):
                setattr(x, "n_power_iterations", 0)


def join(model: Any, opt: Any, loader: Any, reduction: str) -> Any:
    whole = model if isinstance(model, Module) else ModuleList(model)
    optimizers = list(map(_accelerate.unwrap, _as_list(opt)))
    given, loader = loader, _accelerate.unwrap(loader)
    tensors = Tensors(whole, _as_list(model), optimizers)
    _loader.describe(loader)  # refuses what a run refuses
    trials: Any = TorchTrials(tensors, reduction, loader is not None)
    _process.enter(trials)
    for optimizer in optimizers:
        _stop_steps(optimizer)
    _accelerate.adapt(trials, _as_list(opt), given)
    _stop_dropout(whole)
    _hold_noise(trials)
    _stop_statistics(whole, trials)
    setattr(torch, "save", lambda *args, **options: None)
    if loader is None:
        return None
    return _accelerate.wrap_like(given, _loader.stand_in(loader, trials))
