# SPDX-License-Identifier: Apache-2.0
"""Finds out whether the run trains what the script trains alone, and says so.

A whole mini-batch is right for any loss. Of those that are cut, each worker
examines a few: a trainer computes its share again in two parts, and in a loop
of the script's own the backward pass is watched. The other passes cost
nothing.
"""
from __future__ import annotations

from typing import Any

from torch import Tensor

from ... import _abi, _advice
from ..._group.cuts import Cut
from ..._group.events import Listener
from ..._group.passes import Pass
from ..._group.stopwatch import UNTIMED_STEPS
from ..._lockstep.torch.run import TorchRun
from ..._patch import names
from ..._state.torch.tensors import as_list
from ..comparison import CERTAIN, REMEDIES, Cause
from .carried import Carried, describe_carried
from .graph import Schedule, Watch
from .noise import Noise
from .norms import has_bypassed, name_norms
from .partial import ShareGradients

# A script that sums or weighs looks after these itself.
_OF_DIVISOR = Cause.TOKEN_MEAN, Cause.COUNT, Cause.SUMMED_LOSS, Cause.FACTOR
_NORM_PASSES = 8  # are examined, because one may leave out some layers


class Verdict(Listener):
    def __init__(self, run: TorchRun) -> None:
        self._run, self._group, self._model = run, run.group, run.tensors.whole
        self._loader, self._noise = run.loader, Noise(run.generators)
        self._gathers, self._scalers = run.gathers, run.scalers
        self._shares = ShareGradients(self._group.doubt, run.passes)
        # The run plans the shares and estimates its gain from that pass.
        self._schedule = Schedule(spared=UNTIMED_STEPS + 1)
        self._has_trainer = False  # which tests the cut before its passes
        self._needs_watch = False  # that test has left the next pass open
        self._has_cut = False
        self._n_norm_passes = 0
        self._has_named_versions = False
        self._n_uses = 0  # of collectives, up to the last backward pass
        self._seeks_carried = True
        self._carried = Carried(lambda: describe_carried(
            run.owners, not self._has_trainer))
        self._is_last = False  # the step ends an epoch or the training

    def _can_examine(self) -> bool:
        cut = self._run.passes.current.cut
        return (cut is not None and not self._run.is_whole()
                and cut.count > self._group.cutter.unit)

    def _is_watched(self, cut: Cut) -> bool:
        if self._has_trainer:
            return self._needs_watch and self._can_examine()
        return self._can_examine() and self._schedule.takes(
            cut.count, cut.count * len(cut.parts) != cut.n_rows)

    def blame(self, cause: Cause) -> None:
        """The pass under way is cut, and has shown this cause."""
        if cause in CERTAIN:
            self._group.differ(cause.value, self._advise(cause))
        elif cause is Cause.DIVISORS:
            self._group.doubt(cause.value, "one weight for a share cannot fit "
                              f"them all; {self._advise(cause)}")
        else:
            self.give_up(cause.value)

    def _advise(self, cause: Cause) -> str:
        if not self._run.has_trainer:
            return _advice.fit_loop(REMEDIES[cause].for_loop)
        advice = REMEDIES[cause].for_trainer
        is_futile = advice == _advice.ACCUMULATE and not self._has_trainer
        return _advice.GATHER if is_futile else advice

    def give_up(self, reason: str) -> None:
        """The loss cannot be examined, which matters only for a cut."""
        if not self._run.is_whole():
            self._group.judge(_abi.REPORT_UNCHECKED, reason)

    # ---- every backward pass ----

    def on_backward(self, coming: Pass, losses: Any) -> None:
        """The losses have their corrected divisors already."""
        if not self._has_named_versions:
            self._has_named_versions = True
            if untested := names.describe_untested():
                self._group.judge(_abi.REPORT_SAME, untested)
        if self._noise.is_looking and self._group.client.memory.workers > 1:
            self._name_exceptions()
        if not self._has_cut and self.is_divided():
            self._has_cut = True
            self._examine_shares()
        if self._n_norm_passes < _NORM_PASSES and self.is_divided():
            self._examine_norms(coming, losses)
        if self._seeks_carried:
            self._examine_objects()
        # The mean of a share has larger gradients, which overflow sooner.
        if self._scalers.has_backed_off and self._has_cut:
            self._group.judge(_abi.REPORT_SAME,
                              "the steps that its GradScaler leaves out")
        if self._run.rows:
            self._run.rows.note_losses(
                float(x.detach().abs().sum()) for x in as_list(losses)
                if isinstance(x, Tensor))
        n_uses, self._n_uses = self._n_uses, self._run.collectives.n_uses
        self._gathers.expect_common_loss(None)
        # `ebsp check` needs a pass after each mini-batch that the loop takes.
        if (self._run.loop and self._has_cut and not self._has_trainer
                and self._run.passes.current.n_new > 1):
            self._group.judge(_abi.REPORT_WATCHED, can_check=False)
        cut = self._run.passes.current.cut
        if cut and self._is_watched(cut):
            self._watch(losses, cut, gathers=n_uses < self._n_uses)
        elif self._run.is_whole() and not self._has_cut:
            self._group.judge(_abi.REPORT_SAME)

    def _examine_objects(self) -> None:
        """Looks at them once the workers divide the samples of a step. A loop
        of the script's own that is cut is watched anyway."""
        run = self._run
        is_shared = self._has_cut or (
            run.collectives.has_own_batch
            and not self._group.cutter.has_stopped_cutting)
        if self._has_cut and not self._has_trainer:
            self._seeks_carried = False
        elif is_shared and self._carried.has_changed(
                run.epochs.current, run.steps(), self._is_last):
            self._group.count_watched()
            self._seeks_carried = False

    def is_divided(self) -> bool:
        """Whether no worker has all rows of the mini-batch under way. A
        library may try its kernels in a pass before the loader's first one."""
        cut = self._run.passes.current.cut
        if self._run.loop and not cut:
            return False
        return not (self._run.is_whole() or cut and cut.is_undivided)

    def _name_exceptions(self) -> None:
        """What is as with another seed draws no warning."""
        if not (self._run.passes.current.cut and self.is_divided()):
            window = self._run.windowing and self._run.windowing.current
            name_norms(self._group, self._model,
                       bool(window and window.composes_statistics))
        self._noise.look([self._model], self._loader, self._run.epochs.current)
        for source in self._noise.sources:
            self._group.judge(_abi.REPORT_SAME, source)

    def _examine_shares(self) -> None:
        """No worker can watch a share of one sample, or of one group."""
        cut, unit = self._run.passes.current.cut, self._group.cutter.unit
        if cut and max(map(len, cut.parts.values())) <= unit and (
                self._needs_watch or not self._has_trainer):
            self.give_up("each share has only one sample or group")

    def _examine_norms(self, coming: Pass, losses: Any) -> None:
        run = self._run
        self._n_norm_passes += 1
        if not (coming.cut and has_bypassed(run, losses)):
            return
        if run.batch_norm.cost.is_local or run.stepping.are_local:
            self._group.judge(_abi.REPORT_DIFFERENT,
                              "BatchNorm normalizes each share by itself")
        else:
            self.blame(Cause.BATCH_NORM)

    def _watch(self, losses: Any, cut: Cut, gathers: bool) -> None:
        """A loss on gathered rows is that of the script alone if all members
        have the same, and if each row depends only on its own sample."""
        self._needs_watch = False
        self._shares.examine(cut, self._model.parameters())
        Watch([x for x in as_list(losses) if isinstance(x, Tensor)],
              cut.count, cut.n_rows,
              lambda cause: self._take(cause, gathers or self._has_trainer),
              self._gathers.list_counts(), self._group.cutter.unit,
              self._run.stepping.given_weight)
        self._gathers.expect_common_loss(self._note_gathers)
        if self._gathers.has_constant_rows():
            self._note_gathers()
        self._group.count_watched()

    def _note_gathers(self) -> None:
        self.blame(Cause.GATHERS)

    def _take(self, cause: Cause, gathers: bool) -> None:
        """A loss that uses a collective may be right for the whole."""
        steps = self._run.stepping
        if cause in _OF_DIVISOR and (steps.has_weighed or steps.is_sum):
            return
        if not self._is_on_share():
            cause = Cause.UNCLEAR
        is_excused = gathers and cause in CERTAIN and cause is not Cause.COUNT
        self.blame(Cause.GATHERS if is_excused else cause)

    def _is_on_share(self) -> bool:
        """Outside of the joined loop, a pass that uses up no mini-batch may be
        on any samples."""
        run = self._run
        return (not run.loop or run.epochs.is_inside
                or run.passes.current.n_new > 0)

    # ---- trainers ----

    def leave_to_trainer(self) -> None:
        """It weighs its passes itself, which their graphs do not show."""
        self._has_trainer = True

    def note_step(self, is_last: bool) -> None:
        self._is_last = is_last

    def watch_next_pass(self) -> None:
        """Its loss uses collectives, which a comparison cannot."""
        self._needs_watch = True
        self._group.count_watched()
