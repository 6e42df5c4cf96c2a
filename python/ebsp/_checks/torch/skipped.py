# SPDX-License-Identifier: Apache-2.0
"""Names the exceptions in the verdict of an unchanged script's loop. No
mini-batch of it is cut, so no loss has to be tested."""
from __future__ import annotations

from typing import Any

from ... import _abi
from ..._group.events import Listener
from ..._group.passes import Pass
from ..._patch import names, pytorch
from ..._skip.run import SkippingRun
from .noise import OF_LOADER, OF_STEPS
from .norms import name_norms


class SkippingVerdict(Listener):
    def __init__(self, run: SkippingRun) -> None:
        self._run, self._group, self._loop = run, run.group, run.skipping
        self._has_begun = self._has_shared_window = self._has_drawn = False

    def on_backward(self, coming: Pass, losses: Any) -> None:
        """What a worker may skip draws as with another seed."""
        group, loop, model = self._group, self._loop, self._run.tensors.whole
        if not self._has_begun:
            self._has_begun = True
            group.judge(_abi.REPORT_SAME, names.describe_untested())
        if loop.has_drawn and not self._has_drawn:
            self._has_drawn = True
            group.judge(_abi.REPORT_SAME, "the random numbers of dropout"
                        if pytorch.has_dropout(model) else OF_STEPS)
        if loop.has_shared_window and not self._has_shared_window:
            self._has_shared_window = True
            name_norms(group, model, composes=True)
        n_processes = getattr(self._run.loader, "num_workers", 0)
        if (n_processes and loop.has_shared_window
                or group.leads and self._run.samples.reloading.has_skipped):
            group.judge(_abi.REPORT_SAME, OF_LOADER)
