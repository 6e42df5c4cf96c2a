# SPDX-License-Identifier: Apache-2.0
"""Whether this process may join by itself."""
from __future__ import annotations

import os
import sys
from typing import Any, Callable

from . import _command, _process
from ._client import policy

_claimant: int | None = None  # the process, which a fork has inherited
# These get the optimizers of a trainer that turns into a plain loop.
on_following: set[Callable[[Any], None]] = set()
before_join: set[Callable[[], None]] = set()  # of the first training


def is_open() -> bool:
    """A script that imports ebsp decides for itself what joins. Where
    mini-batches are dealt, a command may train something else before that."""
    return ("ebsp" not in sys.modules and _claimant is None
            and not _process.is_alone()
            and (_process.is_lockstep() or not _command.uses_ebsp()))


def is_taken() -> bool:
    """Whether a training of this process has joined. All later ones do."""
    return _claimant == os.getpid()


def may_join() -> bool:
    return is_taken() or is_open()


def take() -> bool:
    """Returns whether the training that begins joins."""
    global _claimant
    if is_taken():
        return True
    if not is_open():
        return False
    for call in before_join:
        call()
    _claimant = os.getpid()
    if _process.is_lockstep():
        policy.confirm_lockstep()
    else:
        policy.ask_for_lockstep()
    return True
