# SPDX-License-Identifier: Apache-2.0
"""Counts the steps of the script's own optimizers, and checks that each is
made on gradients that were exchanged."""
from __future__ import annotations

import functools
import gc
from types import MethodType
from typing import Any, Callable, Iterable, Sequence

import torch
from torch import Tensor
from torch.optim import LBFGS, Optimizer
from torch.utils.hooks import unserializable_hook

from ..._lockstep.local import LocalRun
from ..._lockstep.run import LockstepRun
from .accelerate import unwrap
from .gradients import Gradients, uncompiled


class _Watch:
    def __init__(self, opt: Optimizer, index: int, run: LocalRun,
                 gradients: Gradients, joined: Sequence[Optimizer]) -> None:
        self._opt, self._index, self._joined = opt, index, joined
        self._run, self._gradients = run, gradients
        self._seen = 0  # exchanges at the last step

    def after_step(self) -> None:
        if self._run.is_live or (self._run.group.is_active
                                 and not self._run.state):
            self._check()
        if self._joined[self._index] is not self._opt:
            self._run.group.warn(
                "an optimizer steps after the script has created another for "
                "its parameters, so newcomers and checkpoints lack its state: "
                "create both before ebsp.join, and pass a list")
        self._seen = self._gradients.n_exchanges
        self._run.count_step(self._index)

    def agree_on_loss(self, closure: Callable[[], Any]) -> Callable[[], Any]:
        """L-BFGS decides by the loss how often it calls the closure. In local
        steps each worker decides for itself, by the loss of its gradient."""
        def agreed() -> Any:
            loss = float(closure())
            cut = self._run.passes.current
            weight = cut.fraction if cut else 1.0
            if self._run.is_local:
                is_part = self._run.is_sum and weight
                return torch.tensor(loss / weight if is_part else loss)
            found = self._run.group.gather("the loss of L-BFGS",
                                           [weight, loss]).values()
            if self._run.is_sum:
                return torch.tensor(sum(x for w, x in found if w))
            return torch.tensor(sum(w * x for w, x in found if w)
                                / sum(w for w, _ in found))

        return agreed

    def _check(self) -> None:
        unexchanged = self._gradients.find_unexchanged()
        if not unexchanged and self._seen != self._gradients.n_exchanges:
            return
        if not unexchanged and not self._has_new_batch():
            return  # a second step on the same gradients
        for tensor in self._list_stepped():
            if tensor in unexchanged:
                self._fail(tensor, "make the last backward pass before a step "
                           "outside of ebsp.no_sync()")
            if not unexchanged and self._run.group.size > 1:
                self._fail(tensor, "only backward() exchanges gradients, and "
                           "torch.autograd.grad does not")

    def _has_new_batch(self) -> bool:
        passes = self._run.passes
        return (len(passes.pending) > (passes.lag or 0)
                or self._gradients.n_exchanges == 0)

    def _list_stepped(self) -> list[Tensor]:
        return [tensor for group in self._opt.param_groups
                for tensor in group["params"] if tensor.grad is not None
                and (tensor.grad.is_sparse or tensor.grad.any())]

    def _fail(self, tensor: Tensor, advice: str) -> None:
        name = self._gradients.tensors.name(tensor)
        self._run.group.fail(f'a step of "{name}" on a gradient that was not '
                             f"exchanged: {advice}")


def watch(opt: Any, index: int, run: LocalRun, gradients: Gradients,
          joined: Sequence[Optimizer]) -> None:
    watcher = _Watch(opt, index, run, gradients, joined)
    after_step, own_step = uncompiled(watcher.after_step), opt.step

    # GradScaler reads the signature, and schedulers look for their marks.
    @functools.wraps(getattr(own_step, "__func__", own_step))
    def step(_: Optimizer, *args: Any, **options: Any) -> Any:
        if isinstance(opt, LBFGS):
            closure = args[0] if args else options.pop("closure")
            args = (watcher.agree_on_loss(closure),)
        loss = own_step(*args, **options)
        after_step()
        return loss

    opt.step = MethodType(step, opt)


def watch_scalers(optimizers: Sequence[Optimizer], run: LocalRun) -> None:
    """Between two means a gradient scaler may leave out a step in one worker
    and not in the others. It counts all the same, so that they stay together.
    """
    scaler: Any = vars(torch.amp).get("GradScaler", torch.cuda.amp.GradScaler)
    own_step = scaler.step

    @functools.wraps(own_step)
    def step(self: Any, optimizer: Any, *args: Any, **options: Any) -> Any:
        before = list(run.replica.steps)
        loss = own_step(self, optimizer, *args, **options)
        opt = unwrap(optimizer)
        if run.is_local and opt in optimizers and before == run.replica.steps:
            run.count_step(optimizers.index(opt))
        return loss

    scaler.step = step


def watch_new(on_new: Callable[[Optimizer], None]) -> None:
    """Reports each optimizer that is created from now on."""
    own_init = Optimizer.__init__

    @functools.wraps(own_init)
    def init(opt: Optimizer, *args: Any, **options: Any) -> None:
        own_init(opt, *args, **options)
        on_new(opt)

    setattr(Optimizer, "__init__", init)


def watch_others(run: LockstepRun, joined: Iterable[Tensor]) -> None:
    """Warns if a backward pass reaches a parameter that only an optimizer has
    which was not joined. Each worker would train it on its own shares."""
    def warn(gradient: Tensor) -> None:
        run.group.warn(
            f"a parameter of the shape {list(gradient.shape)} is trained by "
            "an optimizer that ebsp.join was not given, so it differs from "
            "worker to worker: pass a list of all optimizers")

    known = set(joined)
    for x in gc.get_objects():
        if issubclass(type(x), Optimizer):
            for group in vars(x).get("param_groups", ()):
                for tensor in group["params"]:
                    if tensor.requires_grad and tensor not in known:
                        tensor.register_hook(unserializable_hook(warn))
