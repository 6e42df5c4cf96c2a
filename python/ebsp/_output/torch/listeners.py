# SPDX-License-Identifier: Apache-2.0
"""The protection of the files of a PyTorch script."""
from __future__ import annotations

from ..._lockstep.events import Listener
from ..._lockstep.run import LockstepRun
from ...torch._lockstep.saving import guard_saves
from ..listeners import Protection


def make_listeners(run: LockstepRun) -> list[Listener]:
    protection = Protection(run)
    guard_saves(protection.files, run.membership, run.local,
                run.group.count_steps)
    return [protection]
