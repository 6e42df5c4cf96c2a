# SPDX-License-Identifier: Apache-2.0
"""ebsp.share: mini-batches that a script draws without a loader."""
from __future__ import annotations

import sys
from typing import Any

from .. import _abi
from .._client import Client
from .cuts import make_key
from .loop import Loop
from .membership import Replica
from .totals import like

# After the end of the run, a loop that goes on for longer has no end itself.
MOST_LATE_BATCHES = 2


class Rows(Loop):
    def __init__(self, client: Client, replica: Replica) -> None:
        super().__init__(client, replica)
        self._redelivered: list[Any] = []  # what ebsp.share gives next
        self._generators: dict[str, Any] | None = None  # follow these
        self._shares_once = False  # for each pass

    def share(self, rows: Any) -> Any:
        size = rows if isinstance(rows, int) else len(rows)
        if self.feed:
            return self._share_like_batch(rows)
        if self.group.is_over:
            self._go_on_late(MOST_LATE_BATCHES)
        if not self._redelivered and self.is_live:
            if not isinstance(rows, int):
                rows = self._take_from_lead(rows)
        if not self._redelivered and self.is_live:
            part = self._cut_rows(rows)
            if self._is_between_steps():
                self.between_steps()
                if self.is_live and self.wants_rest():
                    self.enter()
            if self.is_live or self.group.is_over:
                return part
        return self._redeliver(rows) if size else rows

    def _redeliver(self, own: Any) -> Any:
        """Gives what the members had been given when this worker entered."""
        was_live = self._is_live or bool(self.passes.current)
        if not self._redelivered:
            self._note_astray()
            if not self.group.is_member:
                self.enter()
            if self.group.is_over:
                return own
            state = self.state
            self._redelivered = list(state["pending"]) if state else []
            self._generators = state
            self.go_live()
            if not self._redelivered:
                return self.share(own)
        while was_live and len(self._redelivered) > 1:
            self._cut_rows(self._redelivered.pop(0))
        part = self._cut_rows(like(own, self._redelivered.pop(0)))
        if not self._redelivered:
            self.take_generators(self._generators)
            self._generators = None
        return part

    def _take_from_lead(self, own: Any) -> Any:
        rows = self.group.from_lead("ebsp.share()", lambda: own,
                                    _abi.COLLECT_BY_USER)
        return own if rows is None else like(own, rows)

    def _cut_rows(self, rows: Any) -> Any:
        passes, cutter = self.passes, self.group.cutter
        key = make_key(0, passes.n_computed + len(passes.pending))
        numbers = _list_numbers(rows) if self._shares_once else None
        cut = cutter.cut(key, rows if isinstance(rows, int)
                         else numbers or len(rows))
        cut.source = rows
        self._count(cut)
        if isinstance(rows, int):
            return len(cut.own)
        return (_from_numbers(rows, cut.take(cut.rows)) if cut.adopted
                else cut.take(rows))

    def _share_like_batch(self, rows: Any) -> Any:
        """Beside a loader, rows are cut like the mini-batch in hand."""
        passes = self.passes
        ahead = len(passes.pending) - (passes.lag or 0)
        batch = passes.pending[ahead - 1] if ahead > 0 else passes.current
        if not (self.is_live and batch):
            return rows
        size = rows if isinstance(rows, int) else len(rows)
        cut = (batch if size == batch.size and isinstance(rows, int)
               else self.group.cutter.divide(batch.key, batch.shares, size))
        return (len(cut.own) if isinstance(rows, int)
                else cut.take(self._take_from_lead(rows)))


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
