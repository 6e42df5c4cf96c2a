# SPDX-License-Identifier: Apache-2.0
"""Files that the lead has read, and has then deleted or renamed.

The other workers run these lines later. So the lead keeps such a file open
until it has trained on, and they read it through /proc. Nothing is copied, and
nothing outlasts the lead's process.
"""
from __future__ import annotations

import contextlib
import glob
import itertools
import os
from typing import Callable

from .claims import Claims, is_local

_MOST_OPEN = 64  # a script may read and delete a whole data set
# These outlast a training, because a worker that has rested comes after it.
_claims, _trainings = Claims(), itertools.count()
_open: list[int] = []


class DeletedFiles:
    def __init__(self, count_steps: Callable[[], int]) -> None:
        self._count_steps = count_steps
        self._training, self._steps = next(_trainings), 0
        # What this worker's script has done since its last step.
        self._read: set[str] = set()
        self._deleted: set[str] = set()

    def expire(self) -> None:
        if self._steps != (steps := self._count_steps()):
            self._steps, self._read, self._deleted = steps, set(), set()
            _claims.release()
            while _open:
                os.close(_open.pop())

    def note_read(self, path: str) -> None:
        self.expire()
        self._read.add(path)

    def note_deletion(self, path: str) -> None:
        """On NFS an open file would keep its folder from being deleted."""
        self.expire()
        with contextlib.suppress(OSError):
            if (path in self._read and path not in self._deleted
                    and len(_open) < _MOST_OPEN and os.path.isfile(path)
                    and is_local(path)):
                _open.append(os.open(path, os.O_RDONLY))
                process = f"/proc/{os.getpid()}"
                for place in f"{process}/fd/{_open[-1]}", process, "/proc":
                    _claims.claim("/", self._tag(path, place))
        self._deleted.add(path)

    def find(self, path: str) -> str:
        """Where the lead has the file, until this script deletes it, too."""
        self.expire()
        found = [""]
        for below in "/proc", "/[0-9]*", "/fd/*":
            found = [x for above in found for x in glob.glob(above + below)
                     if _claims.is_claimed("/", self._tag(path, x))]
        if not found or any(f"{path}/".startswith(f"{x}/")
                            for x in self._deleted):
            return ""
        return found[0] if os.lstat(found[0]).st_uid == os.geteuid() else ""

    def _tag(self, path: str, place: str) -> str:
        return f"{self._training} {self._steps} {place} {path}"
