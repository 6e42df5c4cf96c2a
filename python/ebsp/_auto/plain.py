# SPDX-License-Identifier: Apache-2.0
"""Watches for a loop in plain PyTorch. A command with lines needs none of the
wrappers for that."""
from __future__ import annotations

from typing import Any

from . import claim, command


def install(package: Any) -> None:
    if claim.may_join() and not command.search_for_lines():
        from . import loops
        loops.watch()
