# SPDX-License-Identifier: Apache-2.0
"""The state of a worker whose agent has given up the coordinator.

A state belongs between two steps, but the script waits in some call. If that
is an all-reduce of gradients, the step cannot be made. The model is still that
of the step before, so the state is the model and what was noted when the step
began. From any other call the script goes on as the only member, until it
comes to an all-reduce or to its next mini-batch.
"""
from __future__ import annotations

import contextlib
import os
from functools import partial
from typing import Any, Callable, NamedTuple

from .. import _abi, _tree
from .._data.draws import Draws
from .._data.epochs import Epochs
from .._generators import States
from .._group.group import Group
from .._group.passes import Passes
from .._state.replica import Replica
from .states import give

Undo = Callable[[], None]

_MOST_KEPT_BYTES = 64 << 10  # larger kept objects are not copied in each step
_RESCUED = "a host has left the checkpoint"


class _Mark(NamedTuple):
    """What a step may change before its all-reduce."""

    place: dict[str, Any]  # entries of the state
    generators: States | None  # None: Draws.succeed finds them
    kept: list[bytes] | None  # None: they were not copied
    undo: Undo | None  # for the counts of a trainer
    model: object  # see Replica.stamp
    rates: list[Any]
    is_early: bool  # the script has got no mini-batch since


class Rescue:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 passes: Passes, draws: Draws,
                 describe_place: Callable[[], dict[str, Any]],
                 save: Callable[[], dict[str, Any]]) -> None:
        self._group, self._replica = group, replica
        self._epochs, self._passes, self._draws = epochs, passes, draws
        self._describe_place, self._save = describe_place, save
        self._is_on = os.getenv("EBSP_RESCUE") == "1"
        self._mark: _Mark | None = None
        self._copies_kept = True
        self._note_counts: Callable[[], Undo | None] | None = None
        self._kept_as_follower: list[bytes] | None = None
        self._has_missed_lead = False  # since the last step
        self._has_begun = self._had_others = False  # when it was abandoned
        self._generators: States | None = None  # of the lead, at that time
        group.call_on_taking_lead(self._note_kept)
        group.call_on_abandoning(self._on_abandoned)

    # ---- while there is a coordinator ----

    def watch_trainer(self, note_counts: Callable[[], Undo | None]) -> None:
        """The kept object is the record of a trainer, which is too costly to
        copy in each step. `note_counts` returns what sets its counts back."""
        self._note_counts = note_counts

    def note_lead_part(self) -> None:
        """The script leaves out lines that only the lead runs."""
        self._has_missed_lead |= not self._epochs.is_inside

    def mark(self, generators: States | None = None) -> None:
        """A member is between two steps. If an iteration is about to begin,
        `generators` are those from which the lead will draw its order."""
        if self._has_begun:
            self._give(self._save, 0)
        if not self._is_on:
            return
        is_early = generators is not None
        if not (generators or self._draws.has_diverged):
            generators = self._replica.generators.save()
        self._mark = _Mark(
            self._describe_place(), generators, self._copy_kept(),
            self._note_counts() if self._note_counts else None,
            self._replica.stamp(), self._replica.get_rates(), is_early)

    def forget(self) -> None:
        """The script has gone on, so the mark no longer fits its model."""
        self._mark = None

    def note_step(self) -> None:
        self._mark, self._has_missed_lead = None, False

    def _copy_kept(self) -> list[bytes] | None:
        if self._note_counts or not self._replica.keep:
            return []
        if self._copies_kept:
            with contextlib.suppress(Exception):  # unsaved.py warns of that
                packed = list(map(_tree.pack, self._replica.save_kept()))
                if _MOST_KEPT_BYTES >= sum(
                        x.size for parts in packed for x in parts):
                    return list(map(_tree.join, packed))
        self._copies_kept = False
        return None

    # ---- after that ----

    def _note_kept(self) -> None:
        if self._group.is_abandoned:
            self._kept_as_follower = self._copy_kept()

    def _on_abandoned(self, had_members: int, has_pushed: bool) -> None:
        """See Group.call_on_abandoning."""
        if not self._has_begun:
            self._has_begun, self._had_others = True, had_members > 1
            self._take_over()
        mark = self._mark
        if mark and (has_pushed or mark.is_early or not had_members):
            n_since = ((self._epochs.run.drawn or 0)
                       - (mark.place["progress"]["drawn"] or 0))
            self._give(partial(self._describe_marked, mark),
                       n_since if had_members else 0)
        elif not had_members:
            self._group.call(_abi.COLLECT_ENTER, "")
        elif has_pushed and self._had_others:
            self._group.judge(_abi.REPORT_DIFFERENT, f"{_RESCUED} after a "
                              "step without the gradients of the others")

    def _take_over(self) -> None:
        """Makes up for what only the lost lead had, as far as possible."""
        if self._has_missed_lead:
            self._doubt("without what only the lead worker does between two "
                        "epochs")
        self._draws.succeed()
        self._generators = self._replica.generators.save()
        mark, before = self._mark, self._kept_as_follower
        if mark and mark.kept and before and (now := self._copy_kept()):
            # These have got the lead's numbers; see _state/kept.py.
            mark.kept[:] = [new if marked == old else marked for marked, old,
                            new in zip(mark.kept, before, now)]

    def _give(self, describe: Callable[[], Any], n_undone: int) -> None:
        """The agent ends this process. It has counted `n_undone` samples that
        the state lacks."""
        give(self._group, self._replica, _abi.COLLECT_STATE, "a rescue",
             describe, _abi.COLLECT_ONLY_SAVES, samples=n_undone,
             total=self._group.n_uncounted)

    def _doubt(self, how: str) -> None:
        self._group.judge(_abi.REPORT_UNCHECKED, f"{_RESCUED} {how}",
                          can_check=False)

    def list_findings(self) -> list[tuple[int, str]]:
        """For the state. A script that has gone on past its mark may have got
        only its own numbers from ebsp.sum and ebsp.mean."""
        if self._had_others and not (self._mark or self._note_counts) and (
                self._replica.keep or self._replica.has_stepped_plateau()):
            self._doubt("without the last metrics of the other workers")
        return self._group.list_findings()

    def _describe_marked(self, mark: _Mark) -> dict[str, Any]:
        replica, passes = self._replica, self._passes
        if mark.undo:
            mark.undo()
        passes.set_unstepped(0)  # so that the state has no gradients
        state = {**self._save(), **mark.place}
        state["generators"] = mark.generators or self._generators
        if mark.kept:
            state["replica"]["keep"] = [_tree.unpack(memoryview(x))
                                        for x in mark.kept]
        is_further_pass = passes.made and not (passes.is_in_window
                                               or passes.current.n_new)
        if (is_further_pass or mark.model != replica.stamp()
                or replica.has_scheduler()
                and mark.rates != replica.get_rates()):
            self._doubt("in a step that may have changed the model already")
        if mark.kept is None:
            self._doubt("in a step that may have changed the kept objects")
        if replica.has_statistics():
            self._group.note_other_statistics()
        return {**state, "findings": self.list_findings()}
