# SPDX-License-Identifier: Apache-2.0
"""Says which worker opens the trackers. A script opens them before it joins,
so the start-up hook does this for a script that imports ebsp, too."""
from __future__ import annotations

import sys
from typing import Any

from .. import _claim, _guards, _process
from .._client import policy
from .._patch import trackers
from .._proof import finding


def _may_open() -> bool:
    """Where mini-batches are dealt, any worker of a script that imports ebsp
    may log. An unchanged script is started again, unless the user has chosen
    the policy. The steps of `ebsp check` are no training, so nothing tracks
    them."""
    if finding.is_asked() or _process.is_trial():
        return False
    if not _process.is_lockstep():
        return not _claim.may_join() or (_process.leads()
                                         and not policy.is_guessed())
    process = sys.modules.get("ebsp._process", _process)
    return bool(process.leads() or process.has_told_rank())


def install(module: Any) -> None:
    if not _process.is_alone() and _guards.is_on("_output"):
        trackers.guard(module, _may_open)
