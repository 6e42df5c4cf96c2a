# SPDX-License-Identifier: Apache-2.0
"""Copies of the models that another process of the script has saved.

A script that was started again, or follows a lost lead, does not know how good
the best model is. It takes its first evaluation for the best, and replaces the
file.
"""
from __future__ import annotations

import contextlib
import os
import re
import shutil
import tempfile
import time
from typing import Any, Callable

from .._patch import safetensors
from . import audit

# The first bytes of what torch.save, pickle, NumPy and safetensors write.
_SIGNATURE = re.compile(rb"PK\x03\x04|\x80|\x93NUM|.{4}\0{4}\{", re.DOTALL)
_SIGNATURE_BYTES = 9
CACHES = ("/.cache/", "/.triton/", "/torchinductor_", "/__pycache__/",
          "/ebsp-scratch-", "/ebsp-found/")  # these hold no results
_TICK_NS = 20_000_000  # by this the time of a file may lag behind the clock


def find_watched_path(name: str | bytes | int) -> str | None:
    """None for a descriptor, and for a file in a cache."""
    if isinstance(name, int):
        return None
    path = os.path.realpath(os.fsdecode(name))
    return None if any(part in path for part in CACHES) else path


def find_replaced_path(event: str, args: tuple[Any, ...]) -> str | None:
    """The file that is about to lose its content at this event of sys.audit.
    """
    if event == "os.rename":
        return find_watched_path(args[1])
    if event == "open" and args[2] & os.O_TRUNC:
        return find_watched_path(args[0])
    return None


class EarlierModels:
    """The models that other processes have saved before this worker led."""

    def __init__(self, is_late: bool, warn: Callable[[str], None],
                 advice: str) -> None:
        """Unless this worker has come late, what was there before it is not
        from this run."""
        self._first_ns = 0 if is_late else time.time_ns() - _TICK_NS
        self._end_ns = time.time_ns()
        self._warn, self._advice, self._pid = warn, advice, os.getpid()
        self._replaced: set[str] = set()  # by this worker
        self._has_warned = False

    def watch_saves(self) -> None:
        safetensors.watch_saves(self.note_replacement)

    def watch_events(self) -> None:
        self.watch_saves()
        audit.watch_events({"open", "os.rename"}, lambda *event:
                           self.note_replacement(find_replaced_path(*event)))

    def extend(self) -> None:
        """Another worker may have been the lead until now."""
        self._end_ns = time.time_ns()

    def note_replacement(self, path: str | None) -> None:
        """Comes before the script replaces that file. Only the first copy
        gets a warning."""
        if not path or path in self._replaced or os.getpid() != self._pid:
            return
        self._replaced.add(path)
        copy = _copy_model(path, range(self._first_ns, self._end_ns))
        if copy and not self._has_warned:
            self._has_warned = True
            self._warn("the script replaces a model from before a restart, "
                       f'which is kept as "{os.path.basename(copy)}": if that '
                       f"is its best model, {self._advice}")


def _copy_model(path: str, times_ns: range) -> str | None:
    """The name of the copy has the time of the file, so all workers choose the
    same one, and no later copy replaces it."""
    if not os.path.isfile(path):
        return None
    # Another worker may replace the file at any moment, but not the open one.
    with contextlib.suppress(OSError), open(path, "rb") as old:
        status = os.fstat(old.fileno())
        if not (status.st_mtime_ns in times_ns
                and _SIGNATURE.match(old.read(_SIGNATURE_BYTES))):
            return None
        name = path + time.strftime(".earlier-%Y%m%d-%H%M%S",
                                    time.localtime(status.st_mtime))
        if not os.path.exists(name):
            with tempfile.TemporaryDirectory(
                    "", ".ebsp-", os.path.dirname(path)) as hidden:
                with open(os.path.join(hidden, "copy"), "wb") as copy:
                    os.fchmod(copy.fileno(), status.st_mode & 0o777)
                    old.seek(0)
                    shutil.copyfileobj(old, copy)
                os.replace(copy.name, name)
        return name
    return None
