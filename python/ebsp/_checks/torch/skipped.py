# SPDX-License-Identifier: Apache-2.0
"""The verdict of a loop that skips passes. What speaks against a cut ends the
cutting, and in a rehearsal it has done no harm."""
from __future__ import annotations

from typing import Any

from ... import _abi
from ..._patch import pytorch
from ..._skip.run import SkippingRun
from ..._sync.cuts import Cut
from ..._sync.passes import Pass
from ..comparison import Cause
from .noise import OF_STEPS
from .verdict import Verdict

# These say nothing about the loss, but only hide it.
_NO_OBJECTION = Cause.OPAQUE, Cause.GATHERS


class SkippingVerdict(Verdict):
    def __init__(self, run: SkippingRun) -> None:
        super().__init__(run)
        self._loop = run.skipping
        self._has_shared_window = self._has_drawn = False
        self._hidden_by: set[Cause] = set()

    def _is_rehearsal(self) -> bool:
        return bool(self._loop.cut and self._loop.cut.is_rehearsal)

    def _count_rows(self, cut: Cut) -> int:
        return len(cut.own) if cut.is_rehearsal else cut.count

    def blame(self, cause: Cause) -> None:
        """No term can be followed through a hidden part of the graph."""
        if cause is Cause.UNCLEAR and Cause.OPAQUE in self._hidden_by:
            return
        if cause in _NO_OBJECTION:
            self._hidden_by.add(cause)
        else:
            self._loop.cutting.object(cause.value)
        if not self._is_rehearsal():
            super().blame(cause)

    def _advise(self, cause: Cause) -> str:
        return ("no further mini-batch is cut; for the exact model, run with "
                "--mini-batches whole")

    def doubt(self, reason: str, advice: str) -> None:
        self._loop.cutting.object(reason)
        if not self._is_rehearsal():
            self._group.judge(_abi.REPORT_UNCHECKED, reason)

    def on_backward(self, coming: Pass, losses: Any) -> None:
        super().on_backward(coming, losses)
        if self._loop.has_drawn and not self._has_drawn:
            self._has_drawn = True
            if not pytorch.has_dropout(self._model):
                self._group.judge(_abi.REPORT_SAME, OF_STEPS)
        if self._loop.has_shared_window and not self._has_shared_window:
            self._has_shared_window = True
            self._name_norms()

    def _name_exceptions(self) -> None:
        """Only the first passes draw from the script's own generators."""
        if not self._loop.may_skip():
            self._name_noise()

    def _examine_objects(self) -> None:
        """The verdict is at best "no difference found" anyway."""

    def _examine_shares(self) -> None:
        """The first cut counts. Even if its shares have single samples, the
        rehearsal has had several."""
        for cause in self._hidden_by:
            self.blame(cause)
