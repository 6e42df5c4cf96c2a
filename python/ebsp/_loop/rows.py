# SPDX-License-Identifier: Apache-2.0
"""ebsp.share: mini-batches that a script draws without a loader."""
from __future__ import annotations

import sys
from typing import Any

from .. import _abi
from .._collectives.totals import Totals, like
from .._group.cuts import make_key
from .._group.group import Group
from .._group.passes import Pass, Passes
from .._membership.membership import Membership
from .._state.replica import Replica
from .._sync.local import LocalSteps

# After the end of the run, a loop that goes on for longer has no end itself.
_MOST_LATE_BATCHES = 2


class Rows:
    """See steps.Batches."""

    def __init__(self, group: Group, replica: Replica, passes: Passes,
                 membership: Membership, local: LocalSteps,
                 totals: Totals) -> None:
        self._group, self._replica, self._passes = group, replica, passes
        self._membership, self._local, self._totals = membership, local, totals
        self._redelivered: list[Any] = []  # what ebsp.share gives next
        self._generators: dict[str, Any] | None = None  # follow these
        self._shares_once = False  # for each pass
        self._n_late = 0

    def position(self) -> int:
        return self._passes.ahead.count_taken()

    # ---- ebsp.share ----

    def share(self, rows: Any) -> Any:
        size, membership = _count(rows), self._membership
        if self._group.is_over:
            self._go_on_late()
        if not self._redelivered and membership.is_live:
            if not isinstance(rows, int):
                rows = _take_from_lead(self._group, rows)
        if not self._redelivered and membership.is_live:
            part = self._cut_rows(rows)
            if self._passes.is_between_steps():
                membership.rescue.mark()
                self._local.between_steps()
                membership.rest_if_idle()
            if membership.is_live or self._group.is_over:
                return part
        return self._redeliver(rows) if size else rows

    def _redeliver(self, own: Any) -> Any:
        """Gives what the members had been given when this worker entered."""
        membership = self._membership
        was_live = membership.has_gone_live or bool(self._passes.current.cut)
        if not self._redelivered:
            membership.note_astray()
            if not self._group.is_member:
                membership.enter()
            if self._group.is_over:
                return own
            state = membership.state
            self._redelivered = list(state["pending"]) if state else []
            self._generators = state["generators"] if state else None
            self._local.go_live()
            if not self._redelivered:
                return self.share(own)
        while was_live and len(self._redelivered) > 1:
            self._cut_rows(self._redelivered.pop(0))
        part = self._cut_rows(like(own, self._redelivered.pop(0)))
        if not self._redelivered:
            membership.draws.take(self._generators)
            self._generators = None
        return part

    def _cut_rows(self, rows: Any) -> Any:
        passes, cutter = self._passes, self._group.cutter
        key = make_key(0, passes.ahead.count_taken())
        numbers = _list_numbers(rows) if self._shares_once else None
        cut = cutter.cut(key, rows if isinstance(rows, int)
                         else numbers or len(rows))
        cut.source = rows
        passes.deliver(cut)
        self._totals.count(cut.count)
        if isinstance(rows, int):
            return len(cut.own)
        return (_from_numbers(rows, cut.take(cut.rows)) if cut.adopted
                else cut.take(rows))

    def _go_on_late(self) -> None:
        self._n_late += 1
        if self._n_late > _MOST_LATE_BATCHES:
            raise SystemExit(0)

    # ---- backward passes ----

    def prepare_pass(self) -> None:
        if self._redelivered:
            return
        if self._group.is_over:
            self._go_on_late()
        elif not (self._passes.ahead.pending or self._passes.current.cut):
            self._prepare_unshared_pass()

    def _prepare_unshared_pass(self) -> None:
        """The script draws its own samples, and does not call ebsp.share."""
        if self._membership.is_live and self._passes.is_between_steps():
            self._membership.rescue.mark()
            self._local.between_steps()
        if not self._group.is_member:
            self._membership.note_astray()
            self._membership.enter()
        self._local.go_live()
        # A pass before the first step may only try the model.
        if self._group.size > 1 and any(self._replica.steps):
            self._group.doubt(
                "the script has joined no loader and does not call ebsp.share",
                "the gradient is the mean of the workers' own mini-batches; "
                "pass the samples through ebsp.share", can_check=False)

    def find_pass(self) -> Pass:
        found = self._passes.guess()
        if found.n_new:
            self._shares_once = found.n_new == 1
        return found

    def end_step(self) -> None:
        """Without a loader no step ends an epoch."""


def share_like_batch(group: Group, passes: Passes, rows: Any) -> Any:
    """Beside a loader, rows are cut like the mini-batch in hand. Their pass
    has one weight, so they have to divide in the same ratio."""
    batch = passes.find_in_hand()
    if not batch or batch.is_whole:
        return rows
    size = _count(rows)
    cut = (batch if size == batch.size and isinstance(rows, int)
           else group.cutter.divide(batch.key, batch.shares, size))
    if size and cut.fraction != batch.fraction:
        group.doubt(
            "the rows of ebsp.share do not divide in the ratio of their "
            "mini-batch", "a mean over them gets the wrong weight; give both "
            "the same size, with drop_last=True, or put both into the joined "
            "data set", can_check=False)
    return (len(cut.own) if isinstance(rows, int)
            else cut.take(_take_from_lead(group, rows)))


def _count(rows: Any) -> int:
    return rows if isinstance(rows, int) else len(rows)


def _take_from_lead(group: Group, own: Any) -> Any:
    rows = group.from_lead("ebsp.share()", lambda: own, _abi.COLLECT_BY_USER)
    return own if rows is None else like(own, rows)


def _list_numbers(rows: Any) -> list[int] | None:
    """The rows, if they are numbers of samples."""
    if getattr(rows, "ndim", None) == 1:
        rows = rows.tolist()
    is_list = isinstance(rows, list) and all(type(x) is int for x in rows)
    return rows if is_list else None


def _from_numbers(rows: Any, numbers: list[int]) -> Any:
    if hasattr(rows, "new_tensor"):
        return rows.new_tensor(numbers)
    return (numbers if isinstance(rows, list)
            else sys.modules["numpy"].array(numbers, rows.dtype))
