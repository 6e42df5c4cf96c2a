# SPDX-License-Identifier: Apache-2.0
"""The files of a script until it joins.

Nothing shows yet whether a new file is data or a result, so it is real. Worker
0 goes first at each path, and so gets the names that the script gets alone.
The others then find its downloads, but not its results. In a process that
repeats the start of another one, each change to a file that exists is a draft.
"""
from __future__ import annotations

import contextlib
import functools
import os
import re
import sys
import threading
from typing import Any, Callable

from ... import _claim, _command, _process, _script, _turns
from ..._patch import names
from .. import audit
from ..claims import Claims
from . import caches, scratch
from .beside import Beside, find_change
from .drafts import BEFORE_JOIN
from .found import Found
from .journal import Journal
from .reports import Reporter
from .view import Rule, View

_MOST_CLAIMS = 1000


def _is_python(command: Any) -> bool:
    """Whether it names Python, or a tool that is installed beside that."""
    folder = os.path.dirname(sys.executable)
    words = command if isinstance(command, (list, tuple)) else [command]
    return any(re.fullmatch(r"python[\d.]*", name)
               or name and folder not in ("/bin", "/usr/bin")
               and os.path.isfile(os.path.join(folder, name))
               for word in words for name in map(os.path.basename,
                                                 os.fsdecode(word).split()))


class Start(Rule):
    def __init__(self) -> None:
        self._journal, self.found = Journal(), Found(view.drafts)
        self._beside = Beside(view.drafts)
        self._reporter = Reporter(self._journal.foreign)
        self._borrowed: set[str] = set()  # folders of other workers
        self._claims = Claims()
        self._has_waited = _process.leads()  # for the join of worker 0
        self._is_second = False  # worker 0 has gone first in this folder
        self._repeats = _process.is_resumed() or _process.is_trial()
        self._pid, self._step = os.getpid(), BEFORE_JOIN
        self._has_looked = self._has_changed = False
        self._locks: set[str] = set()  # files that lock while they exist
        self._looked = threading.local()  # at a file of this age

    def begin(self) -> None:
        if _process.leads() and os.getenv("EBSP_HOOK_LOCAL_WORKERS") != "1":
            self._reporter.open(self._list_results, view.plain)

    def end(self) -> None:
        self._reporter.end()
        self._has_waited = True

    @functools.cached_property
    def _is_apart(self) -> bool:
        return _process.tells_workers_apart()

    def _wait(self, may_go_on: Callable[[], bool]) -> None:
        """In a script that asks for its rank, worker 0 may wait for others.
        """
        self._locks = set(filter(os.path.lexists, self._locks))
        if _turns.await_shown_worker(self._is_apart, lambda: (
                not self._is_apart and may_go_on() or bool(self._locks))):
            self._has_waited = True
            if not self._is_apart:
                self._meet_first()
        elif not self._is_apart:
            self._is_second |= self._beside.shares_folder()
        self._repeats |= self._is_second

    def _meet_first(self) -> None:
        if told := scratch.ask_results():
            self._is_second = True
            self.found.use_list_of(told[0])
            self._beside.hide_results(dict.fromkeys(told[1], ()))
        self._repeats |= _process.is_replacement()

    def _is_own(self, path: str) -> bool:
        return (path in self._journal.made or view.drafts.has_changed(path)
                or view.is_temporary(path))

    def _await_look(self, name: str, reads: bool) -> None:
        if self._has_waited or name.endswith(".pyc"):  # it appears at once
            return
        path = os.path.abspath(name)
        if not (caches.is_of_system(path) or self._beside.is_old(name, reads)
                or self._is_own(path) and not (reads and os.path.isdir(name))
                or caches.is_importing() or caches.is_seeking_installed()):
            self._wait(lambda: self._beside.may_look(name, reads))

    def note_look(self, name: str, reads: bool) -> None:
        self._journal.note_look(name, reads)
        self._reporter.note_look(name, reads)
        if not self._has_waited:
            self._looked.change = find_change(name)
        self._await_look(name, reads)
        self._follow()
        if reads:
            self.found.note_reading(name)

    def lags(self) -> bool:
        return not _process.leads()

    def review(self, name: str, reads: bool) -> None:
        if not self._has_waited and self._looked.change != find_change(name):
            self._await_look(name, reads)
        self._follow()

    def _follow(self) -> None:
        """The lead may be training already. A fork does not learn of the
        steps, so it sees all files once its worker has joined."""
        is_first, self._has_looked = not self._has_looked, True
        if self._pid != os.getpid() and not _turns.is_before_join():
            self._pid, self._step = os.getpid(), sys.maxsize  # of a loader
        if (_process.is_resumed() or self._step != BEFORE_JOIN
                or not _process.leads() and self.found.has_news()
                and not self._is_apart):
            self.found.follow(self._step, self._journal.made, is_first)
            self._repeats |= self.found.has_veiled

    def await_turn(self, path: str, is_model: bool) -> None:
        if not (_claim.is_taken() or _turns.is_before_join()):
            _withdraw()  # another process of the command has joined
            return
        self._has_changed = True
        self._reporter.note_change(path)
        if not (self._has_waited or self._is_own(path)):
            self._wait(lambda: self._beside.may_change_result(path))
        self._follow()

    def await_cache(self, path: str, mode: str) -> None:
        self._reporter.note_change(path)
        if (self._has_waited or caches.is_of_system(path)
                or caches.is_importing()):
            return
        is_lock = os.path.basename(path).endswith("lock")
        is_harmless = (is_lock or mode == "d"
                       or not mode and caches.is_being_filled())
        self._wait(lambda: self._beside.may_change_cache(path, is_harmless))
        if is_lock and "x" in mode and not os.path.lexists(path):
            self._locks.add(path)

    def await_child(self, event: str, args: tuple[Any, ...]) -> None:
        """A launcher waits for its child, so worker 0 would never pass."""
        command = args[0] if event == "os.system" else args[1]
        with view.plain():
            if not (self._has_waited or caches.is_importing()
                    or not self._has_changed and _is_python(command)):
                self._wait(self._beside.may_start_child)

    def is_draft(self, path: str) -> bool:
        return self._repeats and path not in self._journal.made and (
            os.path.lexists(path) or view.drafts.covers(path)
            or view.drafts.covers(os.path.dirname(path)))

    def may_share(self, folder: str) -> bool:
        return self._repeats and self._claims.is_claimed(folder, scratch.RUN)

    def note_change(self, path: str, mode: str) -> None:
        if mode == "d" and self.may_share(path):
            self._borrowed.add(path)
        elif self.is_draft(path):
            return
        elif os.path.lexists(path):
            if "w" in mode or not mode:
                self._journal.note_loss(path)
        elif mode and os.path.isdir(os.path.dirname(path)):
            self._journal.add(path, mode)
            if mode == "d" and len(self._journal.made) < _MOST_CLAIMS:
                self._claims.claim(path, scratch.RUN)

    def note_move(self, source: str) -> None:
        self._journal.note_loss(source, is_moved=True)

    def _list_open(self) -> set[str]:
        return {path for _, path in view.drafts.list_open()}

    def _list_results(self) -> list[str]:
        return self._journal.freeze().list_results(self._list_open())

    def list_repeated(self) -> set[str]:
        """What this process has made although the lead has its own."""
        is_all = self._repeats and not self._journal.has_backup
        return self._borrowed.union(self._journal.made if is_all
                                    else self._list_results())

    def list_named(self) -> list[str]:
        """The folders, logs and texts whose names the script has chosen."""
        return sorted(filter(os.path.exists, {
            *self._borrowed, *self._journal.list_logs(self._list_open()),
            *self._journal.list_numbered_texts(),
            *(x for x, mode in self._journal.made.items() if mode == "d")}))

    def list_named_files(self) -> list[str]:
        """The other files whose names it has chosen, the oldest first."""
        with contextlib.suppress(OSError):
            return self._journal.list_numbered_files(self._list_open())
        return []

    def note_real_change(self, path: str, step: int) -> None:
        """Comes after the join, and before the change."""
        self.found.note_change(path, step, path in self._journal.made)

    def tell_results(self) -> None:
        with view.plain():
            view.drafts.flush()
            results = self._list_results()
            if _process.leads():
                scratch.tell_results(results)
            if _process.leads() or self._is_second:
                self.found.add(results)
        self.end()

    def hide_results(self) -> None:
        """The training will begin again. A folder that this process has made
        for the files of its steps is a result, too, whatever they are."""
        self.tell_results()
        if _process.leads():
            with view.plain():
                self.found.add(self.found.list_folders(self._journal.made))

    def meet(self) -> None:
        """Comes when the lead is known to have joined."""
        if told := scratch.ask_results():
            self.found.use_list_of(told[0])


view = View()
start = Start()
_script.unwatched = view.plain
_patches = contextlib.ExitStack()


def _withdraw() -> None:
    view.follow(Rule())
    start.end()
    with view.plain():
        start.found.follow(sys.maxsize)
        view.drafts.settle()


def install(module: Any) -> None:
    """The start-up hook calls this when the script has imported the module."""
    if _claim.is_taken():
        return
    if "ebsp" in sys.modules:
        _withdraw()
        _patches.close()
    elif _turns.is_before_join() and not _command.search_for_ebsp():
        view.follow(start)
        _claim.before_join.add(start.tell_results)
        with names.until(_patches):
            view.wrap()
            if start.lags():
                audit.watch_events(("os.system", "subprocess.Popen"),
                                   start.await_child)
        start.begin()
