# SPDX-License-Identifier: Apache-2.0
"""Which of the optional guards are switched on.

The switches are keys of the job, so they hold in all workers of a run.
"""
from __future__ import annotations

import os

# The folder of each guard, and the variable that `ebsp run` sets for it.
SWITCHES = {"_checks": "EBSP_CHECKS", "_output": "EBSP_PROTECT_FILES"}


def is_on(guard: str) -> bool:
    return os.environ.get(SWITCHES[guard]) != "0"
