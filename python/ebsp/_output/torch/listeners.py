# SPDX-License-Identifier: Apache-2.0
"""The protection of the files of a PyTorch script."""
from __future__ import annotations

from ..._group.events import Listener
from ..._lockstep.run import LockstepRun
from ..listeners import Protection
from .saving import guard_saves


def make_listeners(run: LockstepRun) -> list[Listener]:
    protection = Protection(run)
    guard_saves(protection.files, run.membership, run.local,
                run.group.count_steps, protection.results.is_draft)
    return protection.list_listeners()
