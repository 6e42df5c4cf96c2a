# SPDX-License-Identifier: Apache-2.0
"""Shows a resumed script its files as the run has found them.

Such a script has to begin as the first one did, because it repeats the steps
that are done. So it must not see the checkpoints that it would resume from,
nor a folder that it would refuse. The run directory has a list of the paths
that the run has made, and a copy of each file that the script had read before
the run changed it. A worker that cannot reach that directory has neither.
"""
from __future__ import annotations

import contextlib
import os
import shutil
import sys
from typing import Iterable

from ..._digest import digest
from .drafts import Drafts, is_folder, walk
from .scratch import START, find_run_directory
from .twins import shorten


def _find_folder() -> str | None:
    """Other arguments may well name a file of the run, so each command has a
    folder of its own."""
    run = find_run_directory()
    return run and f"{run}/ebsp-found/{digest(sys.argv[1:]):x}"


def _find_inode(name: str) -> int | None:
    with contextlib.suppress(OSError, ValueError):
        return os.stat(name).st_ino
    return None


class Found:
    """All methods need the functions of os as they are without view.py."""

    def __init__(self) -> None:
        self._folder = _find_folder()
        self._listed: set[str] = set()
        self._n_bytes = 0  # of the list, as far as it is read
        self._sources: set[int | None] = set()  # the inodes that it has read
        self._old: set[str] = set()  # what it has changed, but not made

    def _place_copy(self, path: str) -> str:
        return f"{self._folder}/{digest([shorten(path)]):x}"

    def _read_list(self) -> list[str]:
        """Returns the paths that have been added since the last call."""
        name, added = f"{self._folder}/list", b""
        with contextlib.suppress(OSError):
            if self._folder and os.path.getsize(name) > self._n_bytes:
                with open(name, "rb") as file:
                    file.seek(self._n_bytes)
                    added = file.read()
        self._n_bytes += added.rfind(b"\0") + 1
        paths = [os.path.normpath(os.path.join(START, x))
                 for x in os.fsdecode(added).split("\0")[:-1]]
        self._listed.update(paths)
        return paths

    # ---- before the join ----

    def note_reading(self, name: str) -> None:
        if self._folder:
            self._sources.add(_find_inode(name))

    def restore(self, drafts: Drafts) -> None:
        """Comes before each look, because the lead may be training already."""
        paths = self._read_list()
        for real in {x for path in paths for x in walk(path)}:
            drafts.hide(real, is_lasting=True)
        for path in paths:
            if os.path.lexists(copy := self._place_copy(path)):
                drafts.drop(path)
                shutil.copy2(copy, drafts.prepare(path), follow_symlinks=False)

    # ---- from the join on ----

    def add(self, paths: Iterable[str]) -> None:
        new = [x for x in paths if x not in self._listed]
        if not (self._folder and new):
            return
        self._listed.update(new)
        with contextlib.suppress(OSError):
            os.makedirs(self._folder, exist_ok=True)
            with open(f"{self._folder}/list", "ab") as file:
                file.write(os.fsencode("".join(f"{shorten(x)}\0"
                                               for x in new)))

    def note_change(self, path: str, is_own: bool) -> None:
        """Comes before the real file changes. With `is_own` this process has
        made it before its join."""
        if not self._folder or path in self._listed or path in self._old:
            return
        self._read_list()  # an earlier lead may have added to it
        if is_own or not os.path.lexists(path):
            self.add([path])
            return
        for old in [x for x in walk(path)
                    if x not in self._listed and x not in self._old]:
            self._old.add(old)
            if os.path.islink(old) or (_find_inode(old) in self._sources
                                       and not is_folder(old)):
                self._keep(old)

    def _keep(self, path: str) -> None:
        copy = self._place_copy(path)
        try:
            os.makedirs(os.path.dirname(copy), exist_ok=True)
            shutil.copy2(path, copy, follow_symlinks=False)
            self.add([path])
        except OSError:  # the script needs the room more than a resume does
            with contextlib.suppress(OSError):
                os.remove(copy)
