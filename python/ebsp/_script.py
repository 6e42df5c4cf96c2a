# SPDX-License-Identifier: Apache-2.0
"""Reads the lines of the script that use the length of an epoch."""
from __future__ import annotations

import linecache
import re
from types import FrameType

# These ask for a length only to draw a bar, or to pass it on.
_LIBRARIES = ("ebsp", "rich", "torch", "tqdm")

LENGTH = re.compile(r"\blen\([\w.]+\)")
DIVISION = re.compile(r"/=? *len\([\w.]+\)")
DIVISION_BY_SAMPLES = re.compile(r"/=? *len\([\w.]+\.(dataset|sampler)\)")


def is_library(frame: FrameType) -> bool:
    return frame.f_globals.get("__name__", "").partition(".")[0] in _LIBRARIES


def find_use(caller: FrameType, use: re.Pattern[str]) -> str | None:
    """Names the place at which a script takes the length of an epoch. list()
    takes it, too, so the line of the call decides."""
    file, number = caller.f_code.co_filename, caller.f_lineno
    found = use.search(linecache.getline(file, number))
    if not found or is_library(caller):
        return None
    return f"{file}:{number}: {found[0].lstrip('/= ')}"
