# SPDX-License-Identifier: Apache-2.0
"""When a worker may go on with its set-up, beside worker 0 of its machine.

It never decides about a path before worker 0 has. So it waits at a file that
is missing or new, at a listing and at a new path, until worker 0 has passed
the scope of that call. What worker 0 has made there is complete by then. It is
either data, which this worker uses, or a result, which is hidden.

Where the places of the two cannot be compared, as in a thread, the worker
waits for the join of worker 0. That one never waits, so there is no deadlock.
"""
from __future__ import annotations

import contextlib
import functools
import os
import stat
import threading

from . import caches, reports, twins
from .drafts import Drafts
from .scopes import Place, Scope, find_place
from .scratch import START

_make_scope = functools.lru_cache(maxsize=1000)(Scope)


def find_change(name: str) -> float | None:
    """The time of the last one, or None for a path that is missing."""
    with contextlib.suppress(OSError, ValueError):
        return os.stat(name).st_ctime
    return None


class Beside:
    """The methods that begin with `may` ask worker 0, and do not wait."""

    def __init__(self, drafts: Drafts) -> None:
        self._drafts, self._pid = drafts, os.getpid()
        self._report: reports.Report | None = None  # the last one
        self._results: dict[str, Place] = {}
        self._listed_at = 0.0  # when worker 0 has told of these
        self._passed_at: dict[Place, float] = {}  # by this worker's place

    def shares_folder(self) -> bool:
        return bool(self._report and self._report.folder == START)

    def hide_results(self, results: dict[str, Place]) -> None:
        """What has looked like a result so far may have turned out as data."""
        for path in self._results.keys() - results.keys():
            self._drafts.unveil(path)
        for path in results:
            self._drafts.veil(path)
        self._results = results

    def _ask(self, name: str = "", path: str = "", makes: bool = False,
             wants_results: bool = False) -> reports.Report | None:
        if report := reports.ask(name, path, makes, wants_results):
            self._report = report
            self._listed_at = max(self._listed_at, report.since)
            if wants_results and self.shares_folder():
                self.hide_results(report.results)
            if wants_results:
                self._listed_at = report.time
        return report

    def _is_comparable(self) -> bool:
        return (self._pid == os.getpid()
                and threading.current_thread() is threading.main_thread())

    def is_old(self, name: str, reads: bool) -> bool:
        """Whether the answer is one from before the run. Until worker 0
        answers, that is assumed only of a file that the script reads."""
        try:
            status = os.stat(name)
        except (OSError, ValueError):
            return False
        is_folder = stat.S_ISDIR(status.st_mode)
        if is_folder and reads:
            return False
        if not (report := self._report or self._ask()):
            return reads
        return status.st_ctime < report.since or (
            is_folder and 0 < twins.find_birth(name) < report.since)

    def _list_results(self, path: str) -> list[str]:
        return [x for x in self._results if caches.is_below(x, path)
                and not self._drafts.has_changed(x)]

    def _is_sorted(self, path: str) -> bool:
        """Whether it is known that the path has no results."""
        changed = find_change(path)
        return changed is None or (changed < self._listed_at
                                   and not self._list_results(path))

    def may_look(self, name: str, reads: bool) -> bool:
        if not self._is_comparable():
            return False
        place, path = find_place(), os.path.realpath(name)
        changed = find_change(path)
        is_listing = reads and os.path.isdir(path)
        scope = _make_scope(place, reads and changed is None)
        if changed is None or is_listing:
            is_done = bool(self._report
                           and scope.is_passed(self._report.place, False))
        else:
            is_done = changed < self._passed_at.get(place, 0)
        if not is_done:
            if not (report := self._ask(name, path)) or report.is_writing:
                return False
            if report.look == "failed":
                scope = _make_scope(place, True)
            if scope.is_passed(report.place, bool(report.look)):
                self._passed_at[place] = report.time
            elif is_listing or not (reads and report.look == "read"):
                return False
        # Worker 0 has yet to show whether it reads what it has made there.
        return self._is_sorted(path) or bool(
            self._ask(wants_results=True)) and not any(
                scope.has(self._results[x]) for x in self._list_results(path))

    def _has_passed(self, path: str = "") -> reports.Report | None:
        report = self._ask(path=path, makes=bool(path))
        return report if report and _make_scope(find_place()).is_passed(
            report.place, report.has_changed) else None

    def may_change_result(self, path: str) -> bool:
        """The change is a draft if worker 0 has the path, or has had it."""
        if not (self._is_comparable() and (self._report or self._ask())):
            return False
        if not self.shares_folder():
            return (caches.is_below(path, START)
                    or self.may_change_cache(path, False))
        if not (os.path.lexists(path)
                or self._drafts.covers(os.path.dirname(path))):
            if not (report := self._has_passed(path)):
                return False
            if report.has_changed and not os.path.lexists(path):
                self._drafts.veil(path)
        return self._is_sorted(path) or bool(self._ask(wants_results=True))

    def may_change_cache(self, path: str, is_harmless: bool) -> bool:
        """Such a change is real, and worker 0 may be reading its own file."""
        report = self._is_comparable() and self._has_passed(path)
        return bool(report and (is_harmless or not (
            report.has_changed or (find_change(path) or 0) > report.since)))

    def may_start_child(self) -> bool:
        """Nothing shows which files a child process writes."""
        report = self._is_comparable() and self._has_passed()
        return bool(report and not report.has_child_written)
