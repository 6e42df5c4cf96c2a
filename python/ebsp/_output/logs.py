# SPDX-License-Identifier: Apache-2.0
"""Copies of the texts that a restarted script replaces before it trains.

A script that imports ebsp has no drafts until it joins, and repeats no steps.
So `open("log", "w")` would lose all that the run has logged so far.
"""
from __future__ import annotations

import atexit
import contextlib
import filecmp
import os
import time
from typing import Any, Callable

from .. import _process
from . import audit
from .earlier import copy_file, find_replaced_path

_copies: dict[str, str | None] = {}  # by the path of the file
_began_ns = time.time_ns()
_pid: int | None = None  # while it watches


def watch() -> None:
    global _pid
    if _process.is_resumed() or _process.is_replacement():
        _pid = os.getpid()
        audit.watch_events({"open"}, _note_opening)
        atexit.register(settle)


def _is_text(head: bytes) -> bool:
    return bool(head) and b"\0" not in head and head[0] != 0x80  # a pickle


def _note_opening(event: str, args: tuple[Any, ...]) -> None:
    if (_pid == os.getpid() and (path := find_replaced_path(event, args))
            and path not in _copies):
        # In a replacement the lead is still writing the log.
        end_ns = 1 << 62 if _process.is_replacement() else _began_ns
        _copies[path] = copy_file(path, path, range(end_ns), _is_text)


def settle(warn: Callable[[str], None] = lambda text: None) -> None:
    """Comes when the training begins. What the script has written again as it
    was, such as its settings, needs no copy."""
    global _pid
    if _pid != os.getpid():
        return
    _pid = None
    for path, copy in _copies.items():
        with contextlib.suppress(OSError):
            if copy and filecmp.cmp(path, copy, shallow=False):
                os.remove(copy)
            elif copy:
                warn("the script replaces a log from before a restart, which "
                     f'is kept as "{os.path.basename(copy)}": to go on with '
                     'it, open it with the mode "a"')
