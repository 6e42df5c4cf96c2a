# SPDX-License-Identifier: Apache-2.0
"""Which files the living workers of this machine write.

A claim is a lock on one byte of the file system's top folder, at an offset
that stands for the file. So it leaves nothing behind, ends with its process,
and outlasts the replacement of the file. A tag tells several claims on one
file apart.
"""
from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import struct

_FLOCK = struct.Struct("hhqqi4x")  # type, whence, start, length, process
_GET_LOCK, _SET_LOCK = 36, 37  # F_OFD_GETLK and F_OFD_SETLK of Linux
# No other machine writes into these.
_LOCAL = {"bcachefs", "btrfs", "ecryptfs", "exfat", "ext2", "ext3", "ext4",
          "f2fs", "ntfs3", "overlay", "tmpfs", "vfat", "xfs", "zfs"}


def _find_top(path: str) -> str:
    while not os.path.ismount(path):
        path = os.path.dirname(path)
    return path


def is_on_local_disk(folder: str) -> bool:
    name = os.fsencode(_find_top(folder)).replace(b" ", rb"\040")
    with open("/proc/self/mounts", "rb") as mounts:
        kinds = {point: kind
                 for _, point, kind, *_ in map(bytes.split, mounts)}
    return kinds.get(name, b"").decode() in _LOCAL


class Claims:
    def __init__(self) -> None:
        self._tops: dict[str, int] = {}  # their descriptors

    def _lock(self, path: str, tag: str, command: int, kind: int) -> int:
        folder, base = os.path.split(os.path.abspath(path))
        top = _find_top(folder)
        if top not in self._tops:
            self._tops[top] = os.open(top, os.O_RDONLY)
        name = os.fsencode(f"{os.stat(folder).st_ino}/{base}/{tag}")
        offset = int.from_bytes(hashlib.sha256(name).digest()[:7], "little")
        answer = fcntl.fcntl(self._tops[top], command,
                             _FLOCK.pack(kind, os.SEEK_SET, offset, 1, 0))
        return int(_FLOCK.unpack(answer)[0])

    def claim(self, path: str, tag: str = "") -> None:
        with contextlib.suppress(OSError):
            self._lock(path, tag, _SET_LOCK, fcntl.F_RDLCK)

    def is_claimed(self, path: str, tag: str = "") -> bool:
        """True only if it is certain that another worker has a claim."""
        with contextlib.suppress(OSError):
            return (self._lock(path, tag, _GET_LOCK, fcntl.F_WRLCK)
                    != fcntl.F_UNLCK)
        return False

    def release(self) -> None:
        while self._tops:
            os.close(self._tops.popitem()[1])

    def is_abandoned(self, path: str) -> bool:
        """True only if it is certain that no other worker has a claim."""
        with contextlib.suppress(OSError):
            return (is_on_local_disk(os.path.dirname(path))
                    and self._lock(path, "", _GET_LOCK, fcntl.F_WRLCK)
                    == fcntl.F_UNLCK)
        return False
