# SPDX-License-Identifier: Apache-2.0
"""Notices a script that uses `grad` while gradients accumulate.

Alone it holds all passes since the last step. In a run it holds only those of
this worker until the exchange, even if no mini-batch is cut.
"""
from __future__ import annotations

import contextlib
from types import FrameType

from ..._libraries import names, pytorch
from ..._lockstep.group import Group
from ..._lockstep.passes import Pass
from ..._script import get_module, is_of_script


class PartialGradients:
    def __init__(self, group: Group) -> None:
        self._group = group
        self._patch = contextlib.ExitStack()
        self._last: Pass | None = None  # that has left them
        self._were_read = self._has_counted = False
        names.on_undo(self.end)

    def begin(self, last: Pass) -> None:
        """A patch that stayed would slow down each of ebsp's own reads, which
        costs more than making it anew."""
        self._last, self._were_read = last, False
        with names.until(self._patch):
            pytorch.watch_gradient_reads(self._note_read)

    def end(self, coming: Pass | None = None) -> None:
        """A further pass on the same samples builds on what the script has
        read, as in adversarial training. Otherwise it may only log that."""
        if not self._last:
            return
        if self._were_read and coming and coming.cut is self._last.cut:
            self.note_use()
        self._patch.close()
        self._last = None

    def note_use(self) -> None:
        if self._last:
            self._group.doubt(
                "the script uses gradients while they accumulate",
                "until the step each worker has only its own; clip them only "
                "before the step, and train without accumulation if a second "
                "pass depends on them")

    def _note_read(self, reader: FrameType) -> None:
        if is_of_script(get_module(reader)):
            self._were_read = True
            if not self._has_counted:
                self._has_counted = True
                self._group.count_watched()
