# SPDX-License-Identifier: Apache-2.0
"""How a worker that does not lead keeps out of the lead's files.

Outside of its loop it lets the lead go first. It then knows which files are
the lead's, and whether the lead has ended, so that nothing is left to do.
"""
from __future__ import annotations

import contextlib
import os
import shutil
import threading
from types import FrameType
from typing import Any, Callable

from .._data.epochs import Epochs
from .._error import PACKAGE, Lost
from .._group.events import Epoch
from .._group.group import Group
from .._group.passes import Passes
from .._lockstep.ending import Ending
from .._membership.membership import Membership
from .._patch import safetensors
from .._process import tells_workers_apart
from .._turns import holds_lock
from . import audit, tracing
from .earlier import find_watched_path
from .extent import Extent, LoopOwner, find_loops, is_within, list_frames
from .files import Files
from .sinks import divert, list_outputs, open_sink, restore

# The events of sys.audit that change files. For each path that they change,
# it has the places of the name and of the folder's descriptor.
_CHANGES = {"os.mkdir": [(0, 2)], "os.remove": [(0, 1)], "os.rmdir": [(0, 1)],
            "os.link": [(1, 3)], "os.symlink": [(1, 2)],
            "os.rename": [(0, 2), (1, 3)]}


class Following:
    def __init__(self, group: Group, epochs: Epochs, passes: Passes,
                 membership: Membership, files: Files, ending: Ending,
                 loop: LoopOwner | None) -> None:
        self._group, self._epochs, self._passes = group, epochs, passes
        self._membership, self._files = membership, files
        self._ending, self._loop = ending, loop
        self._is_watching = False
        self._private: set[str] = set()  # with all that is below them
        self._own: set[str] = set()  # what this worker has changed
        self._seen: set[str] = set()  # what the script has wanted to change
        self._loops: list[Extent] = []
        self._left_at = self._skipped_at = -1  # steps; see the next methods
        self._n_answers = -1  # of the client, after the last wait
        self._lead_ends = False
        self._neighbour: int | None = None  # a lead that was in this folder
        self._outputs = set(list_outputs())
        for _, path in self._outputs:
            files.claims.claim(path)
        files.claims.claim(".", str(group.rank))

    def watch(self, has_drafts: bool) -> None:
        """Comes after the entry, when all first members have made their
        claims. A worker with drafts need not leave out any change."""
        if tells_workers_apart():
            return
        if has_drafts:
            self._is_watching = self._group.size > 1 or not self._group.leads
            return
        self._group.call_on_taking_lead(restore)
        self._group.call_on_taking_lead(self._own.clear)
        for fd, path in self._outputs.intersection(list_outputs()):
            if not self._group.leads and self._files.claims.is_claimed(path):
                with self._files.unwatched():
                    divert(fd, path)
        if self._group.leads:
            restore()
        if self._group.size > 1 or not self._group.leads:
            audit.allow_vetoes()
            audit.watch_events(_CHANGES, self._on_change)
            audit.watch_events({"open"}, self._on_open)
            audit.watch_events({"tempfile.mkdtemp", "shutil.rmtree"},
                               self._on_tree)
            safetensors.watch_saves(lambda x: self._leaves_out(self._find(x)))
            self._is_watching = True

    # ---- the lead goes first ----

    def note_epoch(self, what: Epoch) -> None:
        """Lines are traced only between two iterations, so no step is slower.
        """
        if not self._is_watching:
            return
        tracing.unwatch_lines(self._before_line)
        self._is_beside_lead()
        if self._loop and not self._loop.has_trainer:
            if what is not Epoch.ENDS:
                self._loops, self._left_at = find_loops(), -1
            if self._loops and not what.has_steps_ahead and self._follows():
                tracing.watch_lines(list_frames(), self._before_line)

    def _before_line(self, frame: FrameType, returns: bool) -> None:
        """A script that has stored its mini-batches trains behind that loop.
        """
        if returns or self._is_in_loop():
            return
        if self._left_at < 0:
            self._left_at = self._group.count_steps()
        if not (self._follows() and self.is_after_training()):
            tracing.unwatch_lines(self._before_line)
            return
        with contextlib.suppress(Lost):  # the line may be handling that
            self._give_way()

    def _is_in_loop(self) -> bool:
        return (is_within(*self._loops[-1]) if self._loops
                else bool(self._loop))

    def is_after_training(self) -> bool:
        return self._left_at == self._group.count_steps()

    def note_skipped(self) -> None:
        """The script leaves out lines that only the lead runs."""
        self._skipped_at = self._group.count_steps()

    def await_lead(self) -> bool:
        """Lets the lead come to its next call, where this worker can wait.
        Returns whether the lead's script has come to its end."""
        group = self._group
        if group.leads or tells_workers_apart() or group.client.is_waiting:
            return False
        if group.is_over:
            return not group.goes_on
        if self._n_answers != group.client.n_answers and self._can_wait():
            self._lead_ends = group.await_lead()
            self._n_answers = group.client.n_answers
            if group.leads and self._skipped_at == group.count_steps():
                group.note_unsaved()
        return self._lead_ends and not group.leads

    def _is_between_epochs(self) -> bool:
        return bool(self._loop) and not self._epochs.is_inside

    def _can_wait(self) -> bool:
        """Inside the loop a wait would slow the steps down."""
        membership = self._membership
        is_finished = bool(membership.state) and membership.has_arrived()
        return (membership.is_live or is_finished) and (
            self._is_between_epochs() or self._passes.is_between_steps()
            and not (self._group.overlap or self._is_in_loop())
        ) and not holds_lock()

    def _is_beside_lead(self) -> bool:
        """Remembers that, because the lead's claim ends with its process."""
        lead, claims = self._group.lead, self._files.claims
        if self._neighbour != lead and claims.is_claimed(".", str(lead)):
            self._neighbour = lead
        return self._neighbour == lead

    def _give_way(self, moved: str = "") -> None:
        """With a line and a folder of its own, a worker saves its copy."""
        if self.await_lead() and (PACKAGE != "ebsp" or self._is_beside_lead()):
            self._ending.leave_to_lead(lambda: self._discard(moved, moved))

    def has_seen(self, path: str) -> bool:
        return path in self._seen

    def let_lead_go_first(self, path: str, source: str = "") -> bool:
        """Comes before a change to the path. Returns False inside a step.
        Without a loader, only a repetition shows where the loop is."""
        is_in_step = not self._is_between_epochs() and (
            self._is_in_loop() or path in self._seen)
        self._seen.add(path)
        if not is_in_step and self._follows():
            self._give_way(source)
        return not is_in_step

    # ---- a change to a file of the lead is left out ----

    def _follows(self) -> bool:
        return (not self._group.leads and self._files.is_watching()
                and threading.main_thread().is_alive())  # not so in atexit

    def _find(self, name: Any, folder: int | None = None) -> str:
        """The path, if that may be the lead's. With the descriptor of a
        folder, or -1, it follows no link at the end."""
        if not self._follows() or isinstance(name, int):
            return ""
        name, link = os.fsdecode(name), ""
        if folder not in (None, -1):
            name = os.path.join(f"/proc/self/fd/{folder}", name)
        if folder is not None and os.path.islink(name):
            name, link = os.path.split(name)
        path = above = find_watched_path(name) or ""
        while above and above not in self._private:
            above = above.rpartition("/")[0]
        return "" if above or not path else f"{path}/{link}".rstrip("/")

    def _is_own(self, path: str) -> bool:
        return not path or (path in self._own and
                            not self._files.claims.is_claimed(path, "lead"))

    def _is_leads(self, path: str) -> bool:
        """An empty folder may have its time from this worker's deletions."""
        if self._is_own(path) or self._files.has_saved(path) or (
                not self._is_beside_lead()
                and next(os.walk(path), None) == (path, [], [])):
            return False
        return self._files.is_of_another(path) or (
            os.path.lexists(path) and not self._membership.has_current_model())

    def _leaves_out(self, path: str, source: str = "") -> bool:
        """Decides about each change to a path; `source` is moved there. In a
        folder of its own, that may come from a library in C."""
        if self._is_own(path) and self._is_own(source):
            return False
        is_in_step = not self.let_lead_go_first(path, source)
        if self._group.leads:
            return False
        if self._is_leads(path) or source and self._is_beside_lead() and (
                self._is_leads(source) or not os.path.lexists(source)):
            if is_in_step:  # it may be about this worker's share
                self._files.warn_of_clash()
            return True
        self._own.add(path)
        return False

    def _on_open(self, event: str, args: tuple[Any, ...]) -> None:
        """Without a mode it is os.open, which makes locks and temporary files.
        """
        def drop(call: Callable[..., Any]) -> Any:
            with self._files.unwatched():
                return call(opener=lambda *_: open_sink(path))

        name, mode, flags = args
        if not (flags & os.O_CREAT and (path := self._find(name))):
            return
        if not mode and flags & os.O_EXCL:
            self._private.add(path)
        elif mode and (os.path.isfile(path) or not os.path.exists(path)
                       ) and self._leaves_out(path):
            audit.veto(drop)
            self._files.warn_of_clash()

    def _on_change(self, event: str, args: tuple[Any, ...]) -> None:
        *moved, path = (self._find(args[name], args[folder])
                        for name, folder in _CHANGES[event])
        source = "".join(moved)
        if event == "os.mkdir" and os.path.isdir(path):
            if self._is_leads(path):
                audit.veto(lambda _: None)
        elif self._leaves_out(path, source):
            self._own.discard(os.path.dirname(path))  # which is not empty
            audit.veto(lambda _: self._discard(source, args[0]) if moved
                       else None)
            self._files.warn_of_clash()
        elif source or event in ("os.remove", "os.rmdir"):
            self._own.discard(source or path)
            for top, folders, files in os.walk(source):
                self._own.update(f"{path}{top[len(source):]}/{name}"
                                 for name in folders + files)

    def _discard(self, path: str, name: Any) -> None:
        """Deletes this worker's copy of what the lead has moved."""
        if name and (self._is_own(path) or self._files.has_saved(path)):
            self._own.add(path)
            with contextlib.suppress(OSError):
                shutil.rmtree(name) if os.path.isdir(name) else os.remove(name)

    def _on_tree(self, event: str, args: tuple[Any, ...]) -> None:
        """shutil.rmtree reads the folder before it changes anything."""
        path = self._find(args[0])
        if event == "tempfile.mkdtemp":
            self._private.add(path)
        elif not self._is_own(path):
            self._give_way()
