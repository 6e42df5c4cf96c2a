# SPDX-License-Identifier: Apache-2.0
"""Which random numbers a worker draws.

The lead draws as the script does alone. The others draw the same numbers
between two iterations, and numbers of their own while they train. A worker
that skips an iteration takes the generators that this has left in the lead.
"""
from __future__ import annotations

from typing import Any

from .. import _abi, _process
from .._generators import Generators, States, are_equal
from .._group.group import Group
from .epochs import Epochs
from .feeds import Feed

_MOST_ENDS = 512  # each takes up to 15 kB of a state


class Draws:
    def __init__(self, group: Group, generators: Generators, epochs: Epochs,
                 feed: Feed | None) -> None:
        self._group, self._generators = group, generators
        self._epochs, self._feed = epochs, feed
        self._is_apart = not feed  # without iterations it always trains
        self.has_diverged = False  # from the lead
        self.began: States = {}  # the current iteration
        self._origin: int | None = None  # stands for the first of these
        self._last_end: dict[int, States] = {}  # under its iteration
        self._ends: dict[int, States] = {}  # see `begin`
        self._replayed: States = {}  # where these ends lead a newcomer

    # ---- members ----

    def take(self, states: States | None = None) -> None:
        """Goes on from the lead's generators, by default the present ones."""
        if states:
            self._generators.load(states)
        self.has_diverged = self._is_apart and not self._group.leads
        if self.has_diverged:
            self._generators.diverge(self._group.rank, self._epochs.next)

    def stay_together(self) -> None:
        """The loop gives each pass a seed of its own."""
        self._is_apart = False

    def part(self) -> None:
        """Passes follow, in which each worker needs noise of its own."""
        if not self._is_apart:
            self._is_apart = True
            self.take()

    def unite(self, note: Any = None) -> dict[int, Any]:
        """All members take the lead's generators. Returns their notes, as
        Group.try_gather does."""
        group, self._is_apart = self._group, not self._feed
        while True:
            if self.has_diverged and group.leads and self._feed:
                self.has_diverged = False
                self._feed.redraw()  # it has succeeded a lost lead
            own = self._generators.save() if group.leads else None
            told = group.try_gather("the end of an epoch",
                                    [own, self._origin, note])
            if not told or told[group.lead][0]:
                break
        if told and not group.leads:
            states, origin, _ = told[group.lead]
            # Otherwise the script has seeded itself by its rank.
            if origin == self._origin or not _process.has_told_rank():
                self.take(states)
        self._last_end = {self._epochs.current: own or self._generators.save()}
        return {rank: x[2] for rank, x in told.items()}

    def succeed(self) -> None:
        """Goes on from the generators of a lead that is lost, if that has
        drawn only for its loader."""
        has_diverged, self.has_diverged = self.has_diverged, False
        if has_diverged and self._feed:
            self._generators.load(self.began)
            self._feed.redraw()
        elif has_diverged:
            self._group.judge(_abi.REPORT_SAME,
                              "any random numbers after the loss of the lead "
                              "worker")

    # ---- workers that skip iterations ----

    def _is_past_end(self) -> bool:
        """No member has had the current iteration, and none will. A script may
        run through thousands of these, and copies of generators are slow."""
        return (self._group.is_over
                and self._epochs.current > self._epochs.run.iteration)

    def begin(self) -> None:
        """An iteration begins. The end of the one before is kept only for the
        generators that the script has used since, and only if a newcomer would
        not have it anyway."""
        if self._is_past_end():
            self.began = {}
            return
        self.began, before = self._generators.save(), self._epochs.current - 1
        if self._origin is None:
            self._origin = self._generators.describe_seeds()
        for name, end in self._last_end.get(before, {}).items():
            if are_equal(end, self.began.get(name, end)):
                continue
            replayed = self._replayed.get(name)
            if len(self._ends) < _MOST_ENDS and not (
                    replayed and are_equal(replayed, end)):
                self._ends.setdefault(before, {})[name] = end
            self._replayed[name] = self.began[name]

    def skip(self) -> None:
        """The members have ended the current iteration without this worker."""
        self._is_apart, current = False, self._epochs.current
        self.take({**self.began, **self._ends.get(current, {}),
                   **self._last_end.get(current, {})})

    def jump(self) -> None:
        """The script begins its loop where the run is."""
        if end := self._last_end.get(self._epochs.next - 1):
            self.take(end)

    def save(self) -> list[dict[int, States]]:
        return [self._ends, self._last_end]

    def load(self, state: list[dict[int, States]] | None) -> None:
        self._ends, self._last_end = state or [{}, {}]
        self._replayed = {}
