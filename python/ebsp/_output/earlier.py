# SPDX-License-Identifier: Apache-2.0
"""Copies of the files that another process of the script has saved.

A script that has lost its variables does not know how good the best model is.
It takes its next evaluation for the best, and replaces or removes the file.
"""
from __future__ import annotations

import contextlib
import os
import re
import shutil
import time
from typing import Any, Callable

from .._patch import safetensors
from . import audit
from .outputs import make_hidden_folder

# The first bytes of what torch.save, pickle, NumPy and safetensors write.
_SIGNATURE = re.compile(rb"PK\x03\x04|\x80|\x93NUM|.{4}\0{4}\{", re.DOTALL)
_HEAD_BYTES = 256
CACHES = ("/.cache/", "/.triton/", "/torchinductor_", "/__pycache__/",
          "/ebsp-scratch-", "/ebsp-found/")  # these hold no results
_REMOVALS = "os.remove", "shutil.rmtree"  # events of sys.audit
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
    """The files that other processes have saved before this worker led."""

    def __init__(self, is_late: bool, warn: Callable[[str], None],
                 advice: str, is_misled: Callable[[], bool] | None = None
                 ) -> None:
        """Unless this worker has come late, what was there before it is not
        from this run. If it is known whether the script `is_misled`, that
        decides for all files. Otherwise models are copied in any case."""
        self._first_ns = 0 if is_late else time.time_ns() - _TICK_NS
        self._end_ns = time.time_ns()
        self._warn, self._advice, self._pid = warn, advice, os.getpid()
        self._is_misled = is_misled
        self._replaced: set[str] = set()  # by this worker
        self._has_warned = self._is_copying = False

    def watch_saves(self) -> None:
        safetensors.watch_saves(self.note_replacement)
        audit.watch_events(_REMOVALS, self._note_removal)

    def watch_events(self) -> None:
        self.watch_saves()
        audit.watch_events({"open", "os.rename"}, lambda *event:
                           self.note_replacement(find_replaced_path(*event)))

    def extend(self) -> None:
        """Another worker may have been the lead until now."""
        self._end_ns = time.time_ns()

    def note_replacement(self, path: str | None) -> None:
        """Comes before the script replaces that file."""
        if path and self._is_due():
            self._keep(path, path)

    def _note_removal(self, event: str, args: tuple[Any, ...]) -> None:
        """The copies from a folder go to a new one beside it."""
        name, *folder = args  # of a relative name
        if (self._is_misled and self._is_due() and {*folder} <= {None, -1}
                and not os.path.islink(name)
                and (path := find_watched_path(name))):
            self._keep(path, path)
            for parent, _, names in os.walk(path):
                for name in names:
                    self._keep(os.path.join(parent, name), path)

    def _is_due(self) -> bool:
        return os.getpid() == self._pid and not self._is_copying and (
            not self._is_misled or self._is_misled())

    def _keep(self, path: str, top: str) -> None:
        """Only the first copy gets a warning."""
        if path in self._replaced:
            return
        self._replaced.add(path)
        try:
            self._is_copying = True
            copy = copy_file(path, top, range(self._first_ns, self._end_ns),
                             None if self._is_misled else _SIGNATURE.match)
        finally:
            self._is_copying = False
        if copy and not self._has_warned:
            self._has_warned = True
            what = "replaces or removes a file" if self._is_misled else (
                "replaces a model")
            self._warn(f"the script {what} from before a restart, which is "
                       f'kept as "{os.path.basename(copy)}": if that is its '
                       f"best model, {self._advice}")


def copy_file(path: str, top: str, times_ns: range,
              is_wanted: Callable[[bytes], object] | None) -> str | None:
    """`top` is the file or a folder above it, and gets a new name, which this
    returns. That has its time, so all workers choose the same one, and no
    later copy replaces it. `is_wanted` judges the file by its first bytes."""
    if not os.path.isfile(path):
        return None
    # Another worker may replace the file at any moment, but not the open one.
    with contextlib.suppress(OSError), open(path, "rb") as old:
        status = os.fstat(old.fileno())
        if status.st_mtime_ns not in times_ns or is_wanted and not (
                is_wanted(old.read(_HEAD_BYTES))):
            return None
        changed = status.st_mtime if top == path else os.stat(top).st_mtime
        new_top = top + time.strftime(".earlier-%Y%m%d-%H%M%S",
                                      time.localtime(changed))
        name = new_top + path[len(top):]
        if not os.path.exists(name):
            os.makedirs(folder := os.path.dirname(name), exist_ok=True)
            with make_hidden_folder(folder) as hidden:
                with open(os.path.join(hidden, "copy"), "wb") as copy:
                    os.fchmod(copy.fileno(), status.st_mode & 0o777)
                    old.seek(0)
                    shutil.copyfileobj(old, copy)
                # A worker that was quicker may have emptied the file by now.
                if not os.path.exists(name):
                    os.replace(copy.name, name)
        return new_top
    return None
