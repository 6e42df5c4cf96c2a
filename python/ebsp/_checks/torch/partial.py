# SPDX-License-Identifier: Apache-2.0
"""Notices a script that uses gradients while they accumulate.

Until the all-reduce `grad` has only this worker's passes, even if no
mini-batch is cut. If the script reads or clips it then, the run ends as "not
checked".
"""
from __future__ import annotations

import contextlib
from types import FrameType
from typing import Any

from torch import Tensor

from ..._group.events import Listener
from ..._group.group import Group
from ..._group.passes import Pass
from ..._patch import accelerate, names, pytorch
from ..._script import get_module, is_of_script
from ..._sync.steps import Steps


class PartialGradients(Listener):
    def __init__(self, group: Group, steps: Steps) -> None:
        self._group, self._steps = group, steps
        self._patch = contextlib.ExitStack()
        self._are_partial = False
        names.on_undo(self._patch.close)
        pytorch.watch_clipping(self._before_clipping)
        accelerate.watch_clipping(self._before_clipping)

    def on_backward(self, coming: Pass, losses: Any) -> None:
        self.on_accumulation(False)

    def on_accumulation(self, are_partial: bool) -> None:
        """A patch that stayed would slow down each of ebsp's own reads, which
        costs more than making it anew."""
        self._are_partial = are_partial
        self._patch.close()
        if are_partial:
            with names.until(self._patch):
                pytorch.watch_gradient_reads(self._note_read)

    def _before_clipping(self) -> None:
        """A worker that lacks its last pass now gets the whole gradients."""
        if self._are_partial and not self._steps.lacks_pass():
            self._note_use()

    def _note_read(self, reader: FrameType, parameter: Tensor) -> None:
        if is_of_script(get_module(reader)):
            self._note_use()

    def _note_use(self) -> None:
        self._group.doubt(
            "the script uses gradients while they accumulate",
            "each worker has only its own; use them just before the step "
            "(under Lightning in on_before_optimizer_step), or train without "
            "gradient accumulation", can_check=False)
