# SPDX-License-Identifier: Apache-2.0
"""Open files whose output is dropped until this worker leads."""
from __future__ import annotations

import contextlib
import fcntl
import os
import stat
import tempfile
from typing import Iterator


def list_outputs(of_any_kind: bool = False) -> Iterator[tuple[int, str]]:
    """The files that Python has opened only for writing, such as logs.
    `of_any_kind` adds those of compiled code, and those that are also read."""
    for fd in map(int, os.listdir("/proc/self/fd")):
        with contextlib.suppress(OSError):
            mode = fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_ACCMODE
            status = os.fstat(fd)
            if stat.S_ISREG(status.st_mode) and (
                    mode != os.O_RDONLY and status.st_nlink if of_any_kind
                    else mode == os.O_WRONLY and not os.get_inheritable(fd)):
                yield fd, os.readlink(f"/proc/self/fd/{fd}")


def identify(path: str) -> tuple[int, ...]:
    """The result changes when the file is written or replaced."""
    with contextlib.suppress(OSError):
        return (status := os.lstat(path)).st_ino, status.st_mtime_ns
    return ()


def redirect(fd: int, new: int) -> None:
    """The descriptor goes on at the end of the file `new`, which is closed."""
    os.lseek(new, 0, os.SEEK_END)
    os.dup2(new, fd, os.get_inheritable(fd))
    os.close(new)


# The path that each descriptor stands for, and its sink. A file may stay open
# from one training to the next.
_sinks: dict[int, tuple[str, os.stat_result]] = {}


def open_sink(path: str) -> int:
    """A sink is a file without a name, because /dev/null cannot seek or sync.
    """
    with tempfile.TemporaryFile(dir=os.path.dirname(path)) as sink:
        fd = os.dup(sink.fileno())
    _sinks[fd] = path, os.fstat(fd)
    return fd


def divert(fd: int, path: str) -> None:
    with contextlib.suppress(OSError):
        sink = open_sink(path)
        _sinks[fd] = _sinks.pop(sink)
        redirect(fd, sink)


def restore() -> None:
    """The output goes on at the end of each file that is still open."""
    while _sinks:
        fd, (path, sink) = _sinks.popitem()
        with contextlib.suppress(OSError):
            status = os.fstat(fd)
            if os.path.samestat(status, sink) and status.st_nlink == 0:
                redirect(fd, os.open(path, os.O_WRONLY | os.O_APPEND))
