# SPDX-License-Identifier: Apache-2.0
"""Counts the steps of the script's own optimizers, and checks that each is
made on gradients that were all-reduced."""
from __future__ import annotations

from typing import Any, Callable

import torch
from torch import Tensor
from torch.optim import LBFGS, Optimizer

from ..._group.group import Group
from ..._group.passes import Passes
from ..._patch import accelerate, fabric, names, pytorch
from ..._state.torch.replica import Replica
from ..._state.torch.table import list_parameters
from ..._state.torch.tensors import Tensors
from ..steps import Steps
from .gradients import Gradients
from .updates import Updates

_WINDOW_ADVICE = ("step after the loop over a window has come to its end, and "
                  "not inside it")


class Optimizers:
    def __init__(self, group: Group, passes: Passes, steps: Steps,
                 replica: Replica, tensors: Tensors,
                 gradients: Gradients, abstain: Callable[[], None],
                 explain_pass: Callable[[], str | None]) -> None:
        self._group, self._passes, self._steps = group, passes, steps
        self._replica, self._tensors = replica, tensors
        self._gradients = gradients
        self._abstain, self._explain_pass = abstain, explain_pass
        self._edits_gradients = self._has_abstained_late = False
        self._n_steps = 0  # also those of a worker that is not live

    def watch(self, take: Callable[[Optimizer], None],
              begin_step: Callable[[Optimizer], None]) -> None:
        """`take` gets each optimizer before any wrapper here."""
        self._take, self._begin_step = take, begin_step
        for index, opt in enumerate(self._replica.optimizers):
            self._watch_steps(opt, index)
        pytorch.wrap_scaled_steps(self._step_scaled)
        if self._replica.optimizers:
            pytorch.watch_new_optimizers(self._adopt)
            pytorch.watch_clipping(self._abstain_if_due)
            accelerate.watch_clipping(self._abstain_if_due)
            accelerate.add_skipped_steps(self._replica.scalers.has_left_out)

    def _abstain_if_due(self) -> None:
        """The script is about to use the gradient, and has made no pass. What
        it has put into `grad` by itself is left to `_check`."""
        if self._steps.lacks_pass() and (
                self._passes.made
                or not any(map(_list_stepped, self._replica.optimizers))):
            self._abstain()

    def _complete_gradients(self) -> None:
        """A worker that gets the gradients only now has missed whatever the
        script does with them before its step."""
        gradients = self._gradients
        self._edits_gradients |= gradients.were_edited()
        n_reduced = gradients.n_reduced
        self._abstain_if_due()
        self._has_abstained_late |= gradients.n_reduced > n_reduced
        if self._edits_gradients and self._has_abstained_late:
            self._group.differ(
                "a worker without a backward pass has missed the script's "
                "changes to the gradients", "if it has no loss, call "
                "`torch.zeros((), requires_grad=True).backward()`")

    def _adopt(self, opt: Optimizer) -> None:
        """Joins an optimizer of the model that the script creates later."""
        if self._tensors.adopt(opt):
            with names.for_training():
                self._watch_steps(opt, self._replica.adopt(opt))

    def _watch_steps(self, opt: Optimizer, index: int) -> None:
        seen = 0  # all-reduces at the last step
        scalers = self._replica.scalers

        def before_update() -> None:
            self._begin_step(opt)
            self._complete_gradients()
            scalers.begin_step(opt)

        def after_step() -> None:
            nonlocal seen
            scalers.end_step()
            n_reduced = self._gradients.n_reduced
            if self._steps.are_reduced and not self._passes.current.is_split:
                self._check(opt, has_reduced=seen != n_reduced)
            seen = n_reduced
            self._count_step(opt, index)

        self._take(opt)
        if not pytorch.is_of_pytorch(opt):  # those draw no random numbers
            # This wrapper is the inner one, so no state is saved within it.
            updates = Updates(self._group, self._steps, self._replica, index)
            pytorch.enclose_updates(opt, updates.begin, updates.pause,
                                    updates.end)
        pytorch.watch_steps(
            opt, before_update, after_step,
            self._agree_on_loss if isinstance(opt, LBFGS) else None)

    def _count_step(self, opt: Optimizer, index: int) -> None:
        if self._replica.optimizers[index] is not opt:
            self._group.warn(
                "an optimizer steps after the script has created another for "
                "its parameters, so new workers and checkpoints lack its "
                "state: create both before ebsp.join, and pass a list")
        self._n_steps += 1
        self._steps.count_step(index)

    def _step_scaled(self, optimizer: Any, step: Callable[[], Any]) -> Any:
        """A step that a gradient scaler leaves out counts all the same, so
        that the workers stay together: a fused optimizer is called for it, so
        is that of a worker without a scaler, and between two means the others
        may have had no overflow."""
        replica, before = self._replica, self._n_steps
        loss = step()
        opt = fabric.unwrap_optimizer(optimizer)
        if opt in replica.optimizers and before == self._n_steps:
            self._begin_step(opt)
            self._steps.count_step(replica.optimizers.index(opt))
        return loss

    def _agree_on_loss(self, closure: Callable[[], Any]) -> Callable[[], Any]:
        """L-BFGS decides by the loss how often it calls the closure. In local
        steps each worker decides for itself, by the loss of its gradient."""
        def agreed() -> Any:
            loss = closure()
            loss = float(loss.detach() if hasattr(loss, "detach") else loss)
            cut = self._passes.current.cut
            weight = (float(self._group.leads) if self._passes.current.is_split
                      else cut.fraction if cut else 1.0)
            if self._steps.are_local:
                is_part = self._steps.is_sum and weight
                return torch.tensor(loss / weight if is_part else loss)
            found = self._group.gather("the loss of L-BFGS",
                                       [weight, loss]).values()
            if self._steps.is_sum:
                return torch.tensor(sum(x for w, x in found if w))
            total = sum(w for w, _ in found)  # 0 if the lead is lost
            return torch.tensor(sum(w * x for w, x in found if w) / total
                                if total else loss)

        return agreed

    def _check(self, opt: Optimizer, has_reduced: bool) -> None:
        unreduced = self._gradients.find_unreduced()
        if not unreduced and has_reduced:
            return
        if not unreduced and not self._has_new_batch():
            return  # a second step on the same gradients
        for tensor in _list_stepped(opt):
            if tensor in unreduced:
                self._fail(tensor, _WINDOW_ADVICE if self._passes.is_in_window
                           else "make the last backward pass before a step "
                           "outside of ebsp.no_sync()")
            if not unreduced and self._group.size > 1:
                self._fail(tensor, self._explain_pass()
                           or "only backward() all-reduces gradients, and "
                           "torch.autograd.grad does not")

    def _has_new_batch(self) -> bool:
        return (self._passes.ahead.count_due() > 0
                or self._gradients.n_reduced == 0)

    def _fail(self, tensor: Tensor, advice: str) -> None:
        self._group.fail(f'a step of "{self._tensors.name(tensor)}" on a '
                         f"gradient that was not all-reduced: {advice}")


def _list_stepped(opt: Optimizer) -> list[Tensor]:
    return [tensor for tensor in list_parameters(opt)
            if tensor.grad is not None
            and (tensor.grad.is_sparse or tensor.grad.any())]
