# SPDX-License-Identifier: Apache-2.0
"""The protection of the files of a PyTorch script."""
from __future__ import annotations

from ..._error import PACKAGE
from ..._group.events import Listener
from ..._lockstep.run import LockstepRun
from ..listeners import Protection
from .saving import guard_saves


def make_listeners(run: LockstepRun) -> list[Listener]:
    protection = Protection(run, has_drafts=PACKAGE != "ebsp")
    results = []
    if PACKAGE != "ebsp":  # the script joins by itself
        from ..results.training import Results
        results.append(Results(run, protection.files, protection.following))
    guard_saves(protection.files, run.membership, run.local,
                run.group.count_steps,
                lambda: any(x.is_draft() for x in results))
    return [*results, protection]
