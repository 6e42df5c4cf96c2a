# SPDX-License-Identifier: Apache-2.0
"""Notices a loop that takes mini-batches and makes no step."""
from __future__ import annotations

from .._error import warn

# An epoch that ends with so many mini-batches before the first step has not
# just begun to accumulate.
_MANY_BATCHES = 16


class StepWatch:
    """A slow worker that accumulates may well end an epoch without a step. So
    only more mini-batches than any step has stood for are suspect."""

    def __init__(self) -> None:
        self._pending = 0  # mini-batches since the last step
        self._most = 0  # that one step has stood for
        self._has_stepped = False  # in this epoch
        self._is_suspect = False

    def count_batch(self) -> None:
        self._pending += 1

    def count_step(self) -> None:
        self._most, self._pending = max(self._most, self._pending), 0
        self._has_stepped, self._is_suspect = True, False

    def end_epoch(self) -> None:
        self._is_suspect = not self._has_stepped and self._pending > self._most
        self._has_stepped = False

    def has_never_stepped(self) -> bool:
        """At the end of an epoch: is the first step overdue?"""
        return not self._most and self._pending >= _MANY_BATCHES

    def check(self, is_last: bool = False) -> None:
        """Comes later than `end_epoch`: a step may follow the loop."""
        if self._is_suspect and (self._most or is_last):
            warn("an epoch has passed without a step, so the run has learned "
                 "nothing from it: step the optimizer that ebsp.join was "
                 "given (or call ebsp.step), and evaluate on training data "
                 "under torch.no_grad()")
