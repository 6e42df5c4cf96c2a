# SPDX-License-Identifier: Apache-2.0
"""Ends the script in the trial of `ebsp check`, which is a real run. The run
takes that for the script's own end, but none of its last lines is reached."""
from __future__ import annotations

from typing import Any, NoReturn

from .._error import exit_now
from .._group.events import Epoch, Listener
from .._lockstep.run import LockstepRun

# After GAIN_TRIAL_WARM_UP of src/core/rundir/gain.h, every second is a solo.
_STEPS = 32


class Trial(Listener):
    def __init__(self, run: LockstepRun) -> None:
        self._run, self._group = run, run.group
        self._is_ending = False

    def on_step(self) -> None:
        if self._group.count_steps() >= _STEPS and not self._is_ending:
            self._end()

    def on_epoch(self, what: Epoch) -> None:
        """Any epoch may be the last one."""
        if (what is Epoch.ENDS and self._group.count_steps() > 0
                and not self._is_ending):
            self._end()

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        if self._group.is_over:  # this worker has rested
            self._end()

    def _end(self) -> NoReturn:
        self._is_ending = True
        self._run.leave(None)
        exit_now(0, "ebsp: the trial ends the script here")
