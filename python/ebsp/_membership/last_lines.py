# SPDX-License-Identifier: Apache-2.0
"""The lines behind a script's loop over its epochs.

The final state is taken after these lines. A script that gets it may change
its objects in the epochs that it skips, so it takes the state once more behind
them. That is exact if the last lines of the lead have changed nothing. So the
lead compares its objects before and after these lines, and the state names
those that differ. For a loop of the script's own, loop_end.py says when these
lines begin.
"""
from __future__ import annotations

import contextlib
from typing import Any, Callable

from .. import _advice, _progress
from .._data.epochs import Epochs
from .._group.group import Group
from .._objects import mark
from .._state import keeping
from .._state.replica import Replica
from .states import digest_tree, hashing

MODEL = "the model"  # among the names of what has changed

_ADVICE = "what it saves may differ from the script alone; " + (
    f"if that matters, {_advice.OWN_RESUME}" if _advice.is_unchanged() else
    "write `for epoch in range(ebsp.epoch(), E)`, and change only copies "
    "after that loop")


class LastLines:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 restore: Callable[[bool], None]) -> None:
        """`restore` loads the final state; see `is_early` of Replica.load."""
        self._group, self._replica, self._epochs = group, replica, epochs
        self._restore = restore
        self._has_trainer = False
        # When the script left the loop: the steps, the marks and the rates.
        self._left: tuple[list[int], list[object], list[Any]] | None = None

        # These describe the final state that this worker holds.
        self._taken: list[object] = []  # the marks after it was loaded
        self._changed: list[str] | None = None  # None: the lead could not tell
        self._is_restored = False  # since the last iteration
        self._has_written = False  # a file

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
        titles = MODEL, *map(keeping.get_title, self._replica.keep)
        return [title for title, old, new in zip(titles, before, self._mark())
                if old != new]

    # ---- where the script is ----

    def begin_epoch(self) -> None:
        if not self._has_trainer:
            self._left, self._is_restored = None, False

    def note_exit(self) -> None:
        """The script or its trainer has left the loop."""
        if self._group.is_active and not self._taken:
            replica = self._replica
            self._left = list(replica.steps), self._mark(), replica.get_rates()

    def have_begun(self) -> bool:
        """Whether the script has left its loop, and made no step since."""
        return bool(self._left and self._left[0] == self._replica.steps)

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

    def note_write(self) -> None:
        """The script is about to replace a file."""
        self._has_written |= bool(self._taken)

    def _is_exact(self) -> bool:
        return self._changed == [] and not self._epochs.is_behind()

    def undo_skipped(self) -> None:
        """Takes back what the script has changed in skipped epochs."""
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
