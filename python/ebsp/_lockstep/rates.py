# SPDX-License-Identifier: Apache-2.0
"""Learning rates that do not go on from those of a state.

Whatever sets them may be out of ebsp's sight, such as a generator. A state has
no later rates to compare with, but it has the first ones of the run, to which
a schedule returns if it begins again.
"""
from __future__ import annotations

from typing import Any

from .._advice import keep
from .group import Group

_N_FIRST = 2  # a schedule sets its first rate before or after the first step


class Rates:
    def __init__(self, group: Group) -> None:
        self._group = group
        self._first: list[Any] = []  # those of the run that differ
        self._repeats = False  # the run has returned to one of these
        self._last: Any = None
        self._is_new = False  # they have not changed since the state
        self._preset: Any = None  # what the script had set in their place
        self._is_astray = False  # only those of the lead keep it right
        group.call_on_taking_lead(self._judge)

    def save(self, now: list[Any]) -> list[Any]:
        return [self._first, self._repeats, now]

    def load(self, state: dict[str, Any], own: list[Any],
             has_scheduler: bool) -> None:
        """The script is where the lead was when it gave that state, unless
        that is a final one. An older state has no rates."""
        self._first, self._repeats, self._last = state.get("rates",
                                                           [[], True, own])
        self._is_new, self._is_astray = not has_scheduler, False
        self._preset = None if state["final"] else own

    def note(self, rates: list[Any]) -> None:
        """The lead has these at an exchange."""
        preset, self._preset = self._preset, None
        if rates == self._last:
            return
        is_back = rates in self._first and (self._last != self._first[0])
        if self._is_new and self._group.leads and (
                rates == preset or is_back and not self._repeats):
            self._is_astray = True
            self._judge()
        if len(self._first) < _N_FIRST:
            self._first.append(rates)
        self._repeats |= is_back
        self._last, self._is_new = rates, False

    def note_astray(self) -> None:
        """The script of this newcomer has set other rates than the lead's."""
        self._is_astray = True

    def _judge(self) -> None:
        if self._is_astray:
            self._group.doubt(
                "the learning rate does not go on from the run's state",
                "compute it from `ebsp.steps()` or from the epoch; if an "
                f"object sets it, {keep()}", can_check=False)
