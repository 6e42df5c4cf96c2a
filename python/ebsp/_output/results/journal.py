# SPDX-License-Identifier: Apache-2.0
"""What a process has made before its join, and which of that are results.

The results are hidden from later workers and from a resumed script, which then
choose the same folder and do not refuse it. Before the first step such a
folder has a few settings, logs and plots, which the script does not read.
Anything else may be data, and stays visible.
"""
from __future__ import annotations

import contextlib
import copy
import itertools
import os
import re
from os.path import basename, dirname

from .drafts import is_folder, walk
from .scratch import START

_MOST_PATHS, _MOST_BYTES = 200, 16 << 20  # in a folder of results
_CAPACITY = 10_000


def _has_number(path: str) -> bool:
    return bool(re.search(r"\d", basename(path)))


class Journal:
    def __init__(self) -> None:
        self.made: dict[str, str] = {}  # the mode of each; see Rule
        self._names: set[str] = set()  # their last parts
        self._filled: set[str] = set()  # folders that have files
        self._read: set[str] = set()
        self._sought: set[str] = set()  # last parts, too
        self._sources: set[int] = set()  # their hashes, for all that was read
        self.foreign: set[str] = set()  # what other workers may have made
        self.has_backup = False  # it may have made the only copy of something

    def freeze(self) -> Journal:
        """A copy to read while the script goes on."""
        frozen = copy.copy(self)
        frozen.made = self.made.copy()
        return frozen

    def add(self, path: str, mode: str) -> None:
        self.made[path] = mode
        self._names.add(basename(path))
        if mode != "d":
            self._filled.add(dirname(path))

    def note_look(self, name: str, reads: bool) -> None:
        base = basename(name.rstrip("/"))
        if reads:
            self._sources.add(hash(base))
        if not reads and len(self._sought) < _CAPACITY:
            self._sought.add(base)
        elif reads and base in self._names:
            path = os.path.realpath(name)
            if self.made.get(path, "d") != "d" or path in self._filled:
                self._read.add(path)

    def note_loss(self, path: str, is_moved: bool = False) -> None:
        """The script removes or replaces the path, perhaps after copying it.
        """
        if path not in self.made and (is_moved or any(
                hash(basename(x)) in self._sources for x in walk(path))):
            self.has_backup = True

    def list_logs(self, open_files: set[str]) -> list[str]:
        return [x for x, mode in self.made.items() if x not in self._read and (
            x in open_files or "a" in mode and _has_number(x))]

    def list_numbered_texts(self) -> list[str]:
        """Such as settings that are named by the clock."""
        return [x for x, mode in self.made.items() if x not in self._read
                and mode != "d" and "b" not in mode and _has_number(x)]

    def list_numbered_files(self, open_files: set[str]) -> list[str]:
        """Such as samples that are named by the clock. One that the script has
        read, and a large one, may be data."""
        return [x for x, mode in self.made.items()
                if mode != "d" and _has_number(x) and x not in self._read
                and x not in open_files and os.path.isfile(x)
                and os.path.getsize(x) < _MOST_BYTES]

    def _list_if_results(self, top: str) -> list[str]:
        """Binary files count only if a counter or the clock may have named
        their folder, so that the script makes it again."""
        paths = list(itertools.islice(
            (x for x in walk(top) if x in self.made or x not in self.foreign),
            _MOST_PATHS + 1))
        files = [x for x in paths if not is_folder(x)]
        is_named = any(_has_number(x) or basename(x) in self._sought
                       for x in paths if x not in files)
        with contextlib.suppress(OSError):
            if (len(paths) <= _MOST_PATHS and self._read.isdisjoint(paths)
                    and all(x in self.made for x in files)
                    and (is_named or all("b" not in self.made[x]
                                         for x in files))
                    and sum(os.lstat(x).st_size for x in files) < _MOST_BYTES):
                return [x for x in paths if x in self.made]
        return []

    def list_results(self, open_files: set[str]) -> list[str]:
        """A folder beside new data may be a part of these, which the script
        reads later. If it has looked for a file and then made it, that may be
        a flag such as "data.done". The flag could stand for any folder, so
        none counts as results then."""
        if self.has_backup:
            return []
        tops = [x for x in self.made
                if dirname(x) not in self.made and os.path.lexists(x)]
        logs = self.list_logs(open_files)
        found = {x: self._list_if_results(x) if is_folder(x)
                 else [x] * (x in logs) for x in tops}
        if any(not (found[x] or is_folder(x) or x in self._read)
               and basename(x) in self._sought for x in tops):
            return []
        with_data = {dirname(x) for x in tops if x in self._read
                     or is_folder(x) and not found[x]} - {START}
        return [path for top in tops if dirname(top) not in with_data
                for path in found[top]]
