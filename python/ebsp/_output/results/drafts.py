# SPDX-License-Identifier: Apache-2.0
"""The drafts of one process: a tree of files that lies over the real ones.

All methods take real paths as `resolve` gives them, and need the functions of
os as they are without view.py. Only the last section changes real files.

A link among the drafts may lead to a real folder, and a caller may have a path
from before that link. So each change takes its place from `_place`, which
never lies behind a link.
"""
from __future__ import annotations

import contextlib
import errno
import fcntl
import heapq
import os
import shutil
import weakref
from os.path import isdir, isfile, islink, lexists
from typing import IO, Any, Callable, Iterator

from ..outputs import (identify, is_unfinished, list_outputs,
                       make_hidden_folder, redirect)
from . import scratch

BEFORE_JOIN = -1  # stands for a step
_MOST_LINKS = 40  # in a path, as in Linux
_MOST_BYTES = 1 << 30  # of earlier steps' drafts that have a real file


def is_folder(path: str) -> bool:
    return isdir(path) and not islink(path)


def walk(path: str) -> Iterator[str]:
    """The path and all that is below it, without following links."""
    if lexists(path):
        yield path
    with contextlib.suppress(OSError):
        for name in os.listdir(path) if is_folder(path) else ():
            yield from walk(os.path.join(path, name))


def _reopen(fd: int, path: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    flags = fcntl.fcntl(fd, fcntl.F_GETFL) & (os.O_ACCMODE | os.O_APPEND)
    redirect(fd, os.open(path, flags | os.O_CREAT, 0o666))


def _unshare(path: str) -> None:
    """A write to a hard link would change the file under its other names."""
    if isfile(path) and not islink(path) and os.stat(path).st_nlink > 1:
        with make_hidden_folder(os.path.dirname(path)) as hidden:
            os.replace(shutil.copy2(path, hidden), path)


class Drafts:
    def __init__(self) -> None:
        self._root = f"{scratch.FOLDER}/{os.getpid()}"
        self._names: set[str] = set()  # all parts of the paths that differ
        self._removed: dict[str, tuple[int, ...]] = {}  # until they change
        # The run has made these after a step that the script has yet to leave.
        self._veiled: dict[str, int] = {}
        self._due: list[tuple[int, str]] = []  # the same as a heap
        self.n_veils = 0  # so far
        self.aliases: dict[str, str] = {}
        self.logs: set[str] = set()  # files that the script may keep open
        self.files: weakref.WeakSet[IO[Any]] = weakref.WeakSet()  # of these

    # ---- reading ----

    def may_cover(self, name: str) -> bool:
        """A quick test that spares most calls the time of `resolve`."""
        return bool(self._names) and (
            name.rpartition("/")[2] in self._names or islink(name)
            or any(x.rpartition("/")[2] in name for x in self.aliases))

    def resolve(self, name: str, follows: bool = True) -> str:
        """As os.path.realpath, with the links that the script sees."""
        if not os.path.isabs(name):
            name = f"{os.getcwd()}/{name}"
        parts = name.removeprefix(self._root).rstrip("/").split("/")
        path, n_links = "/", 0
        while parts:
            path = os.path.normpath(os.path.join(path, parts.pop(0)))
            with contextlib.suppress(OSError):  # it is no link
                if (parts or follows) and n_links < _MOST_LINKS:
                    target = os.readlink(self.find(path))
                    target = os.path.join(os.path.dirname(path), target)
                    parts[:0] = target.removeprefix(self._root).split("/")
                    path, n_links = "/", n_links + 1
        return path

    def is_removed(self, path: str) -> bool:
        return path in self._removed and self._removed[path] == identify(path)

    def has_changed(self, path: str) -> bool:
        return self.is_removed(path) or lexists(self._root + path)

    def is_veiled(self, path: str) -> bool:
        return path in self._veiled and not lexists(self._root + path)

    def find(self, path: str) -> str:
        """Where the script reads this path."""
        if path.rpartition("/")[2] not in self._names:
            return path
        draft = self._root + path
        if self.is_removed(path) or self.is_veiled(path):
            return draft
        return draft if lexists(draft) and not (is_folder(draft)
                                                and isdir(path)) else path

    def covers(self, path: str) -> bool:
        return self.find(path) != path

    def list_folder(self, path: str, review: Callable[[], None] = lambda: None
                    ) -> list[str]:
        """`review` may veil what the lead has added to the real folder."""
        names = [x for x in os.listdir(self.find(path))
                 if not is_unfinished(x)]
        review()
        with contextlib.suppress(OSError):
            names += os.listdir(self._root + path)
        return [x for x in dict.fromkeys(names) if x not in self._names
                or lexists(self.find(os.path.join(path, x)))]

    # ---- what the script cannot have made yet ----

    def veil(self, path: str, step: int = BEFORE_JOIN) -> None:
        """The script sees the real file only when it has left that step."""
        if self._veiled.get(path, step - 1) < step:
            self._note(path)
            self._veiled[path] = step
            self.n_veils += 1
            heapq.heappush(self._due, (step, path))

    def unveil(self, path: str) -> None:
        self._veiled.pop(path, None)

    def come_to(self, step: int) -> list[str]:
        """Returns the paths that this unveils."""
        paths = []
        while self._due and self._due[0][0] < step:
            due, path = heapq.heappop(self._due)
            if self._veiled.get(path) == due:
                self.unveil(path)
                paths.append(path)
        return paths

    # ---- changing ----

    def _note(self, path: str) -> None:
        self._names.update(path.split("/"), (".", ".."))

    def _is_behind_link(self, path: str) -> bool:
        folder = os.path.dirname(self._root + path)
        return os.path.realpath(folder) != folder

    def _place(self, path: str) -> tuple[str, str]:
        """The path as the script would find it now, and its draft."""
        if path and self._is_behind_link(path):
            path = self.resolve(path, False)
            if self._is_behind_link(path):
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), path)
        return path, self._root + path

    def prepare(self, path: str, copies: bool = False) -> str:
        """Returns the place of the draft. With `copies` a new one begins as
        the real file, which the lead may delete at any moment."""
        path, draft = self._place(path)
        scratch.make()
        os.makedirs(os.path.dirname(draft), exist_ok=True)
        if copies and not self.covers(path):
            with contextlib.suppress(FileNotFoundError):
                if is_folder(path):
                    os.makedirs(draft, exist_ok=True)
                else:
                    shutil.copy2(path, draft, follow_symlinks=False)
        self._note(path)
        return draft

    def make_folder(self, path: str) -> None:
        os.makedirs(self.prepare(path), exist_ok=True)
        self._removed.pop(path, None)

    def reveal(self) -> None:
        self._removed.clear()
        self.come_to(BEFORE_JOIN + 1)

    def drop(self, path: str) -> None:
        """The script sees the real file instead."""
        self.unveil(path)
        self._discard(path)

    def _discard(self, path: str) -> None:
        path, draft = self._place(path)
        self._removed.pop(path, None)
        if is_folder(draft):
            shutil.rmtree(draft)
        elif lexists(draft):
            os.remove(draft)

    def remove(self, path: str) -> None:
        self._discard(path)
        for real in walk(path):
            self._note(real)
            self._removed[real] = identify(real)

    def move(self, source: str, path: str, is_own: bool = False) -> None:
        """With `is_own` the source is real, and nobody else needs it. If it is
        missing, the lead has moved it already."""
        (source, draft), (path, _) = self._place(source), self._place(path)
        if source == path or not lexists(self.find(source)):
            return
        for real in () if is_own else walk(source):
            if not self.covers(real):
                self.prepare(real, copies=True)
        self._discard(path)
        with contextlib.suppress(FileNotFoundError):
            shutil.move(source if is_own else draft, self.prepare(path))
        self.remove(source)
        for moved in self.list_paths(path):
            self._note(moved)
            if is_own:
                _unshare(self._root + moved)

    def add_alias(self, path: str, target: str) -> None:
        """From now on the path stands for the target, with its drafts."""
        path, _ = self._place(path)
        for old in self.list_paths(path):
            new = target + old.removeprefix(path)
            if is_folder(self._root + old):
                self.make_folder(new)
            else:
                os.replace(self._root + old, self.prepare(new))
            if old in self.logs:
                self.logs.add(new)
        self.drop(path)
        os.symlink(target, self.prepare(path))
        self.aliases = {**self.aliases, path: target}

    def list_paths(self, top: str = "") -> list[str]:
        _, draft = self._place(top)
        paths = (x.removeprefix(self._root) for x in walk(draft))
        return [x for x in paths if x and x not in self.aliases]

    def trim(self, paths: list[str]) -> list[str]:
        """Drops the first of these drafts if all take much room, and the
        script can read the lead's files instead. Returns the others."""
        n_bytes, kept = 0, []
        for path, draft in map(self._place, reversed(paths)):
            if isfile(draft):
                n_bytes += os.path.getsize(draft)
                if n_bytes > _MOST_BYTES and isfile(path):
                    self.drop(path)
                else:
                    kept.append(path)
        return kept[::-1]

    def renew(self, paths: list[str], copies: bool) -> None:
        """These drafts give way to their real files. With `copies` the first
        ones are copied, as the lead may change them ahead of this script."""
        n_bytes = 0
        for path in paths:
            self.drop(path)
            with contextlib.suppress(FileNotFoundError):
                n_bytes += os.path.getsize(path)
                if copies and n_bytes <= _MOST_BYTES:
                    self.prepare(path, copies=True)

    # ---- files that are open ----

    def list_open(self) -> list[tuple[int, str]]:
        """Includes drafts, under their real paths."""
        plain = {x for _, x in list_outputs() if not x.startswith(self._root)}
        found = ((fd, x.removeprefix(self._root))
                 for fd, x in list_outputs(of_any_kind=True))
        return [(fd, x) for fd, x in found
                if x in self.logs or x in plain and fd > 2]

    def list_positioned(self) -> set[str]:
        """Those open files that are written at a place, and not at their end.
        """
        return {path for fd, path in self.list_open()
                if not fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_APPEND}

    def flush(self) -> None:
        for file in list(self.files):
            with contextlib.suppress(OSError, ValueError):
                file.flush()

    def divert(self, is_result: Callable[[str], bool]) -> None:
        """What the script writes to its open files now goes to drafts."""
        self.flush()
        for fd, path in self.list_open():
            if is_result(path):
                self.logs.add(path)
                draft = self.prepare(path, copies=True)
                _reopen(fd, os.devnull if islink(draft) else draft)

    # ---- back to the real files ----

    def publish(self, path: str) -> None:
        """The real file appears at once."""
        if is_folder(draft := self._root + path):
            os.makedirs(path, exist_ok=True)
            return
        os.makedirs(folder := os.path.dirname(path), exist_ok=True)
        with make_hidden_folder(folder) as hidden:
            os.replace(shutil.copy2(draft, hidden, follow_symlinks=False),
                       path)

    def publish_removal(self, path: str) -> None:
        """A file stays if it has changed since the script has removed it."""
        for real in reversed([x for x in walk(path) if self.is_removed(x)
                              and not lexists(self._root + x)]):
            with contextlib.suppress(OSError):
                os.rmdir(real) if is_folder(real) else os.remove(real)

    def settle(self) -> None:
        """The script sees the real files again, and its logs go on in them. A
        draft without a real file stays, since the script may count on it."""
        self.reveal()
        self.flush()
        for fd, path in self.list_open():
            if os.readlink(f"/proc/self/fd/{fd}") != path:
                _reopen(fd, path)
        for path in self.list_paths():
            if lexists(path) and self.covers(path):
                self.drop(path)
