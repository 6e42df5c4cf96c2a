# SPDX-License-Identifier: Apache-2.0
"""Watches over the real files of a script in lockstep.

As a rule only the lead changes these; see results/. But all workers do so in a
script that asks for its rank, and they may then write the same file.
"""
from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import sys
import time
import traceback
from threading import get_ident
from typing import Any, Callable, Iterator

from .. import _advice
from .._group.group import Group
from .._process import tells_workers_apart
from .._script import LOADER, get_module, is_users, name_place
from . import audit
from .claims import Claims
from .earlier import EarlierModels, find_replaced_path, find_watched_path
from .outputs import identify, make_hidden_folder

# The events of sys.audit that two workers cannot have for one file, with the
# place of its name among their arguments.
_CHANGES = {"open": 0, "os.link": 1, "os.rename": 0}


def _find_change_ns(path: str) -> int | None:
    """When a regular file was written last."""
    with contextlib.suppress(OSError):
        if os.path.isfile(path):
            return os.stat(path).st_mtime_ns
    return None


@contextlib.contextmanager
def _in_turn(folder: str) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # a file system may have no locks
            lock = os.open(folder, os.O_RDONLY)
            stack.callback(os.close, lock)
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


class Files:
    def __init__(self, group: Group) -> None:
        self._group = group
        self._may_clash = tells_workers_apart() or not _advice.is_unchanged()
        self._caller = os.getpid(), get_ident()
        self._since_ns = 0
        self._has_led = False
        self._has_evaluated = False
        self._earlier: EarlierModels | None = None
        self._touched: set[str] = set()  # by this worker
        self._saved: dict[str, tuple[int, ...]] = {}  # by `write_whole`
        self.claims = Claims()
        self._is_writing = False

    def watch(self) -> None:
        """From now on a file gets a warning if several workers write it."""
        self._since_ns, self._has_led = time.time_ns(), self._group.leads
        audit.watch_events(_CHANGES, self._on_event)

    def is_watching(self) -> bool:
        """Whether the script's own thread runs, and ebsp writes nothing."""
        return (not self._is_writing
                and self._caller == (os.getpid(), get_ident()))

    def note_evaluation(self) -> None:
        """What the script writes from now on may depend on what only the lead
        has seen, such as its best model so far. No successor could go on with
        that, so the first such file keeps the lead here."""
        self._has_evaluated = True

    def keep_earlier(self, is_founder: bool,
                     is_misled: Callable[[], bool] | None = None) -> None:
        """The script names nothing in keep=. So what others have saved before
        it has entered, or has become the lead, may need a copy."""
        self._earlier = EarlierModels(
            not is_founder, self._group.warn,
            "compare the two when the run has ended" if _advice.is_unchanged()
            else "hold the best score in a dict, and join with `keep=[best]`",
            is_misled)
        self._earlier.watch_saves()
        self._group.call_on_taking_lead(self._earlier.extend)

    def note_save(self) -> None:
        """A trainer may load what it has saved, such as its best model."""
        self._group.keep_lead_in_folder()

    def _note_write(self) -> None:
        if self._has_evaluated:
            self._group.keep_lead()

    def _is_protected(self, path: str, changed_ns: int | None,
                      is_current: bool) -> bool:
        """A script that saves under `if rank == 0` does so only in the worker
        that has handed over, which therefore replaces older runs' files."""
        if changed_ns is None or self._saved.get(path) == identify(path):
            return False
        if is_current and self.claims.is_abandoned(path):
            return False
        has_handed_over = self._has_led and not self._group.leads
        return not has_handed_over or changed_ns > self._since_ns

    def write_whole(self, name: str | os.PathLike[str], may_replace: bool,
                    is_current: bool, write: Callable[[str], object],
                    steps: int = 0) -> None:
        """Has `write` make a file that appears at once, so that all workers
        can write and read it. Without `may_replace` a file stays as it is,
        unless this worker has written it, or has the current model and no
        other one writes that file. What the lead has saved after the same
        `steps` stays in any case."""
        path = os.path.realpath(name)
        folder, base = os.path.split(path)
        changed_ns = _find_change_ns(path)
        if not may_replace and self._is_protected(path, changed_ns,
                                                  is_current):
            return
        self.claims.claim(path)
        self._note_write()
        self._copy_if_earlier(path)
        self._touched.add(path)
        with self.unwatched():
            if (os.path.exists(path) and not (changed_ns and os.access(
                    path, os.W_OK)) or not os.access(folder, os.W_OK)):
                write(os.fspath(name))  # a device, or it fails as alone
                return
            with make_hidden_folder(folder) as hidden:
                new = os.path.join(hidden, base)
                write(new)
                with contextlib.suppress(FileNotFoundError):
                    shutil.copymode(path, new)
                with _in_turn(folder):
                    self._replace(new, path, str(steps))

    def _replace(self, new: str, path: str, tag: str) -> None:
        if self._group.leads:
            self.claims.claim(path, tag)
        elif self.claims.is_claimed(path, tag) and os.path.exists(path):
            return
        self._saved[path] = identify(new)
        shutil.move(new, path)

    @contextlib.contextmanager
    def unwatched(self) -> Iterator[None]:
        was_writing, self._is_writing = self._is_writing, True
        try:
            yield
        finally:
            self._is_writing = was_writing

    def _copy_if_earlier(self, path: str) -> None:
        """Comes before the script replaces that file."""
        if self._earlier:
            with self.unwatched():
                self._earlier.note_replacement(path)

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        """Without a mode it is os.open, with which libraries take locks."""
        is_alone = event == "open" and args[2] & os.O_EXCL  # no other has it
        if self._group.is_over or not self.is_watching() or not (
                event != "open" or is_alone
                or args[1] and args[2] & os.O_CREAT):
            return
        if self._group.leads and not self._has_led:  # it takes over the files
            self._has_led, self._since_ns = True, time.time_ns()
        path = find_watched_path(args[_CHANGES[event]])
        if replaced := find_replaced_path(event, args):
            self._copy_if_earlier(replaced)
            if event == "os.rename":
                self._touched.add(replaced)
        if path and is_alone:
            self._touched.add(path)
        elif path:
            self._check_write(path, is_moved=event == "os.rename")

    def _check_write(self, path: str, is_moved: bool) -> None:
        self._note_write()
        if self._may_clash and self._is_shared(path, is_moved):
            self._warn_of_clash()

    def _warn_of_clash(self) -> None:
        stack = list(traceback.walk_stack(sys._getframe()))
        if any(get_module(frame).startswith(LOADER) for frame, _ in stack):
            self._group.warn(
                f"{name_place(stack)}: the loader writes the same file in "
                "several workers, which is harmless for a cache that is made "
                "for several processes")
        elif any(is_users(frame) for frame, _ in stack):
            self._group.warn(
                f"{name_place(stack)}: several workers write the same file, "
                f"which may damage it or fail: {_advice.leave_to_lead()}")
        else:
            self._group.warn(
                "an installed tool writes the same file in several workers: "
                "that is harmless for the final model, but may damage a log")

    def _is_shared(self, path: str, is_moved: bool) -> bool:
        """Whether another process has written the file first, or has moved it
        away before this one could."""
        is_new = path not in self._touched
        if is_moved:
            return not (is_new or os.path.lexists(path))
        self._touched.add(path)
        return is_new and (_find_change_ns(path) or 0) > self._since_ns
