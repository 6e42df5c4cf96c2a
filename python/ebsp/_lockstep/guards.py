# SPDX-License-Identifier: Apache-2.0
"""Gives a run the guards that are switched on."""
from __future__ import annotations

from .. import _abi
from .._guards import SWITCHES, is_on, load
from .run import LockstepRun


def attach(run: LockstepRun, has_torch: bool) -> None:
    """Comes before the worker enters the run."""
    for guard in filter(is_on, SWITCHES):
        module = load(guard, "torch.listeners" if has_torch else "listeners")
        run.listeners.extend(module.make_listeners(run))
    if not is_on("_checks"):
        run.group.judge(_abi.REPORT_UNCHECKED, "the run has --no-checks")
    if not is_on("_output"):  # nothing knows which files a successor lacks
        run.group.keep_lead()
