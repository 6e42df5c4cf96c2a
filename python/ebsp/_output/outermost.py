# SPDX-License-Identifier: Apache-2.0
"""Sees the script end a round of its outermost loop, behind which only its
last lines are left."""
from __future__ import annotations

from types import FrameType
from typing import Callable

from . import tracing
from .extent import find_loops, list_frames


class Outermost:
    def __init__(self, on_leaving: Callable[[], None]) -> None:
        self._on_leaving = on_leaving
        self._lines = range(0)
        self._tell: Callable[[bool], object] = bool

    def watch(self, tell: Callable[[bool], None]) -> bool:
        """See Listener.watch_loop."""
        self.unwatch()
        if not (loops := find_loops(None)):
            return False
        (code, self._lines), self._tell = loops[-1], tell
        frames = [x for x in list_frames() if x.f_code is code]
        return tracing.watch_lines(frames[-1:], self._before_line)

    def unwatch(self) -> None:
        if self._lines:
            self._lines = range(0)
            tracing.unwatch_lines(self._before_line)

    def _before_line(self, frame: FrameType, returns: bool) -> None:
        if returns or frame.f_lineno not in self._lines:
            self.unwatch()
            self._tell(True)
            self._on_leaving()
        elif frame.f_lineno == self._lines.start:
            self._tell(False)
