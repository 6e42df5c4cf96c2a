# SPDX-License-Identifier: Apache-2.0
"""Whether the mini-batches of a loop without gradient accumulation are cut.

Nobody has prepared such a script for shares, so a *rehearsal* comes first. The
lead computes a whole mini-batch. The other members compute a share of it that
does not count, and the checks watch their pass. From then on mini-batches are
cut until the loop accumulates, or a member objects.
"""
from __future__ import annotations

from collections import deque
from typing import Any

from .._sync.cuts import Cut, Shares
from .._sync.group import Group, Result

_WAITS, _REHEARSES, _CUTS, _HAS_STOPPED = range(4)


class Cutting:
    """See all_reduce.Cargo."""

    def __init__(self, group: Group) -> None:
        self._group = group
        self._stage = _WAITS
        self._objection = ""  # of this member
        self.reason = ""  # why it has stopped, in words that follow "because"
        self._changes: deque[tuple[int, Shares]] = deque()  # by mini-batch
        self._members = -1, -1

    @property
    def is_possible(self) -> bool:
        return self._stage != _HAS_STOPPED

    @property
    def has_begun(self) -> bool:
        return self._stage in (_REHEARSES, _CUTS)

    def stop(self, reason: str = "") -> None:
        """All members call this at the same mini-batch."""
        self._stage, self.reason = _HAS_STOPPED, self.reason or reason

    def object(self, reason: str) -> None:
        """The other members hear of it in the next all-reduce."""
        self._objection = self._objection or reason

    def cut(self, batch: int, rows: list[Any] | int) -> Cut | None:
        group = self._group
        if self._stage == _CUTS:
            self._follow_shares(batch)
            return group.cutter.cut(batch, rows, self._find_shares(batch))
        size = rows if isinstance(rows, int) else len(rows)
        if (self._stage != _WAITS or group.size < 2
                or size < 2 * group.client.start.least):
            return None
        self._stage = _REHEARSES
        cut = group.cutter.cut(batch, rows, ((group.lead, 1, 0),))
        if not cut.count:  # a share that does not divide the size shows most
            cut.own, cut.is_rehearsal = range(size // 2 + 1), True
        return cut

    def foresee(self, batch: int, size: int) -> Cut | None:
        if self._stage != _CUTS or not self._changes:
            return None
        return self._group.cutter.divide(batch, self._find_shares(batch), size)

    def _follow_shares(self, batch: int) -> None:
        """New ones spare the mini-batches that are being loaded ahead, unless
        the members have changed."""
        group, changes = self._group, self._changes
        members = group.n_changes, group.n_departures
        if members != self._members:
            self._members = members
            changes.clear()
            changes.append((0, group.cutter.latest))
        elif group.cutter.latest != changes[-1][1]:
            changes.append((batch + group.ahead + 2 * bool(group.ahead),
                            group.cutter.latest))
        while len(changes) > 1 and changes[1][0] <= batch:
            changes.popleft()

    def _find_shares(self, batch: int) -> Shares:
        return [x for first, x in self._changes if first <= batch][-1]

    def is_on_trial(self) -> bool:
        return self._stage == _REHEARSES

    def write_metrics(self) -> Any:
        return [self._objection]

    def read_metrics(self, result: Result, told: dict[int, Any]) -> float:
        if objection := max(x[0] for x in told.values()):
            self.stop(objection)
        return 1.0

    def end_batch(self) -> None:
        """All passes on a mini-batch that was cut are over."""
        if self._stage != _REHEARSES:
            return
        # In local steps no all-reduce has carried the objections.
        told = self._group.gather("the end of a rehearsal", self._objection)
        if objection := max(told.values()):
            self.stop(objection)
        else:
            self._stage = _CUTS if len(told) > 1 else _WAITS

    def save(self) -> Any:
        return [_WAITS if self.is_on_trial() else self._stage, self.reason]

    def load(self, state: Any) -> None:
        (self._stage, self.reason), self._members = state, (-1, -1)
