# SPDX-License-Identifier: Apache-2.0
"""Notices a script that is misled by a cached batch or output.

In a *trial* the lead computes all mini-batches itself, so it is right whatever
the script does. The others skip one, and compare the loss of the next. Later
the lead now and then repeats a forward pass of each other member. If they
differ, the members first cease to skip loads, and then cease to skip at all.
"""
from __future__ import annotations

import math
from typing import Any, Callable, NoReturn

import torch
from torch import Tensor
from torch.optim import Optimizer

from .. import _abi, _nested, _process
from .._digest import digest
from .._follow.loop import FIRST_SKIPPED
from .._group.group import Group
from .._patch.pytorch import cut, measure_all
from .._state.torch.replica import Replica
from .._state.torch.table import fingerprint, list_parameters
from .losses import Finding, Loss, compare

OWN_COUNTS = ("if it counts tokens or losses to decide when to step, run with "
              "`--mini-batches split`")
_STALE = "its loss depends on the steps that it has missed"

_FIRST_STEPS = 8
_TRIAL, _SHORT_TRIAL = FIRST_SKIPPED + 2, 2  # mini-batches
_FIRST_WAIT, _MOST_WAIT = 8, 256  # mini-batches between two comparisons
_ROUNDING, _GPU_ROUNDING = 1e-4, 5e-3
_PIECE = 1 << 18  # numbers that are added up at a time
_MARGIN = 4  # times the error of a norm


def _measure_gap(a: float, b: float) -> float:
    gap = abs(a - b) / (max(abs(a), abs(b)) or 1)
    return gap if math.isfinite(gap) else 0.0


def _find_rounding(types: list[Any]) -> float:
    return max([_ROUNDING, *(torch.finfo(x).eps for x in types
                             if x.is_floating_point)])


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
    rounding = _find_rounding([x.dtype for x in gradients])
    return size if gradients else math.nan, rounding + error


class Agreement:
    def __init__(self, group: Group, replica: Replica,
                 enter_again: Callable[[], object]) -> None:
        self._group, self._replica = group, replica
        self._enter_again = enter_again
        self._losses: dict[int, Loss] = {}  # by mini-batch
        self._noise = 0  # of the calls since the last of these
        self._is_proven = False  # this process has had a trial
        self._had_cached = False  # a cached batch, since the last gradients
        self._has_other_order = False
        group.digests.call_on_comparing(self._note_order)

        # All members have the same of these.
        self.trial = range(_TRIAL)  # its mini-batches
        self._checked: list[int] = []  # those that the lead repeats
        self._due, self._wait = 0, _FIRST_WAIT
        self._is_shared = False  # a step, since the last good comparison
        self._has_compared = self._has_other_losses = self._was_misled = False
        self.allows_cached = False  # another member has shown them harmless
        self.needs_samples = False  # nobody skips a load
        self.has_failed = False  # nobody skips anything

    def save(self) -> dict[str, Any]:
        return {"compared": self._has_compared, "agreement": [
            self.trial.start, self._due, self._wait, self._is_shared,
            self._has_other_losses, self._was_misled, self.allows_cached,
            self.needs_samples, self.has_failed]}

    def load(self, state: dict[str, Any]) -> None:
        """The state of an older release lacks some of these."""
        self._has_compared = state.get("compared", True)
        first = state.get("origin", 0)
        if "agreement" in state:
            (first, self._due, self._wait, self._is_shared,
             self._has_other_losses, self._was_misled, self.allows_cached,
             self.needs_samples, self.has_failed) = state["agreement"]
        if first != self.trial.start:
            self.begin_trial(first)
        self._checked = []

    # ---- which mini-batches are compared ----

    def begin_trial(self, batch: int, length: int = _TRIAL) -> None:
        self.trial = range(batch, batch + length)
        self._losses.clear()

    def admit(self, batch: int) -> None:
        """A worker that has replayed steps may have kept something of its old
        model, such as a teacher. So even one that has had a trial gets one."""
        told = self._group.gather("a trial for newcomers", self._is_proven)
        if len(told) > 1:
            self.begin_trial(batch,
                             _SHORT_TRIAL if all(told.values()) else _TRIAL)

    def is_compared(self, batch: int) -> bool:
        return batch == self.trial[-1] or batch in self._checked

    def needs_forward(self, batch: int) -> bool:
        """Whether this worker computes it even if another one has it."""
        if batch in self.trial:
            return batch != self.trial[-2]
        return batch in self._checked and self._group.leads

    def note_sharing(self, first: int, ranks: list[int]) -> None:
        """Other members have mini-batches of the window that begins. A pass
        that counts may now follow a skipped one."""
        group, self._is_shared = self._group, True
        if self._has_other_losses:
            group.judge(_abi.REPORT_UNCHECKED, "the workers' first losses "
                        "could not be compared", can_check=False)
        elif not self._has_compared:
            group.judge(_abi.REPORT_SAME, "any effect of skipped passes on "
                        "later losses (none were compared)")
        if self._has_compared and first >= self._due:
            self._checked = [first + ranks.index(x) for x in sorted(set(ranks))
                             if x != group.lead]
            self._wait = min(4 * self._wait, _MOST_WAIT)
            self._due = first + self._wait

    # ---- what follows a difference ----

    def leave(self, cause: str, advice: str) -> NoReturn:
        if self._is_shared:
            self._group.avoid("a worker has taken other steps than the lead "
                              "worker", kind=_abi.REPORT_DIFFERENT)
        self._group.warn(f"it cannot share the work, because {cause}: "
                         f"{advice}")
        self._group.withdraw(cause, _abi.CHOICE_FORCED)

    def _end_skipping(self, cause: str, is_own: bool) -> None:
        """Where calls are split, only the lead's script counts."""
        if _process.get_mini_batches() == "whole":
            if is_own:
                self.leave(cause, "run without --mini-batches whole")
            return
        self.has_failed = True
        if self._is_shared and cause == _STALE:  # which may not be the cause
            self._group.avoid("a worker that has caught up had other losses",
                              can_check=False)
        elif self._is_shared and self._group.leads:
            self._group.differ("skipped passes have misled the script",
                               f"{cause}; the run goes on with split calls; "
                               "start anew with --mini-batches split")

    def _note_order(self, is_same: bool) -> None:
        self._has_other_order |= not is_same

    def check_order(self) -> None:
        """Comes outside of any call."""
        if self._has_other_order and not self._group.leads:
            self.leave("its loader draws other samples than the lead worker's",
                       "give the sampler a seed, or run with --mini-batches "
                       "split")

    # ---- losses ----

    def note_cached(self) -> None:
        self._had_cached = True

    def note_draws(self) -> None:
        """A call has drawn from a seed that all workers share. Unlike cards
        get other numbers from it."""
        self._noise = digest([self._noise, self._replica.machine,
                              self._describe_generators()])

    def note_loaded(self, batch: Any, is_augmented: bool) -> None:
        """An augmentation may choose among the samples that were loaded
        before, as for a mosaic, and those differ in a worker that has skipped
        some. Other data count against a worker only until losses agree."""
        if is_augmented or self._has_compared:
            self._noise = digest([self._noise, *map(
                fingerprint, _nested.find(batch, torch.is_tensor))])

    def _describe_generators(self) -> int:
        return sum(fingerprint(x.get_state())
                   for x in self._replica.generators.objects)

    def note_pass(self, batch: int, loss: Tensor, types: set[Any]) -> None:
        """`types` are those of the outputs of the pass."""
        if not (batch in self.trial[1:] or batch in self._checked):
            return
        before = self._losses.get(batch)
        rounding = _find_rounding([loss.dtype])
        if self._has_compared:  # a trained model rounds more than a new one
            rounding = max(_find_rounding([loss.dtype, *types]),
                           _GPU_ROUNDING * (loss.device.type != "cpu"))
        self._losses[batch] = Loss(
            float(loss.abs().sum()) + (before.value if before else 0),
            rounding,
            digest([before and before.noise, self._noise,
                    self._describe_generators()]),
            " ".join([self._replica.machine, *sorted(map(str, types))]))
        self._noise = 0

    def end_window(self, batches: range) -> None:
        """Compares the losses of these mini-batches, if that is due."""
        compared = [x for x in batches if self.is_compared(x)]
        if compared:
            told = self._group.try_gather("the losses of a pass",
                                          [self._losses, self._had_cached])
            self._compare_losses(told, compared, batches.stop)
        for batch in self._checked:
            self._losses.pop(batch, None)
        self._checked = []

    def _compare_losses(self, told: dict[int, Any], compared: list[int],
                        coming: int) -> None:
        group = self._group
        losses = {rank: {batch: Loss(*x) for batch, x in own.items()}
                  for rank, (own, _) in told.items()}
        of_lead = losses.pop(group.lead, {})
        found = {rank: compare(own, of_lead, batch, self._has_compared)
                 for rank, own in losses.items() for batch in compared
                 if batch in own and batch in of_lead}
        if not found:
            return
        if self._was_misled and not self._has_compared:
            found = {rank: x if x is Finding.AGREES else Finding.IS_MISLED
                     for rank, x in found.items()}
        if Finding.IS_MISLED not in found.values():
            self._take_agreement(Finding.IS_UNKNOWN not in found.values(),
                                 coming)
        elif self._has_compared and self.trial[-1] in compared:
            self._end_skipping(_STALE,
                               found.get(group.rank) is Finding.IS_MISLED)
        elif self._is_shared or self.needs_samples or not any(
                told[rank][1] for rank in found):
            self._end_skipping(
                "its loss depends on earlier mini-batches",
                found.get(group.rank) is Finding.IS_MISLED)
        else:
            self.needs_samples = self._was_misled = True
            self.begin_trial(coming)

    def _take_agreement(self, is_sure: bool, coming: int) -> None:
        self._is_proven = True
        self._is_shared &= not is_sure
        if not self._has_compared:
            self._has_compared, self._has_other_losses = is_sure, not is_sure
            self._due = coming + self._wait

    # ---- gradients ----

    def compare_gradients(self, opt: Optimizer, step: int, first: int,
                          splits: bool) -> None:
        """Comes before the update of a step that has begun with the mini-batch
        `first`. The script may have divided the gradients by a count, which an
        optimizer such as Adam would hide in the weights. A fused one gets them
        with the scale of its worker."""
        group = self._group
        is_due = step <= _FIRST_STEPS or not step & (step - 1) or (
            first < self.trial.stop and not splits)
        if group.size < 2 or not is_due:
            return
        dense = [x.grad for x in list_parameters(opt)
                 if x.grad is not None and not x.grad.is_sparse]
        size, rounding = _measure_gradients(dense)
        size /= float(getattr(opt, "grad_scale", None) or 1)
        told = group.gather("a step of the optimizer",
                            [size, rounding, self._had_cached])
        of_lead = told.get(group.lead, (size, 0))
        odd = [rank for rank, x in told.items()
               if _measure_gap(x[0], of_lead[0]) > max(x[1], of_lead[1])]
        if splits and group.rank in odd:
            self.leave("the script changes its gradients by a number of its "
                       "own", "make that number the same in every worker, as "
                       "with a seed")
        elif odd and not splits:
            self._mend_gradients(odd, all(told[rank][2] for rank in odd))
        elif any(x[2] for x in told.values()):
            self.allows_cached = True

    def _mend_gradients(self, odd: list[int], had_cached: bool) -> None:
        """The lead has loaded all mini-batches until cached ones were
        allowed. The `odd` members are about to take a wrong step."""
        is_own = self._group.rank in odd
        if had_cached and not (self.allows_cached or self.needs_samples):
            self.needs_samples = True
        else:
            self._end_skipping("it changes its gradients by a number of its "
                               "own", is_own)
        if is_own:
            self._is_proven = self._had_cached = False
            self._enter_again()
