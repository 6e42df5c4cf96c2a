# SPDX-License-Identifier: Apache-2.0
"""Which of the optional guards are switched on, and how they are loaded.

The switches are keys of the job, so they hold in all workers of a run.
"""
from __future__ import annotations

import importlib
import os
from typing import Any

# The folder of each guard, and the variable that `ebsp run` sets for it.
SWITCHES = {"_checks": "EBSP_CHECKS", "_output": "EBSP_PROTECT_FILES"}


def is_on(guard: str) -> bool:
    return os.environ.get(SWITCHES[guard]) != "0"


def load(guard: str, module: str) -> Any:
    """The guards lie in higher layers, so they are loaded by name."""
    return importlib.import_module(f".{guard}.{module}", __package__)


def watch_files() -> None:
    """A script may make temporary folders and open logs long before it joins.
    The functions of libraries are wrapped only at the join, because the script
    could not pickle one that it has stored between two wrappings."""
    if is_on("_output"):
        load("_output", "results.start").view.wrap(("io", "os", "shutil"))
        load("_output", "logs").watch()
