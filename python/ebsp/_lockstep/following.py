# SPDX-License-Identifier: Apache-2.0
"""How a worker that does not lead keeps out of the lead's files.

Outside of its loop it lets the lead go first. It then knows which files are
the lead's, and whether the lead has ended, so that nothing is left to do.
"""
from __future__ import annotations

import contextlib
import os
import sys
import threading
from typing import Any, Callable

from .._earlier import find_watched_path
from .._libraries import python, safetensors
from .._script import tells_workers_apart
from .epochs import Epochs
from .files import Files
from .group import Group
from .membership import Membership
from .passes import Passes
from .sinks import divert, list_outputs, open_sink, restore

# The events of sys.audit that change a folder, with the place of the name
# among their arguments.
_CHANGES = {"os.mkdir": 0, "os.remove": 0, "os.rename": 1, "os.link": 1,
            "os.symlink": 1, "shutil.rmtree": 0}
_TEMPORARY = "tempfile.mkdtemp", "tempfile.mkstemp"


def _holds_lock() -> bool:
    """The lead may be waiting for a lock on a file."""
    with contextlib.suppress(OSError), open("/proc/locks") as locks:
        return any(line.split()[4] == str(os.getpid()) for line in locks)
    return False


class Following:
    def __init__(self, group: Group, epochs: Epochs, passes: Passes,
                 membership: Membership, files: Files,
                 has_loader: bool) -> None:
        self._group, self._epochs, self._passes = group, epochs, passes
        self._membership, self._files = membership, files
        self._has_loader = has_loader
        self._is_wanted = not tells_workers_apart()
        self._temporary: set[str] = set()
        self._seen: set[str] = set()  # what the script has wanted to change
        self._spared: set[str] = set()  # folders with what it may not delete
        self._skipped_at = -1  # the steps; see note_skipped
        self._n_answers = -1  # of the client, after the last wait
        self._lead_ends = False
        self._outputs = dict(list_outputs())
        for path in self._outputs.values():
            files.claims.claim(path)

    def watch(self) -> None:
        """Comes after the entry, when all first members have made their
        claims."""
        if not self._is_wanted:
            return
        self._group.call_on_taking_lead(self._take_lead)
        if self._group.leads:
            self._take_lead()
        else:
            self._divert_outputs()
        if self._group.size > 1 or not self._group.leads:
            python.watch_events({*_CHANGES, *_TEMPORARY}, self._on_event)
            python.wrap_open(self._open)
            python.guard_os("remove unlink rmdir", self._spares)
            python.guard_os("rename replace", self._leaves_in_place)
            python.guard_os("mkdir", self._was_spared)
            safetensors.watch_saves(self._leaves_out)

    def _take_lead(self) -> None:
        restore()
        self._files.claims.claim(".", "lead")

    def _divert_outputs(self) -> None:
        with self._files.unwatched():
            for fd, path in list_outputs():
                if (self._outputs.get(fd) == path
                        and self._files.claims.is_claimed(path)):
                    divert(fd, path)

    def note_skipped(self) -> None:
        """The script leaves out lines that only the lead runs."""
        self._skipped_at = self._group.count_steps()

    def await_lead(self) -> bool:
        """Lets the lead come to its next call, where this worker can wait.
        Returns whether the lead's script has come to its end."""
        group = self._group
        if group.leads or not self._is_wanted or group.client.is_waiting:
            return False
        if group.is_over:
            return not group.goes_on
        if self._n_answers != group.client.n_answers and self._can_wait():
            self._lead_ends = group.await_lead()
            self._n_answers = group.client.n_answers
            if group.leads and self._skipped_at == group.count_steps():
                group.note_unsaved()
        return self._lead_ends and not group.leads

    def _can_wait(self) -> bool:
        """Inside the loop a wait would slow the steps down."""
        return (self._membership.is_live and not self._epochs.is_inside
                and (self._has_loader or self._passes.is_between_steps()
                     and not self._group.overlap) and not _holds_lock())

    def _find_path(self, name: Any) -> str | None:
        """None unless the script changes a file that may be the lead's."""
        if (self._group.leads or not self._files.is_watching()
                or not threading.main_thread().is_alive()):  # as in atexit
            return None
        path = above = find_watched_path(name)
        while above and above not in self._temporary:
            above = above.rpartition("/")[0]
        return None if above else path

    def _give_way(self) -> None:
        """A worker with a folder of its own goes on, and saves its copy."""
        if self.await_lead() and self._files.claims.is_claimed(".", "lead"):
            sys.exit()

    def _leaves_out(self, name: Any) -> bool:
        """Comes before the script writes a file. True if that is the lead's.
        """
        path = self._find_path(name)
        if not path or self._files.has_written(path) or (
                os.path.exists(path) and not os.path.isfile(path)):
            return False
        # Without a loader, only a repetition shows where the loop is.
        is_in_loop = (self._epochs.is_inside if self._has_loader
                      else path in self._seen)
        self._seen.add(path)
        if not is_in_loop:
            self._give_way()
        is_left_out = not self._group.leads and (
            self._files.is_of_another(path) or os.path.exists(path)
            and not self._membership.has_current_model())
        if is_left_out and is_in_loop:  # it may be about this worker's share
            self._files.warn_of_clash()
        return is_left_out

    def _open(self, own: Callable[..., Any], file: Any, mode: str = "r",
              *args: Any, **options: Any) -> Any:
        if (set(mode).isdisjoint("wax") or options.get("opener")
                or not self._leaves_out(file)):
            return own(file, mode, *args, **options)
        options["opener"] = lambda *_: open_sink(
            os.path.realpath(os.fsdecode(file)))
        with self._files.unwatched():
            return own(file, mode, *args, **options)

    def _spares(self, name: str) -> bool:
        """Comes before the script deletes something. True if that is a file of
        the lead, or a folder with one. The lead may have saved it behind this
        line, by a function that writes nothing in this worker."""
        path = self._find_path(name)
        if not path or os.path.islink(name) or self._files.has_written(path):
            return False
        self._give_way()
        if self._group.leads or not (self._was_spared(path)
                                     or self._files.is_of_another(path)):
            return False
        self._spared.add(os.path.dirname(path))
        return True

    def _leaves_in_place(self, name: str) -> bool:
        """A worker with a folder of its own needs the file's new name. Any
        other lets the lead go first, because torch.save writes in both."""
        if not (self._find_path(name)
                and self._files.claims.is_claimed(".", "lead")):
            return False
        self._give_way()
        return self._spares(name) or not (
            self._group.leads or self._epochs.is_inside
            or os.path.lexists(name))

    def _was_spared(self, name: str) -> bool:
        """The script takes such a folder for deleted, and may make it anew."""
        return self._find_path(name) in self._spared and os.path.isdir(name)

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        """A name below the descriptor of a folder comes from shutil.rmtree."""
        if event in _TEMPORARY:
            if path := self._find_path(args[0]):
                self._temporary.add(path)
        elif args[-1] in (-1, None, args[0]) and (
                path := self._find_path(args[_CHANGES[event]])):
            if not (self._files.has_written(path)
                    or event == "os.mkdir" and path in self._seen):
                self._give_way()
            self._seen.add(path)
