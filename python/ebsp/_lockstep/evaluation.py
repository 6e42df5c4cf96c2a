# SPDX-License-Identifier: Apache-2.0
"""Leaves a trainer's evaluation to the fastest member, which gives the others
what it has found. If that member is lost, the next one begins again."""
from __future__ import annotations

from typing import Any, Callable

from .. import _abi, _tree
from .._group.cuts import Shares
from .._group.group import Group
from .._group.passes import Passes
from .._membership.membership import Membership
from .._state.replica import Replica
from .._sync.local import LocalSteps

# The lead's output reaches the user, so another member must be this much
# faster to evaluate in its place.
_LEAD_BONUS = 1.2
_MOST_BYTES = 1 << 28  # of an outcome, of which every member gets a copy
_END = "the end of an evaluation"


def _choose(shares: Shares, lead: int) -> int:
    """Shares are in proportion to the speeds."""
    return max((share * (_LEAD_BONUS if rank == lead else 1), rank)
               for rank, share, _ in shares)[1]


class Evaluation:
    def __init__(self, group: Group, replica: Replica, passes: Passes,
                 membership: Membership, local: LocalSteps) -> None:
        self._group, self._generators = group, replica.generators
        self._passes, self._membership, self._local = passes, membership, local
        self._is_awaited = False  # the others wait for this worker's outcome
        self._needs_all = False  # the evaluation cannot be left to one
        self._agreed_at: int | None = None  # see `agree` and Group.n_changes

    @property
    def is_for_all(self) -> bool:
        """Whether this worker evaluates now, and no other does."""
        return self._is_awaited

    def agree(self, is_able: bool) -> None:
        """All members call this before an evaluation. One whose version of the
        trainer lacks a name is not able to call `run`. The others then make no
        collective call there, so that they do not wait for it."""
        group, self._agreed_at = self._group, None
        self._passes.stopwatch.go_away()
        if self._membership.is_live and all(
                group.gather("the plan of an evaluation", is_able).values()):
            self._agreed_at = group.n_changes

    def run(self, evaluate: Callable[[], Any]) -> Any:
        """All members call this together. `evaluate` returns its outcome, or
        None if that cannot travel. Returns the outcome of another member, or
        None if this worker has called `evaluate` itself."""
        group = self._group
        if self._agreed_at != group.n_changes:
            self._passes.stopwatch.go_away()
            evaluate()
            return None
        self._local.average()
        self._passes.stopwatch.go_away()
        while self._membership.is_live and group.size > 1:
            result = group.call(
                _abi.COLLECT_PLAIN, "an evaluation",
                _tree.pack([self._needs_all, self._generators.save()]))
            if not result.counts:
                break
            notes = {rank: _tree.unpack(x) for rank, x in result.notes.items()}
            self._needs_all = any(needs for needs, _ in notes.values())
            if self._needs_all:
                break
            chosen = _choose(result.shares, group.lead)
            if chosen == group.rank:
                self._evaluate_for_all(evaluate, notes[group.lead][1])
                return None
            with group.awaiting_all():
                found = group.gather(_END, None)
            if chosen not in found:
                continue
            if found[chosen] is None:
                self._needs_all = True
                break
            outcome, seeds = found[chosen]
            self._membership.draws.take(seeds)
            return outcome
        evaluate()
        return None

    def _evaluate_for_all(self, evaluate: Callable[[], Any],
                          seeds: dict[str, Any]) -> None:
        """It draws from the lead's generators, which then go on as they do
        alone: even a loader that does not shuffle draws a seed."""
        group = self._group
        self._is_awaited = True
        with self._generators.swapped(seeds):
            outcome = evaluate()
        self._membership.draws.take(seeds)
        if outcome is None or _MOST_BYTES < sum(
                part.size for part in _tree.pack(outcome)):
            self.call_in_all("leaves behind what cannot be sent to the others")
        if not self._is_awaited:
            return
        if not group.leads:
            group.warn("this worker evaluates for all because it is the "
                       "fastest, so what the steps of an evaluation print or "
                       "write does not come from the lead worker: look in "
                       "RUN/log, and on this worker's machine")
        self._is_awaited = False
        group.gather(_END, [outcome, seeds])

    def call_in_all(self, reason: str) -> None:
        """If the others wait for this worker's evaluation, they now make it
        themselves, and so all later ones."""
        if self._is_awaited:
            self._is_awaited, self._needs_all = False, True
            self._group.warn("every worker evaluates, and the slowest sets "
                             f"the pace, because the evaluation {reason}")
            self._group.gather(_END, None)
