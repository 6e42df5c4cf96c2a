# SPDX-License-Identifier: Apache-2.0
"""Shows a script its files as it would find them alone at its step.

A script that repeats what the lead has done must not see the checkpoints that
it would resume from, nor a file that it would refuse to replace. So the run
keeps a list of the paths that it makes, each with its step and before it
appears. Such a path is veiled until the script has left that step, and the
script sees its own draft there once it has written one.

The list is in the run directory, with a copy of each file that the script had
read before the run changed it. A lead that cannot reach that directory keeps
only the list, for the workers of its machine and for as long as it lives.
"""
from __future__ import annotations

import contextlib
import os
import re
import shutil
import sys
import threading
from typing import Container, Iterable

from ..._digest import digest
from ..._process import find_run_directory
from ..outputs import identify
from . import scratch
from .drafts import BEFORE_JOIN, Drafts, is_folder, walk
from .twins import shorten

# No path has two slashes in a row. One without a step is from before the join.
_ENTRY = re.compile(r"(?:(\d{1,18})//)?([^\0]*)\0")


def _find_inode(name: str) -> int | None:
    with contextlib.suppress(OSError, ValueError):
        return os.stat(name).st_ino
    return None


class Found:
    """All methods need the functions of os as they are without view.py."""

    def __init__(self, drafts: Drafts) -> None:
        # Other arguments may well name a file of the run, so each command has
        # a folder of its own.
        self._name = f"ebsp-found/{digest(sys.argv[1:]):x}"
        self._run = find_run_directory()
        self._folder = f"{self._run or scratch.FOLDER}/{self._name}"
        self._source = self._folder  # where it reads the list
        self._drafts = drafts
        self._listed: dict[str, int] = {}  # the last step of each
        self._n_bytes = 0  # of the list, as far as it is read
        self._step = sys.maxsize  # what is from earlier ones is visible
        self._sources: set[int | None] = set()  # the inodes that it has read
        self._old: set[str] = set()  # what it has changed, but not made
        self.has_veiled = False  # a file that exists
        self._begin_process()
        os.register_at_fork(after_in_child=self._begin_process)

    def _begin_process(self) -> None:
        self._lock = threading.RLock()
        self._restored: dict[str, tuple[int, ...]] = {}  # see identify

    def _place_copy(self, path: str) -> str:
        return f"{self._folder}/{digest([shorten(path)]):x}"

    # ---- reading the list ----

    def use_list_of(self, folder: str) -> None:
        """That is the temporary folder of the worker that has gone first."""
        if not (self._run or self._n_bytes):
            self._source = f"{folder}/{self._name}"

    def has_news(self) -> bool:
        with contextlib.suppress(OSError):
            return os.stat(f"{self._source}/list").st_size > self._n_bytes
        return False

    def _read_list(self) -> list[tuple[str, int, bool]]:
        """Returns the paths that others have added since the last call, with
        their steps, and whether each is named for the first time."""
        added, news = b"", []
        if self.has_news():
            with contextlib.suppress(OSError), open(f"{self._source}/list",
                                                    "rb") as file:
                file.seek(self._n_bytes)
                added = file.read()
        added = added[:added.rfind(b"\0") + 1]
        self._n_bytes += len(added)
        for number, name in _ENTRY.findall(os.fsdecode(added)):
            path = os.path.normpath(os.path.join(scratch.START, name))
            step = int(number or BEFORE_JOIN)
            if self._listed.get(path, step - 1) < step:
                news.append((path, step, path not in self._listed))
                self._listed[path] = step
        return news

    def follow(self, step: int, own: Container[str] = (),
               is_first: bool = False) -> None:
        """Comes before and after each look of a script that is at this step.
        It has made the paths in `own` itself. At its first look it cannot
        have used anything yet, so it also misses what the run has made before
        the join, and what compiled code has put into the run's folders."""
        with self._lock:
            self._step = step
            for path, made_at, is_new in self._read_list():
                if made_at >= step and path not in own:
                    self._veil(path, made_at, is_new, is_first)
            for path in self._drafts.come_to(step):
                if path in self._restored and self._restored.pop(
                        path) == identify(self._drafts.find(path)):
                    self._drafts.drop(path)

    def _veil(self, path: str, step: int, is_new: bool, is_first: bool
              ) -> None:
        drafts = self._drafts
        for real in walk(path) if is_first and is_new else ():
            drafts.veil(real)
        if step != BEFORE_JOIN:
            drafts.veil(path, step)
        self.has_veiled |= drafts.is_veiled(path) and os.path.lexists(path)
        if (is_new and os.path.lexists(copy := self._place_copy(path))
                and not drafts.has_changed(path)):
            draft = drafts.prepare(path)
            shutil.copy2(copy, draft, follow_symlinks=False)
            self._restored[path] = identify(draft)

    # ---- writing it ----

    def note_reading(self, name: str) -> None:
        if self._run:
            self._sources.add(_find_inode(name))

    def add(self, paths: Iterable[str], step: int = BEFORE_JOIN) -> None:
        new = [x for x in paths if self._listed.get(x, step - 1) < step]
        if not new:
            return
        self._listed.update(dict.fromkeys(new, step))
        head = "" if step == BEFORE_JOIN else f"{step}//"
        with contextlib.suppress(OSError):
            if not self._run:
                scratch.make()
            os.makedirs(self._folder, exist_ok=True)
            with open(f"{self._folder}/list", "ab") as file:
                file.write(os.fsencode("".join(f"{head}{shorten(x)}\0"
                                               for x in new)))

    def list_folders(self, made: Container[str]) -> list[str]:
        """Those among these paths into which a step has put something."""
        return sorted({folder for path, step in self._listed.items()
                       if step != BEFORE_JOIN
                       and (folder := os.path.dirname(path)) in made})

    def note_change(self, path: str, step: int, is_own: bool) -> None:
        """Comes before the real file changes, from the join on. With `is_own`
        this process has made it before its join."""
        if path in self._old:
            return
        self.follow(self._step)  # an earlier lead may have added to the list
        if not os.path.lexists(path):
            self.add([path], step)
        elif is_own:
            self.add([path])
        elif path not in self._listed:
            for old in [x for x in walk(path)
                        if x not in self._listed and x not in self._old]:
                self._old.add(old)
                if self._run and (os.path.islink(old) or not is_folder(old)
                                  and _find_inode(old) in self._sources):
                    self._keep(old, step)

    def _keep(self, path: str, step: int) -> None:
        copy = self._place_copy(path)
        try:
            os.makedirs(os.path.dirname(copy), exist_ok=True)
            shutil.copy2(path, copy, follow_symlinks=False)
            self.add([path], step)
        except OSError:  # the script needs the room more than a resume does
            with contextlib.suppress(OSError):
                os.remove(copy)
