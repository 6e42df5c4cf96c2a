# SPDX-License-Identifier: Apache-2.0
"""Notices a script that is misled by what stands in for a mini-batch.

The lead computes the first mini-batches itself, so it is right whatever the
script does. A worker that disagrees with it there leaves the run, and has done
no harm.
"""
from __future__ import annotations

import math
from typing import Any, NoReturn

import torch
from torch.optim import Optimizer

from .. import _abi
from .._patch.pytorch import measure_all
from .._sync.group import Group
from .._sync.torch.table import fingerprint, list_parameters

ACCUMULATE = "let the program accumulate gradients"
OWN_COUNTS = ("if it counts tokens or losses, loop over `ebsp.windows(loader, "
              "N)` and add them up with `ebsp.sum`")

_FIRST_STEPS = 8
_ROUNDING = 1e-4
_OTHER_DATA = 0.05
_MARGIN = 30  # times the difference between two workers that skip nothing


def _measure_gap(a: float, b: float) -> float:
    gap = abs(a - b) / (max(abs(a), abs(b)) or 1)
    return gap if math.isfinite(gap) else 0.0


def _find_rounding(tensors: list[Any]) -> float:
    return max([_ROUNDING, *(torch.finfo(x.dtype).eps for x in tensors)])


class Agreement:
    def __init__(self, group: Group) -> None:
        self._group = group
        self._is_shared = False  # the lead has left samples to another worker
        # The first losses, each with its rounding and the state of the noise.
        self._losses: dict[int, tuple[float, float, int]] = {}
        self._has_other_order = False
        group.digests.call_on_comparing(self._note_order)

    def note_sharing(self) -> None:
        self._is_shared = True

    def leave(self, cause: str, advice: str) -> NoReturn:
        if self._is_shared:
            self._group.judge(_abi.REPORT_DIFFERENT, "a worker has taken "
                              "other steps than the lead worker")
        self._group.warn(f"it cannot share the work, because {cause}: "
                         f"{advice}")
        self._group.withdraw(cause, _abi.CHOICE_FORCED)

    def _note_order(self, is_same: bool) -> None:
        self._has_other_order |= not is_same

    def check_order(self) -> None:
        """Comes outside of any call."""
        if self._has_other_order and not self._group.leads:
            self.leave("its loader draws other samples than the lead worker's",
                       "give the sampler a seed, or run with --mini-batches "
                       "cut")

    def note_loss(self, batch: int, loss: Any, generators: Any) -> None:
        noise = sum(fingerprint(x.get_state()) for x in generators.objects)
        self._losses[batch] = float(loss.sum()), _find_rounding([loss]), noise

    def compare_losses(self, last: int, accumulates: bool) -> None:
        """Only the last mini-batch has come after a skipped one. The others
        show how much the devices differ anyway. A stand-in of another shape
        changes the noise that the script draws, which does no harm."""
        group, own = self._group, self._losses
        of_lead = group.try_gather("the first losses", own).get(group.lead, {})
        gaps = {batch: _measure_gap(own[batch][0], x[0])
                for batch, x in of_lead.items()
                if batch in own and own[batch][2] == x[2]}
        if any(x > _OTHER_DATA for batch, x in gaps.items() if batch < last):
            group.judge(_abi.REPORT_UNCHECKED, "the workers get other losses "
                        "from the first mini-batches", can_check=False)
        elif last in gaps and gaps.pop(last) > max(
                [own[last][1], *(_MARGIN * x for x in gaps.values())]):
            self.leave("the script's loss depends on earlier mini-batches",
                       OWN_COUNTS if accumulates else "reset its hidden state "
                       "for each one, and accumulate gradients")

    def compare_gradients(self, opt: Optimizer, step: int) -> None:
        """Comes before an update. The script may have divided the gradients by
        a count, which an optimizer such as Adam would hide in the weights. A
        fused one gets them with the scale of its worker."""
        group = self._group
        if group.size < 2 or step > _FIRST_STEPS and step & (step - 1):
            return
        dense = [x.grad for x in list_parameters(opt)
                 if x.grad is not None and not x.grad.is_sparse]
        is_known = dense and getattr(opt, "grad_scale", None) is None
        own = float(measure_all(dense).sum()) if is_known else math.nan
        of_lead, rounding = group.gather("a step of the optimizer", [
            own, _find_rounding(dense)]).get(group.lead, (own, 0))
        if _measure_gap(own, of_lead) > max(rounding, _find_rounding(dense)):
            self.leave("the script changes its gradients by a number of its "
                       "own", OWN_COUNTS)
