# SPDX-License-Identifier: Apache-2.0
"""The lines behind a script's loop over its epochs.

The final state is taken after these lines. A script that gets it may change
its objects in the epochs that it skips, so it takes the state once more behind
them. That is exact if the last lines of the lead have changed nothing. So the
lead compares its objects before and after these lines, and the state names
those that differ.
"""
from __future__ import annotations

import contextlib
import sys
from types import FrameType
from typing import Any, Callable

from .. import _keep, _progress
from .._earlier import find_replaced_path
from .._libraries import names, python, safetensors
from .._objects import mark
from .epochs import Epochs
from .extent import (Extent, find_loops, has_left, is_outside_of_loops,
                     list_frames)
from .group import Group
from .replica import Replica
from .states import digest_tree, hashing

_ADVICE = ("what it saves may differ from the script alone; write `for epoch "
           "in range(ebsp.epoch(), E)`, and change only copies after that "
           "loop")


class LastLines:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 restore: Callable[[bool], None]) -> None:
        """`restore` loads the final state; see `is_early` of Replica.load."""
        self._group, self._replica, self._epochs = group, replica, epochs
        self._restore = restore
        self._around_join = find_loops(None)
        self._loop: Extent | None = None
        self._head = 0  # its first line, if it is known to be the outermost
        self._has_trainer = False
        # When the script left the loop: the steps, the marks and the rates.
        self._left: tuple[list[int], list[object], list[Any]] | None = None

        # These describe the final state that this worker holds.
        self._taken: list[object] = []  # the marks after it was loaded
        self._changed: list[str] | None = None  # None: the lead could not tell
        self._is_restored = False  # since the last iteration
        self._has_written = False  # a file
        epochs.call_on_move(self._on_move)

    def expect_trainer(self) -> None:
        """A trainer skips no epochs, and tells when it leaves its loop."""
        self._has_trainer = True

    def _mark(self) -> list[object]:
        """Stands for the model and each kept object. A fingerprint may miss a
        factor of 2. A model that is no longer as joined may have no marks."""
        replica = self._replica
        with hashing(self._group), contextlib.suppress(Exception):
            marks = list(map(mark, _progress.counting(replica.list_values())))
            kept = [] if self._has_trainer else replica.save_kept()
            return [[replica.fingerprint(), *marks], *map(digest_tree, kept)]
        return [None]

    def _name_changes(self, before: list[object]) -> list[str]:
        titles = "the model", *map(_keep.get_title, self._replica.keep)
        return [title for title, old, new in zip(titles, before, self._mark())
                if old != new]

    # ---- where the script is ----

    def _on_move(self, begins: bool) -> None:
        """A loop around ebsp.join is one over trainings, unless the script has
        joined by itself, inside its loops."""
        python.unwatch_lines(self._before_line)
        if begins and not self._has_trainer:
            self._left, self._is_restored = None, False
            loops = find_loops(None)
            inner = [x for x in loops if x not in self._around_join]
            self._loop = (inner or loops[:2])[-1] if loops else None
            self._head = inner[-1][1].start if inner[1:] else 0
        if self._loop and not self._epochs.is_inside:
            code, lines = self._loop
            python.watch_lines([x for x in list_frames() if x.f_code is code
                                and x.f_lineno in lines][:1],
                               self._before_line)

    def _before_line(self, frame: FrameType, returns: bool) -> None:
        if returns or self._loop and frame.f_lineno not in self._loop[1]:
            python.unwatch_lines(self._before_line)
            if not has_left(sys.exc_info()[1], self._loop):
                self._undo_skipped()
                self.note_exit()
        elif (frame.f_lineno == self._head and self._group.is_active
              and not self._epochs.is_behind()):  # a new epoch may follow
            self._undo_skipped()

    def note_exit(self) -> None:
        """The script or its trainer has left the loop."""
        if self._group.is_active and not self._taken:
            replica = self._replica
            self._left = list(replica.steps), self._mark(), replica.get_rates()

    def is_from_loop(self, error: BaseException | None) -> bool:
        return has_left(error, self._loop)

    def have_raised(self, error: BaseException, has_loader: bool) -> bool:
        """Whether the exception is known to come from the last lines."""
        if not has_loader:
            return is_outside_of_loops(error)
        return bool(self._left and self._left[0] == self._replica.steps
                    and not self.is_from_loop(error))

    # ---- giving the final state ----

    def list_changes(self) -> list[str] | None:
        """What the last lines have changed; None if that is not known."""
        replica = self._replica
        if self._taken:  # it passes that state on
            return self._changed
        if not (self._left and self._left[0] == replica.steps):
            return None
        _, marks, rates = self._left
        if self._group.has_missed_lead_part:
            marks = marks[:1] + [None] * len(replica.keep)
        return self._name_changes(marks) + ["the learning rate"] * (
            rates != replica.get_rates())

    # ---- taking it ----

    def take(self, state: dict[str, Any]) -> None:
        """This worker has loaded a state."""
        self._taken = self._mark() if state["final"] else []
        self._changed, self._is_restored = state.get("changed"), False
        if self._taken:
            with names.for_training():
                python.watch_events({"open", "os.rename"}, self._on_event)
                safetensors.watch_saves(self._note_write)

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        self._has_written |= bool(self._taken
                                  and find_replaced_path(event, args))

    def _note_write(self, path: object) -> None:
        self._has_written = True

    def _is_exact(self) -> bool:
        return self._changed == [] and not self._epochs.is_behind()

    def _undo_skipped(self) -> None:
        if not self._taken:
            return
        if self._has_written and self._group.leads:
            self._doubt(self._name_changes(self._taken))
        self._restore(not (self._is_exact() and self._group.is_active))
        self._taken, self._is_restored = self._mark(), True

    def settle(self) -> bool:
        """The script ends, or trains on. Returns whether it has gone on from
        the final state at the very place at which that holds."""
        is_exact = self._is_restored and self._is_exact()
        if self._taken and not is_exact and (self._group.leads
                                             or self._has_written):
            self._doubt(self._changed or ([] if self._has_trainer else
                                          self._name_changes(self._taken)))
        self._taken, self._is_restored = [], False
        return is_exact

    def _doubt(self, titles: list[str]) -> None:
        if first := list(dict.fromkeys(titles))[:2]:
            self._group.doubt(
                "the script may have repeated or lost a change of "
                f"{' and '.join(first)}", _ADVICE, can_check=False)
