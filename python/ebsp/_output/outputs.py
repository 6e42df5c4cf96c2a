# SPDX-License-Identifier: Apache-2.0
"""The files that this process has opened for writing."""
from __future__ import annotations

import contextlib
import fcntl
import os
import stat
import tempfile
from typing import Iterator

_HIDDEN = ".ebsp-"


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


def make_hidden_folder(parent: str) -> tempfile.TemporaryDirectory[str]:
    """A file is written there, and then renamed into its place."""
    return tempfile.TemporaryDirectory("", _HIDDEN, parent)


def is_unfinished(name: str) -> bool:
    """No script may see such a folder, which another worker may have now."""
    return name.startswith(_HIDDEN)
