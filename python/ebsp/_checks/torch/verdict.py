# SPDX-License-Identifier: Apache-2.0
"""Says what the backward passes of a run mean for its verdict.

A whole mini-batch is right for any loss. A cut one needs a test, which only a
trainer can make (cut_tests.py), because ebsp cannot call the body of a loop
twice.
"""
from __future__ import annotations

from collections import Counter
from typing import Any

from ... import _abi, _process
from ..._group.cuts import Cut
from ..._group.events import Listener
from ..._group.passes import Pass
from ..._lockstep.torch.run import TorchRun
from ..._objects import is_own
from ..._patch import names
from .noise import Noise
from .norms import has_bypassed, name_norms

_NORM_PASSES = 8  # are examined, because one may leave out some layers
_UNTESTED = "a run cannot test the cut mini-batches of this loop"
_BY_SHARE = "BatchNorm normalizes each share by itself"
_NO_ROOM = ("the code hides one, and a worker has no room for a mini-batch: "
            "use `--batch-norm sync` or `local`")


class Verdict(Listener):
    def __init__(self, run: TorchRun) -> None:
        self._run, self._group, self._model = run, run.group, run.tensors.whole
        self._noise = Noise(run.generators)
        self._has_trainer = False  # which tests the cut before its passes
        self._has_begun = self._has_cut = self._has_shared = False
        self._n_norm_passes: Counter[bool] = Counter()  # by `is_divided`

    def on_trainer_pass(self, planner: Any, window: Any, task: Any) -> None:
        self._has_trainer = True

    def on_backward(self, coming: Pass, losses: Any) -> None:
        run, group = self._run, self._group
        if not self._has_begun:
            self._has_begun = True
            if untested := names.describe_untested():
                group.judge(_abi.REPORT_SAME, untested)
        if self._noise.is_looking and group.client.memory.workers > 1:
            self._name_exceptions(coming)
        if coming.cut and not (coming.cut.is_whole or coming.is_split):
            self._examine_norms(coming.cut, losses)
        if run.is_divided():
            self._note_cut(coming)
        elif run.is_whole() and not self._has_cut:
            group.judge(_abi.REPORT_SAME)
        if run.collectives.has_own_batch and (
                not group.cutter.has_stopped_cutting):
            self._note_sharing()
        # The mean of a share has larger gradients, which overflow sooner.
        if run.scalers.has_backed_off and self._has_cut:
            group.judge(_abi.REPORT_SAME,
                        "the steps that its GradScaler leaves out")

    def _name_exceptions(self, coming: Pass) -> None:
        """What is as with another seed draws no warning."""
        run = self._run
        if not coming.cut or coming.cut.is_whole:
            window = run.windowing and run.windowing.current
            name_norms(self._group, self._model,
                       bool(window and window.composes_statistics))
        self._noise.look(self._model, run.loader, run.epochs.current)
        for source in self._noise.sources:
            self._group.judge(_abi.REPORT_SAME, source)

    def _note_cut(self, coming: Pass) -> None:
        self._has_cut = True
        if not coming.cut:  # _loop/rows.py judges a pass on unknown samples
            return
        if self._has_trainer:
            self._note_sharing()
        else:
            # `ebsp check` needs a pass after each mini-batch of a loader.
            can_check = not (self._run.loop and coming.n_new > 1)
            self._group.judge(_abi.REPORT_UNCHECKED, _UNTESTED, can_check)

    def _note_sharing(self) -> None:
        """The workers divide the samples of a step. So each has what the
        script's own code keeps, such as a count, only from its own samples.
        That may steer the training, and no comparison of gradients shows it.
        """
        if not self._has_shared and (not self._has_trainer
                                     or any(map(is_own, self._run.owners))):
            self._group.judge(_abi.REPORT_WATCHED, can_check=False)
        self._has_shared = True

    def _examine_norms(self, cut: Cut, losses: Any) -> None:
        """A worker that is still alone finds a hidden layer, too, because it
        may get company when it is too late to start again. After a new start
        any member may have to make the first step alone."""
        run, group, is_divided = self._run, self._group, self._run.is_divided()
        self._n_norm_passes[is_divided] += 1
        if self._n_norm_passes[is_divided] > _NORM_PASSES or not has_bypassed(
                run, losses):
            return
        if run.batch_norm.cost.is_local or run.stepping.are_local:
            if is_divided:
                group.judge(_abi.REPORT_DIFFERENT, _BY_SHARE)
        elif (not any(0 < most < cut.size for *_, most in group.cutter.latest)
              or not is_divided):
            if max(group.size, _process.workers()) > 1:
                group.warn_of_obstacle(
                    "one worker computes each mini-batch, because its code "
                    "hides a BatchNorm: `--batch-norm sync` is exact under "
                    "torch.compile, and `--batch-norm local` changes the "
                    "model, as DDP does")
            run.sizes.forbid_shares(is_divided)
            if is_divided:
                group.judge(_abi.REPORT_DIFFERENT, _BY_SHARE)
        elif run.batch_norm.cost.is_open or group.size < _process.workers():
            group.differ(_BY_SHARE, _NO_ROOM)
        else:
            group.fail(f"BatchNorm cannot be exact, because {_NO_ROOM}")
