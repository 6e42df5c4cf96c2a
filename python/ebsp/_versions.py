# SPDX-License-Identifier: Apache-2.0
"""The oldest Python and PyTorch that ebsp supports, and what it tells the user
of an older one.

This file and those that load it at a start must run in Python 3.6.
"""
import re
import sys
from typing import Optional, Tuple

PYTHON = "3.10"
PYTORCH = "2.6"


def parse(version: str) -> Tuple[int, ...]:
    """Makes (2, 6) of "2.6.0+cpu"."""
    return tuple(map(int, re.findall(r"\d+", version)[:2]))


def name_upgrade(pytorch: Optional[str] = None) -> str:
    """Returns a sentence if this Python or that version of PyTorch is too old,
    and else nothing."""
    if sys.version_info < parse(PYTHON):
        return (f"ebsp needs Python {PYTHON} or later, but this one "
                f"({sys.executable}) is {sys.version.split()[0]}: install a "
                "newer one, or activate an environment that has it")
    if pytorch and parse(pytorch) < parse(PYTORCH):
        return (f"ebsp needs PyTorch {PYTORCH} or later, but this Python "
                f"({sys.executable}) has {pytorch}: run `pip install "
                "--upgrade torch`, or activate another environment")
    return ""


def name_upgrade_for_torch() -> str:
    """Does so for the installed PyTorch, without importing it. `ebsp check`
    calls this (src/live/worker/probe/program.c)."""
    if name_upgrade():
        return name_upgrade()
    from importlib.metadata import distributions
    return name_upgrade(next((x.version for x in distributions(name="torch")),
                             None))
