# SPDX-License-Identifier: Apache-2.0
"""Has a trainer's calls split if its first passes change a buffer.

Each worker would fill a codebook or a queue from its own samples. One change
may only have filled a cache.
"""
from __future__ import annotations

from typing import Any

from ..._accumulation.window import Window
from ..._group.events import Listener
from ..._lockstep.torch.run import TorchRun
from ..._lockstep.torch.trainers import Planner, Task
from ..._state.torch.buffers import describe_all


class ChangingBuffers(Listener):
    def __init__(self, run: TorchRun) -> None:
        self._run = run
        self._before: dict[str, Any] = {}  # the last pass
        self._changed: set[str] = set()

    def on_trainer_pass(self, planner: Planner, window: Window,
                        task: Task) -> None:
        if not planner.can_start_again():
            return
        now = describe_all(self._run.tensors.whole, with_writes=False)
        changed = {name for name, x in now.items()
                   if self._before and x != self._before.get(name)}
        if again := changed & self._changed:
            self._run.group.start_splitting(
                f'training changes the buffer "{min(again)}"')
        self._before, self._changed = now, self._changed | changed
