# SPDX-License-Identifier: Apache-2.0
"""Makes `opt.step()` the exchange."""
from __future__ import annotations

from typing import Any, Callable, Iterable, NoReturn

import torch
from torch.optim import SGD, Adam, AdamW, Optimizer

from ... import _abi
from ..._error import Error, warn
from ..._patch import names, pytorch
from ..worker import Worker
from .rates import Rates
from .replica import Replica
from .watch import ParameterWatch

_KINDS: dict[type, int] = {SGD: _abi.OPTIMIZER_SGD, Adam: _abi.OPTIMIZER_ADAM,
                           AdamW: _abi.OPTIMIZER_ADAMW}
_LACKING = ("amsgrad", "dampening", "differentiable", "maximize")


def describe(opt: Optimizer) -> dict[str, int]:
    """The fields of struct ebsp_start that are about the optimizer."""
    name = type(opt).__name__
    if type(opt) not in _KINDS:
        _refuse(name)
    for option in _LACKING:
        if any(group.get(option) for group in opt.param_groups):
            _refuse(f"{name} with {option}")
    kinds = {_abi.OPTIMIZER_ADAMW if group.get("decoupled_weight_decay")
             else _KINDS[type(opt)] for group in opt.param_groups}
    if len(kinds) > 1:
        _refuse(f"{name} with two kinds of weight decay")
    if opt.state:
        warn("the run does not take over the optimizer's state; "
             "to go on with an earlier run, use ebsp run --resume")
    return {"optimizer": kinds.pop(), "n_groups": len(opt.param_groups)}


def _refuse(what: str) -> NoReturn:
    raise Error(f"the coordinator has torch's SGD, Adam and AdamW, not {what}:"
                " use ebsp.join(model, None, ...) and call ebsp.step() after "
                "opt.step(), which averages movements instead of gradients; "
                "or use ebsp run -p balance, which takes any optimizer")


def take_over(opt: Any, worker: Worker, replica: Replica, rates: Rates,
              watch: ParameterWatch) -> None:
    stepper = _Stepper(opt, worker, replica, rates, watch)
    rates.optimizers.append(opt)

    def step(_: Optimizer, closure: Callable[[], Any] | None = None) -> Any:
        loss = None
        if closure:
            with torch.set_grad_enabled(True):
                loss = closure()
        stepper.step()
        return loss

    pytorch.replace_step(opt, step)
    pytorch.ask_for_unscaled_gradients(opt)


def share_rates(found: Iterable[Optimizer], trained: list[torch.Tensor],
                rates: Rates) -> None:
    """For a script that has joined without its optimizers: those that train
    the model step with the rates of the run."""
    numbers = {tensor: i for i, tensor in enumerate(trained)}

    def find_numbers(opt: Optimizer) -> list[int]:
        return [numbers[tensor] for group in getattr(opt, "param_groups", ())
                for tensor in group["params"] if tensor in numbers]

    def wrap(opt: Optimizer) -> None:
        own_step = opt.step

        @names.wraps(own_step)
        def step(_: Optimizer, *args: Any, **kwargs: Any) -> Any:
            with rates.applied():
                return own_step(*args, **kwargs)

        pytorch.replace_step(opt, step)

    # All workers must have them in the same order.
    rates.optimizers = sorted(filter(find_numbers, found), key=find_numbers)
    for opt in rates.optimizers:
        wrap(opt)


class _Stepper:
    """Answers an order with gradients, or with steps of the optimizer."""

    def __init__(self, opt: Optimizer, worker: Worker, replica: Replica,
                 rates: Rates, watch: ParameterWatch) -> None:
        self._opt = opt
        self._own_step = opt.step
        self._worker = worker
        self._replica = replica
        self._rates = rates
        self._watch = watch
        array = (_abi.Setting * len(opt.param_groups))()
        worker.client.done.setting = array
        self._settings = array[:]

    def step(self) -> None:
        if self._worker.is_over:
            return
        if self._worker.is_local:
            self._write_settings()
            self._step_locally()
            self._worker.count_local_step()
        else:
            self._worker.begin_step()
            order = self._worker.client.order
            if not order.flags & _abi.ORDER_KEEP:
                self._watch.check_parameters(order.params)
            pytorch.call_pre_hooks(self._opt)
            self._write_settings()
            self._rates.tell()
            self._replica.write_gradients()
            self._worker.exchange()
            pytorch.call_post_hooks(self._opt)

    def _write_settings(self) -> None:
        for setting, group in zip(self._settings, self._opt.param_groups):
            setting.lr, setting.decay = group["lr"], group["weight_decay"]
            if "betas" in group:
                setting.beta1, setting.beta2 = group["betas"]
                setting.epsilon = group["eps"]
            else:
                setting.momentum = group["momentum"]
                setting.nesterov = group["nesterov"]

    def _step_locally(self) -> None:
        order = self._worker.client.order
        if order.flags & _abi.ORDER_FRESH and self._worker.local_steps == 0:
            self._opt.state.clear()
        with self._rates.applied(order.lr_factor):
            self._own_step()
