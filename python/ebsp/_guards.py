# SPDX-License-Identifier: Apache-2.0
"""Gives a run in lockstep the guards that are switched on.

The switches are keys of the job, so they hold in all workers of a run.
"""
from __future__ import annotations

import importlib
import os
from typing import TYPE_CHECKING

from . import _abi
from ._error import PACKAGE

if TYPE_CHECKING:
    from ._sync.run import LockstepRun

# The folder of each guard, and the variable that `ebsp run` sets for it.
_SWITCHES = {"_checks": "EBSP_CHECKS", "_output": "EBSP_PROTECT_FILES"}


def is_on(guard: str) -> bool:
    return os.environ.get(_SWITCHES[guard]) != "0"


def attach(run: LockstepRun, has_torch: bool) -> None:
    """Comes before the worker enters the run."""
    for guard in filter(is_on, _SWITCHES):
        module = importlib.import_module(
            f"{PACKAGE}.{guard}{'.torch' * has_torch}.listeners")
        run.listeners += module.make_listeners(run)
    if not is_on("_checks"):
        run.group.judge(_abi.REPORT_UNCHECKED, "the run has --no-checks")
    if not is_on("_output"):  # nothing knows which files a successor lacks
        run.group.keep_lead()
