# SPDX-License-Identifier: Apache-2.0
"""Follows some of the script's frames line by line, without getting in the way
of a debugger or of a tool for coverage."""
from __future__ import annotations

import contextlib
import os
import sys
import traceback
from types import CodeType, FrameType
from typing import Any, Callable

from .._patch import python

_Watcher = Callable[[FrameType, bool], None]

_SPARE_TOOLS = 4, 3  # the ids of sys.monitoring that Python has not assigned
_watchers: dict[_Watcher, dict[int, CodeType]] = {}  # by the id of a frame


def _notify(frame: FrameType, returns: bool) -> None:
    for watcher, frames in list(_watchers.items()):
        if frames.get(id(frame)) is frame.f_code:
            watcher(frame, returns)


class _Monitor:
    """From Python 3.12 on each tool gets events of its own."""

    def __init__(self, monitoring: Any) -> None:
        self._api, self._events = monitoring, monitoring.events
        self._tool: int | None = None
        self._undo = contextlib.ExitStack()

    def start(self, frames: list[FrameType]) -> bool:
        api, events = self._api, self._events
        if self._tool is None and not self._take_tool():
            return False
        for code in (frame.f_code for frame in frames):
            api.set_local_events(self._tool, code,
                                 events.LINE | events.PY_RETURN)
            self._undo.callback(api.set_local_events, self._tool, code, 0)
        return True

    def _take_tool(self) -> bool:
        api, events = self._api, self._events
        spare = [x for x in _SPARE_TOOLS if api.get_tool(x) is None]
        if not spare:
            return False
        self._tool = tool = spare[0]
        api.use_tool_id(tool, "ebsp")
        self._undo.callback(api.free_tool_id, tool)
        api.register_callback(tool, events.LINE,
                              lambda *_: _notify(sys._getframe(1), False))
        for event in events.PY_RETURN, events.PY_UNWIND:
            api.register_callback(tool, event,
                                  lambda *_: _notify(sys._getframe(1), True))
        api.set_events(tool, events.PY_UNWIND)  # which cannot be local
        self._undo.callback(api.set_events, tool, 0)
        return True

    def stop(self) -> None:
        self._tool = None
        self._undo.close()


def _trace(frame: FrameType, event: str, arg: Any) -> None:
    """Python may write its snapshot of the variables back after this call.
    Another thread can change those of a closure meanwhile, so the last line
    takes a new snapshot."""
    if event in ("line", "return"):
        _notify(frame, event == "return")
    has_closure = frame.f_code.co_cellvars or frame.f_code.co_freevars
    if has_closure and not python.shares_snapshot(frame):
        _ = frame.f_locals


def _end_trace(called: FrameType, event: str, arg: Any) -> None:
    """Runs at the first call after the last watched line. Only there is it
    safe to empty the copies of variables that the trace has left behind."""
    sys.settrace(None)
    for frame, _ in list(traceback.walk_stack(called))[1:]:
        if frame.f_trace is _trace:
            frame.f_trace = None
            python.read_variables(frame)


class _Tracer:
    """Before that a thread has one trace function, and another tool's stays.
    Ours is getattr, which returns None for a new frame and runs no Python."""

    def start(self, frames: list[FrameType]) -> bool:
        if sys.gettrace() not in (None, getattr):
            return False
        for frame in frames:  # up to 3.10 each traced line looks at its frame
            if not (sys.version_info < (3, 11)
                    and python.shares_snapshot(frame)):
                frame.f_trace = _trace
        sys.settrace(getattr)
        return all(x.f_trace is _trace for x in frames)

    def stop(self) -> None:
        if sys.gettrace() is getattr:
            sys.settrace(_end_trace)


_source: _Monitor | _Tracer = (
    _Monitor(sys.monitoring) if hasattr(sys, "monitoring") else _Tracer())


def watch_lines(frames: list[FrameType], watcher: _Watcher) -> bool:
    """Calls it before each further line of these frames, and with True when
    one returns or raises. The result is false if other tools leave no room."""
    if not frames:
        return False
    _watchers[watcher] = {id(x): x.f_code for x in frames}
    return _source.start(frames)


def unwatch_lines(*watchers: _Watcher) -> None:
    """Removes these watchers, or else all."""
    for watcher in watchers or list(_watchers):
        _watchers.pop(watcher, None)
    if not _watchers:
        _source.stop()


os.register_at_fork(after_in_child=unwatch_lines)
