# SPDX-License-Identifier: Apache-2.0
"""Whether this process may join by itself. Only its first training does."""
from __future__ import annotations

import os
import sys
from typing import Callable

from .. import _policy, _process, _script
from .._error import Error

when_taken: list[Callable[[], None]] = []
_claimant: int | None = None  # the process, which a fork has inherited
_imports_later = False  # ebsp, in a run that deals mini-batches


def is_open() -> bool:
    """A script that imports ebsp decides for itself what joins. Where
    mini-batches are dealt, it may train something else before that import."""
    global _imports_later
    if ("ebsp" in sys.modules or _imports_later or _claimant is not None
            or _process.is_alone()):
        return False
    _imports_later = not _process.is_lockstep() and _script.imports_ebsp()
    return not _imports_later


def take(example: str = "") -> bool:
    """Returns whether the training that begins is the one to join. An example
    has the lines with which it could join where mini-batches are dealt."""
    global _claimant
    if _claimant == os.getpid():
        raise Error("the command begins a second training, but a run has only "
                    "one: start each with an `ebsp run` of its own, or choose "
                    "one with a line; see TRAINERS in ebsp-python(7)")
    if not is_open():
        return False
    if not _process.is_lockstep():
        other = (f", or add the lines of examples/{example}; see TRAINERS in "
                 "ebsp-dealt(7)")
        _policy.ask_for_lockstep("use -p balance" + (other if example else ""))
        return False
    _claimant = os.getpid()
    for function in when_taken:
        function()
    if library := os.environ.get("EBSP_HOOK_LIBRARY"):
        os.environ.setdefault("EBSP_LIBRARY", library)
    return True
