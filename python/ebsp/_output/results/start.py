# SPDX-License-Identifier: Apache-2.0
"""The files of a script until it joins.

Nothing shows yet whether a new file is data or a result, so it is real. Worker
0 goes first, and so gets the names that the script gets alone. The others then
find its downloads, but not its results. In a process that repeats the start of
another one, each change to a file that exists is a draft.
"""
from __future__ import annotations

import contextlib
import os
import sys
from typing import Any

from ... import _claim, _command, _process, _turns
from ..._patch import names
from ..claims import Claims
from . import caches, scratch
from .found import Found
from .journal import Journal
from .view import Rule, View

_MOST_CLAIMS = 1000


class Start(Rule):
    def __init__(self) -> None:
        self._journal, self._found = Journal(), Found()
        self._borrowed: set[str] = set()  # folders of other workers
        self._claims = Claims()
        self._has_waited = False
        self._is_second = False  # worker 0 has gone first in this folder
        self._repeats = _process.is_resumed()

    def _wait(self) -> None:
        """In a script that asks for its rank, worker 0 may wait for others.
        """
        is_apart = _process.tells_workers_apart()
        if not (_process.leads() or _turns.await_shown_worker(is_apart)):
            return
        if not (_process.leads() or is_apart):
            results = scratch.ask_results()
            self._is_second = results is not None
            self._repeats |= self._is_second or _process.is_replacement()
            for path in results or ():
                view.drafts.hide(path)
        self._has_waited = True

    def note_look(self, name: str, reads: bool) -> None:
        if not (self._has_waited or reads and not os.path.isdir(name)
                or caches.is_importing() or caches.is_seeking_installed()
                or caches.has_path(os.path.abspath(name))):
            self._wait()
        self._journal.note_look(name, reads)
        self._restore()
        if reads:
            self._found.note_reading(name)

    def _restore(self) -> None:
        if _process.is_resumed():
            self._found.restore(view.drafts)

    def await_turn(self, path: str, is_model: bool) -> None:
        if not (_claim.is_taken() or _turns.is_before_join()):
            _withdraw()  # another process of the command has joined
            return
        if not self._has_waited:
            self._wait()
        self._restore()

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
        return self._journal.list_results(self._list_open())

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

    def note_real_change(self, path: str) -> None:
        """Comes after the join, and before the change."""
        self._found.note_change(path, path in self._journal.made)

    def tell_results(self) -> None:
        with view.plain():
            view.drafts.flush()
            results = self._list_results()
            if _process.leads():
                scratch.tell_results(results)
            if _process.leads() or self._is_second:
                self._found.add(results)


view, start = View(), Start()
_patches = contextlib.ExitStack()


def _withdraw() -> None:
    view.follow(Rule())
    with view.plain():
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
