# SPDX-License-Identifier: Apache-2.0
"""The checks of any run in lockstep."""
from __future__ import annotations

from .._group.events import Listener
from .._lockstep.run import LockstepRun
from .datasets import Datasets


def make_listeners(run: LockstepRun) -> list[Listener]:
    return [Datasets(run.group, run.epochs, run.membership.stream)]
