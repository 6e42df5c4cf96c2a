# SPDX-License-Identifier: Apache-2.0
"""Whether this process may join by itself. Only its first training does."""
from __future__ import annotations

import os
import sys

from .. import _process
from .._error import Error

_claimant: int | None = None  # the process, which a fork has inherited


def is_open() -> bool:
    """A script that imports ebsp decides for itself what joins."""
    return ("ebsp" not in sys.modules and _claimant is None
            and not _process.is_alone())


def take() -> bool:
    """Returns whether the training that begins is the one to join."""
    global _claimant
    if _claimant == os.getpid():
        raise Error("the command begins a second training, but a run has only "
                    "one: start each with an `ebsp run` of its own, or choose "
                    "one with a line; see TRAINERS in ebsp-python(7)")
    if not is_open():
        return False
    _claimant = os.getpid()
    if library := os.environ.get("EBSP_HOOK_LIBRARY"):
        os.environ.setdefault("EBSP_LIBRARY", library)
    return True
