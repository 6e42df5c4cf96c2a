# SPDX-License-Identifier: Apache-2.0
"""Watches for a loop in plain PyTorch. A command that uses ebsp needs none of
the wrappers for that."""
from __future__ import annotations

from typing import Any

from .. import _claim, _command


def install(package: Any) -> None:
    if _claim.may_join() and not _command.search_for_ebsp():
        from . import loops
        loops.watch()
