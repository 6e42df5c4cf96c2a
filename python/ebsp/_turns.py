# SPDX-License-Identifier: Apache-2.0
"""Lets one worker of a machine run a block before the others.

The lock is the name of a socket. So it needs no file, belongs to one machine
even on a shared file system, and is free again when its holder dies. Further
such names mark the blocks that a worker has finished. The agent of worker
0 holds one until its script joins. Until then each agent also has a socket
where its script says at which block it is.
"""
from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import socket
import sys
import time
import traceback
import zlib
from collections import Counter
from typing import Any, Callable, ContextManager, Iterator

from ._script import name_line

_RUN = "EBSP_TURNS"
# A block within a block, also in a child process, must not wait for the outer.
_INSIDE = "EBSP_HOOK_TURN"
_LOOK_SECONDS = 0.05
_TELL_SECONDS = 1  # for an agent to make room for a message
_LOOKS_FOR_SHOWN = 200  # worker 0 may never come to the block
_MAX_MARKS = 32  # an older block is again run by one worker first
_PID = os.getpid()

held: list[socket.socket] = []
_marks: list[socket.socket] = []
_n_visits: Counter[int] = Counter()
_has_gone_first = False


def _list_copies(module: str) -> list[Any]:
    """The start-up hook loads this package under a name of its own."""
    return [sys.modules.get(x + module) for x in ("ebsp", "_ebsp_of_run")]


def give_up() -> None:
    """A worker that waits for the others must not keep them waiting."""
    for copy in _list_copies("._turns"):
        while copy and copy.held:
            copy.held.pop().close()


def make_address(what: str) -> str:
    return f"\0ebsp-{os.getuid()}-{os.getenv(_RUN)}-{what}"


def _open() -> socket.socket:
    return socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)


def _name_block() -> str:
    """Workers that have come to a block in the same way get the same name."""
    lines = [(frame.f_code.co_filename, line)
             for frame, line in traceback.walk_stack(sys._getframe())]
    place = zlib.crc32(ascii((os.stat(".").st_ino, lines)).encode())
    _n_visits[place] += 1
    return f"{place}-{_n_visits[place]}"


def _mark_done(block: str) -> None:
    if len(_marks) == _MAX_MARKS:
        _marks.pop(0).close()
    with contextlib.suppress(OSError):  # another worker has the mark
        _marks.append(_open())
        _marks[-1].bind(make_address(block))


def _is_marked(what: str) -> bool:
    with _open() as probe:
        return probe.connect_ex(make_address(what)) == 0


def _tell_agent(doing: str = "") -> None:
    with _open() as sender, contextlib.suppress(OSError):
        sender.settimeout(_TELL_SECONDS)
        sender.connect(make_address(f"place-{os.getenv('EBSP_RANK')}"))
        sender.send(os.fsencode(doing))


def _try_lock() -> bool:
    """Where the system has no such lock, the worker goes on without it."""
    held.append(lock := _open())
    try:
        lock.bind(make_address("turn"))
        # A worker looks for locks before it awaits the lead.
        fcntl.flock(lock, fcntl.LOCK_EX)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            give_up()
            return False
    return True


def _expects_shown_worker() -> bool:
    """The user sees the output of worker 0, such as a progress bar."""
    return (os.getenv("EBSP_RANK") != "0" and not _has_gone_first
            and _is_marked("shown"))


def holds_lock() -> bool:
    """The lead may be waiting for a lock on a file. A fork keeps the process
    waiting that it has come from."""
    with contextlib.suppress(OSError), open("/proc/locks") as locks:
        return any(line.split()[4] in (str(os.getpid()), str(_PID))
                   for line in locks)
    return False


def is_before_join() -> bool:
    """Whether no process of this worker's command has called its agent yet."""
    return _is_marked(f"place-{os.getenv('EBSP_RANK')}")


def await_shown_worker(is_brief: bool, may_go_on: Callable[[], bool]) -> bool:
    """Waits until worker 0 has come to its join, if it is on this machine.
    False if `may_go_on` before that, or if worker 0 might wait for this one.
    """
    if not _is_marked("shown"):
        return True
    if may_go_on() or _INSIDE in os.environ or holds_lock():
        return False
    _tell_agent(f"it lets worker 0 go first at {name_line()}")
    try:
        for _ in range(_LOOKS_FOR_SHOWN if is_brief else sys.maxsize):
            time.sleep(_LOOK_SECONDS)
            if not _is_marked("shown"):
                break
            if may_go_on():
                return False
        return True
    finally:
        _tell_agent()


def _await_turn(block: str, only_first: bool) -> None:
    global _has_gone_first
    n_looks = 0
    while not _is_marked(block):
        defers = (only_first and n_looks < _LOOKS_FOR_SHOWN
                  and _expects_shown_worker())
        if not defers and _try_lock():
            _has_gone_first = True
            return
        n_looks += 1
        time.sleep(_LOOK_SECONDS)


@contextlib.contextmanager
def take_turn(only_first: bool = False) -> Iterator[None]:
    """With `only_first`, nobody waits once a worker has finished the block."""
    if _RUN not in os.environ or _INSIDE in os.environ:
        yield
        return
    for process in _list_copies("._process"):
        getattr(process, "await_lead", lambda: None)()
    block, line = _name_block(), name_line()
    os.environ[_INSIDE] = "1"
    try:
        _tell_agent(f"it waits for its turn at {line}")
        _await_turn(block, only_first)
        _tell_agent(f"it runs the block at {line}" + " first" * bool(held))
        yield
        if only_first:
            _mark_done(block)
    finally:
        os.environ.pop(_INSIDE, None)
        give_up()
        _tell_agent()


def main_process_first() -> ContextManager[None]:
    """Lets one worker of each machine run the block, and then all the others.

    So the first one downloads or prepares the data, and the others find them
    in its cache. If that worker dies, the next one does the work.

    Caller: any worker, before or after `join`.
    Policies: all.
    Without `ebsp run`: runs the block at once.

    Example:
        with ebsp.main_process_first():
            data = MNIST("data", download=True)
    """
    return take_turn(only_first=True)


os.register_at_fork(after_in_child=give_up)
