# SPDX-License-Identifier: Apache-2.0
"""What the state of the run cannot hold.

The lead finds it in the first steps, long before anybody needs the state. Each
state lists its gaps, so that a worker which takes one knows what it lacks.
No state has the script's own variables, and no run knows if they matter.
"""
from __future__ import annotations

from typing import Any, Sequence

from .. import _abi, _advice, _tree
from .._error import Error
from .._group.group import Group
from .._state.replica import Replica
from .._state.values import Gap
from .states import collecting, warn_of_no_checkpoint

_MOST_NAMED = 2
_ADVICE = "let a state_dict() give tensors, numbers and texts in its place"
_MISMATCH_ADVICE = (
    f"create it before the training, or {_advice.OWN_RESUME}"
    if _advice.is_unchanged() else
    "create it before ebsp.join, or before the loop if ebsp.steps() is past "
    "the step that creates it")
_MISSED_ADVICE = "a resume or restart resets its variables; " + (
    f"if a count of steps or a best score matters, {_advice.OWN_RESUME}"
    if _advice.is_unchanged() else
    "begin a count of steps at `ebsp.steps()`, and pass other state as "
    "`ebsp.join(..., keep=[...])`")


def _read(saved: Any) -> list[Gap]:
    return [Gap(*x) for x in saved.get("gaps", ())]


def _name(gaps: Sequence[Gap]) -> str:
    names = list(dict.fromkeys(x.what for x in gaps))
    return " and ".join(names[:_MOST_NAMED]
                        + ["more"] * (len(names) > _MOST_NAMED))


class Unsaved:
    """Its methods take what Replica.save has returned."""

    def __init__(self, group: Group, replica: Replica) -> None:
        self._group, self._replica = group, replica
        self._due = 1  # in steps
        self._has_trainer = self._has_missed_steps = False

    def expect_trainer(self) -> None:
        """The state has the counts and the callbacks of a trainer."""
        self._has_trainer = True

    def note_missed_steps(self) -> None:
        """This worker has loaded a state, but has kept its own variables."""
        group = self._group
        if self._has_trainer or not any(self._replica.steps):
            return
        if not self._has_missed_steps:
            self._has_missed_steps = True
            group.call_on_taking_lead(self._doubt_lead)
        if group.leads:
            self._doubt_lead()
        else:
            group.count_watched()

    def _doubt_lead(self) -> None:
        """The lead sets the learning rate, ends the training, and saves."""
        self._group.doubt("the lead's script has missed steps of the run",
                          _MISSED_ADVICE, can_check=False)

    def look_if_due(self) -> None:
        """An optimizer may get its state late, as behind a gradient scaler."""
        group, steps = self._group, max(self._replica.steps)
        if steps < self._due or not group.leads:
            return
        self._due = 2 * steps
        try:
            with collecting(group, "it checks that its state can be saved"):
                if not (tried := self._replica.try_saving()):
                    return
                saved, n_bytes = tried
                self.check(saved)
                n_bytes += sum(part.size for part in _tree.pack(saved))
        except Exception as reason:
            warn_of_no_checkpoint(group, reason)
        else:
            group.client.report(_abi.REPORT_STATE_SIZE, samples=n_bytes)

    def check(self, saved: Any) -> None:
        """Raises an error if an object could not give its state at all. Such a
        checkpoint must not replace a better one."""
        gaps = _read(saved)
        if failure := next((x.failure for x in gaps if x.failure), None):
            raise Error(failure)
        if gaps:
            self._group.warn("checkpoints and new workers will lack "
                             f"{_name(gaps)}, which ebsp cannot store: "
                             f"{_ADVICE}")

    def take(self, saved: Any, has_members: bool) -> None:
        """This worker is about to train on from that state. Among members it
        must not make other steps than they do."""
        group, gaps = self._group, _read(saved)
        steering = [x for x in gaps if x.steers]
        if steering and has_members and group.size > 1:
            group.withdraw(f"it would lack {_name(steering)}, which ebsp "
                           "cannot store", _abi.CHOICE_FORCED)
        elif steering:
            group.differ(f"the checkpoint has not kept {_name(steering)}",
                         _ADVICE)
        elif gaps:
            group.doubt(f"a worker has gone on without {_name(gaps)}", _ADVICE,
                        can_check=False)

    def compare(self, saved: Any, has_members: bool, is_final: bool) -> None:
        """This worker has loaded that state. A final one may have what a
        script does after its training, so a mismatch proves nothing there."""
        group = self._group
        if not (found := self._replica.find_mismatches(saved, is_final)):
            return
        cause = f"the script and the run's state differ in {_name(found)}"
        if is_final or not any(x.steers for x in found):
            group.doubt(cause, _MISMATCH_ADVICE, can_check=False)
        elif has_members and group.size > 1:
            group.withdraw(cause, _abi.CHOICE_FORCED)
        else:
            group.differ(cause, _MISMATCH_ADVICE)
