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
from torch import Tensor
from torch.optim import Optimizer

from .. import _abi, _nested
from .._digest import digest
from .._patch.pytorch import cut, measure_all
from .._state.torch.replica import Replica
from .._sync.group import Group
from .._sync.torch.table import fingerprint, list_parameters
from .losses import Finding, Loss, compare

OWN_COUNTS = ("if it counts tokens or losses, loop over `ebsp.windows(loader, "
              "N)` and add them up with `ebsp.sum`")

_FIRST_STEPS = 8
_ROUNDING = 1e-4
_PIECE = 1 << 18  # numbers that are added up at a time
_MARGIN = 4  # times the error of a norm


def _measure_gap(a: float, b: float) -> float:
    gap = abs(a - b) / (max(abs(a), abs(b)) or 1)
    return gap if math.isfinite(gap) else 0.0


def _find_rounding(tensors: list[Any]) -> float:
    return max([_ROUNDING, *(torch.finfo(x.dtype).eps for x in tensors)])


def _measure_gradients(gradients: list[Tensor]) -> tuple[float, float]:
    """Returns the sum of their magnitudes, and how much of it may be rounding.

    In many releases of PyTorch the norm of a large tensor on the processor can
    be off by a tenth. So this adds up pieces there. The script may have
    clipped by such a norm, whose error therefore counts as rounding."""
    on_cpu = [x.detach() for x in gradients if x.device.type == "cpu"]
    on_gpus = [x for x in gradients if x.device.type != "cpu"]
    size = float(measure_all(on_gpus).sum()) if on_gpus else 0.0
    squares = 0.0
    for piece in (y.abs().float() for x in on_cpu for y in cut(x, _PIECE)):
        size += float(piece.sum())
        squares += float(piece.square_().sum())
    norm = math.hypot(*(float(torch.linalg.vector_norm(x)) for x in on_cpu))
    error = _MARGIN * _measure_gap(norm, math.sqrt(squares))
    return size if gradients else math.nan, _find_rounding(gradients) + error


class Agreement:
    def __init__(self, group: Group, replica: Replica) -> None:
        self._group, self._replica = group, replica
        self._is_shared = False  # the lead has left samples to another worker
        self._losses: dict[int, Loss] = {}  # the first ones, by mini-batch
        self._noise = 0  # of the calls since the last of these
        self.has_compared_losses = self._has_other_losses = False
        self._has_other_order = False
        group.digests.call_on_comparing(self._note_order)

    def note_sharing(self) -> None:
        self._is_shared = True

    def note_skipping(self) -> None:
        """A pass that counts may now follow a skipped one."""
        if self._has_other_losses:
            self._group.judge(_abi.REPORT_UNCHECKED, "the workers' first "
                              "losses could not be compared", can_check=False)
        elif not self.has_compared_losses:
            self._group.judge(_abi.REPORT_SAME, "any effect of skipped passes "
                              "on later losses (none were compared)")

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
                       "split")

    # ---- losses ----

    def note_draws(self) -> None:
        """A call has drawn from a seed that all workers share. Unlike cards
        get other numbers from it."""
        self._noise = digest([self._noise, self._replica.machine,
                              self._describe_generators()])

    def note_augmented(self, batch: Any) -> None:
        """The data set has drawn random numbers for this mini-batch. They may
        choose among the samples that it has loaded before, as for a mosaic,
        and those differ in a worker that has skipped some."""
        self._noise = digest([self._noise, *map(
            fingerprint, _nested.find(batch, torch.is_tensor))])

    def _describe_generators(self) -> int:
        return sum(fingerprint(x.get_state())
                   for x in self._replica.generators.objects)

    def note_loss(self, batch: int, loss: Tensor, types: set[Any]) -> None:
        """`types` are those of the outputs of the pass."""
        self._losses[batch] = Loss(
            float(loss.sum()), _find_rounding([loss]),
            digest([self._noise, self._describe_generators()]),
            " ".join([self._replica.machine, *sorted(map(str, types))]))
        self._noise = 0

    def compare_losses(self, last: int) -> None:
        group = self._group
        told = {rank: {batch: Loss(*x) for batch, x in losses.items()}
                for rank, losses
                in group.try_gather("the first losses", self._losses).items()}
        of_lead = told.pop(group.lead, {})
        found = {rank: compare(losses, of_lead, last)
                 for rank, losses in told.items()
                 if last in losses and last in of_lead}
        self._has_other_losses = Finding.IS_UNKNOWN in found.values()
        self.has_compared_losses = bool(found) and not self._has_other_losses
        if found.get(group.rank) is Finding.IS_MISLED:
            self.leave("the script's loss depends on earlier mini-batches",
                       OWN_COUNTS)

    # ---- gradients ----

    def compare_gradients(self, opt: Optimizer, step: int) -> None:
        """Comes before an update. The script may have divided the gradients by
        a count, which an optimizer such as Adam would hide in the weights. A
        fused one gets them with the scale of its worker."""
        group = self._group
        if group.size < 2 or step > _FIRST_STEPS and step & (step - 1):
            return
        dense = [x.grad for x in list_parameters(opt)
                 if x.grad is not None and not x.grad.is_sparse]
        size, rounding = _measure_gradients(dense)
        size /= float(getattr(opt, "grad_scale", None) or 1)
        of_lead = group.gather("a step of the optimizer", [size, rounding]
                               ).get(group.lead, (size, 0))
        if _measure_gap(size, of_lead[0]) > max(rounding, of_lead[1]):
            self.leave("the script changes its gradients by a number of its "
                       "own", OWN_COUNTS)
