# SPDX-License-Identifier: Apache-2.0
"""Sees the script leave its loop over the epochs, and tells LastLines. No call
of the script says that, so its lines are traced between two epochs."""
from __future__ import annotations

import sys
from types import FrameType
from typing import Any

from .._data.epochs import Epochs
from .._group.events import Epoch
from .._group.group import Group
from .._membership.last_lines import LastLines
from .._patch import names, safetensors
from . import audit, tracing
from .earlier import find_replaced_path
from .extent import (Extent, LoopOwner, find_loops, has_left,
                     is_outside_of_loops, list_frames)


class LoopEnd:
    def __init__(self, group: Group, epochs: Epochs, last_lines: LastLines,
                 loop: LoopOwner | None) -> None:
        self._group, self._epochs = group, epochs
        self._last_lines, self._loop = last_lines, loop
        self._around_join = find_loops(None)
        self._extent: Extent | None = None
        self._head = 0  # its first line, if it is known to be the outermost

    def note_epoch(self, what: Epoch) -> None:
        """A loop around ebsp.join is one over trainings, unless the script has
        joined by itself, inside its loops."""
        tracing.unwatch_lines(self._before_line)
        if (what is not Epoch.ENDS and self._loop
                and not self._loop.has_trainer):
            loops = find_loops(None)
            inner = [x for x in loops if x not in self._around_join]
            self._extent = (inner or loops[:2])[-1] if loops else None
            self._head = inner[-1][1].start if inner[1:] else 0
        if self._extent and not what.has_steps_ahead:
            code, lines = self._extent
            tracing.watch_lines([x for x in list_frames() if x.f_code is code
                                 and x.f_lineno in lines][:1],
                                self._before_line)

    def _before_line(self, frame: FrameType, returns: bool) -> None:
        if returns or self._extent and frame.f_lineno not in self._extent[1]:
            tracing.unwatch_lines(self._before_line)
            if not self.is_from_loop(sys.exc_info()[1]):
                self._last_lines.undo_skipped()
                self._last_lines.note_exit()
        elif (frame.f_lineno == self._head and self._group.is_active
              and not self._epochs.is_behind()):  # a new epoch may follow
            self._last_lines.undo_skipped()

    def is_from_loop(self, error: BaseException | None) -> bool:
        return has_left(error, self._extent)

    def is_behind(self, error: BaseException) -> bool:
        """Whether the exception is known to come from the last lines."""
        if not self._loop:
            return is_outside_of_loops(error)
        return self._last_lines.have_begun() and not self.is_from_loop(error)

    def watch_writes(self) -> None:
        with names.for_training():
            audit.watch_events({"open", "os.rename"}, self._on_event)
            safetensors.watch_saves(lambda _: self._last_lines.note_write())

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        if find_replaced_path(event, args):
            self._last_lines.note_write()
