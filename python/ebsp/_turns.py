# SPDX-License-Identifier: Apache-2.0
"""Lets the workers of a machine run a block one after the other.

The lock is the name of a socket. So it needs no file, belongs to one machine
even on a shared file system, and is free again when its holder dies.
"""
from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import socket
import sys
import time
from typing import Any, Iterator

# A block within a block, also in a child process, must not wait for the outer.
_INSIDE = "EBSP_HOOK_TURN"
_LOOK_SECONDS = 0.05

held: list[socket.socket] = []


def _list_copies(module: str) -> list[Any]:
    """The start-up hook loads this package under a name of its own."""
    return [sys.modules.get(x + module) for x in ("ebsp", "_ebsp_of_run")]


def give_up() -> None:
    """A worker that waits for the others must not keep them waiting."""
    for copy in _list_copies("._turns"):
        while copy and copy.held:
            copy.held.pop().close()


def _take() -> None:
    run = os.getenv("EBSP_SCRIPT_SEED", os.getpid())  # each run draws one
    held.append(lock := socket.socket(socket.AF_UNIX))
    while True:
        try:
            lock.bind(f"\0ebsp-turn-{os.getuid()}-{run}")
            # _lockstep/following.py looks for locks before it awaits the lead.
            return fcntl.flock(lock, fcntl.LOCK_EX)
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                return
        time.sleep(_LOOK_SECONDS)


@contextlib.contextmanager
def main_process_first() -> Iterator[None]:
    """Lets the workers of each machine run the block one after the other.

    So the first one downloads or prepares the data, and the others find them
    in its cache. If that worker dies, the next one does the work.

    Caller: any worker, before or after `join`.
    Policies: all.
    Without `ebsp run`: runs the block at once.

    Example:
        with ebsp.main_process_first():
            data = MNIST("data", download=True)
    """
    if not os.getenv("EBSP_WORKER") or _INSIDE in os.environ:
        yield
        return
    for process in _list_copies("._process"):
        getattr(process, "await_lead", lambda: None)()
    os.environ[_INSIDE] = "1"
    try:
        _take()
        yield
    finally:
        os.environ.pop(_INSIDE, None)
        give_up()


os.register_at_fork(after_in_child=give_up)
