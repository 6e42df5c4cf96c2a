# SPDX-License-Identifier: Apache-2.0
"""Has a trainer's calls split if its mini-batches have a single sample, of
which its layers get many rows, such as the windows of a time series."""
from __future__ import annotations

import contextlib
from typing import Any

from torch import Tensor
from torch.nn import Module

from ..._accumulation.window import Window
from ..._group.events import Listener
from ..._group.passes import Pass
from ..._lockstep.torch.run import TorchRun
from ..._lockstep.torch.trainers import Planner, Task
from ..._patch import pytorch

_LEAST_ROWS = 4


class RowsOfSamples(Listener):
    def __init__(self, run: TorchRun) -> None:
        self._run, self._hooks = run, contextlib.ExitStack()
        self._have_rows: list[bool] = []  # the calls of layers in one pass

    def on_trainer_pass(self, planner: Planner, window: Window,
                        task: Task) -> None:
        """A hook would make compiled code compile again."""
        self._hooks.close()
        if (window.largest == 1 and planner.plan.may_stop_cutting
                and planner.can_start_again() and not self._have_rows
                and not pytorch.has_compiled()):
            for x in task.model.modules():
                if list(x.parameters(recurse=False)):
                    self._hooks.enter_context(
                        x.register_forward_pre_hook(self._note))

    def _note(self, layer: Module, inputs: Any) -> None:
        self._have_rows += [x.dim() > 1 and len(x) >= _LEAST_ROWS
                            for x in inputs[:1] if isinstance(x, Tensor)]

    def on_backward(self, coming: Pass, losses: Any) -> None:
        self._hooks.close()
        if 2 * sum(self._have_rows) > len(self._have_rows):
            self._run.group.start_splitting(
                "a mini-batch has one sample, but the layers get many rows")
