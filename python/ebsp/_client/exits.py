# SPDX-License-Identifier: Apache-2.0
"""The exit of the process: whether it fails and why, and its open files.

Python tells no function of atexit the status. From 3.12 on it shows the
exception that leaves the script's last frame. Before that, wrappers see the
status of sys.exit. Any other, as of `raise SystemExit(1)`, only the agent
gets, and it then makes the run fail.
"""
from __future__ import annotations

import builtins
import contextlib
import functools
import io
import sys
import threading
import traceback
from types import TracebackType
from typing import Any, Callable

from .._error import Lost
from .._patch import python

_TOOL = 3  # of sys.monitoring; _output/tracing.py takes the other spare one

_failing_exit: SystemExit | None = None
_n_exits = 0  # calls, of which the script may have caught all


def _is_failure(code: object) -> bool:
    """Python prints a code that is no integer, and ends with status 1."""
    return bool(code % 256) if isinstance(code, int) else code is not None


def _note_unwinding(code: object, offset: int, error: BaseException) -> None:
    global _failing_exit
    if (isinstance(error, SystemExit) and not sys._getframe(1).f_back
            and threading.current_thread() is threading.main_thread()
            and _is_failure(error.code)):
        _failing_exit = error


class _Witness:
    """Lives as long as the traceback of an exit. That outlives the script's
    last frame only if nothing has caught the exit."""

    def __init__(self, request: SystemExit) -> None:
        self._request, self._number = request, _n_exits

    def __del__(self) -> None:
        global _failing_exit
        if self._number == _n_exits and not sys._getframe().f_back:
            _failing_exit = self._request


def _describe_exit(code: object) -> SystemExit:
    """A copy of the exception that the script's call is about to raise."""
    request, trace = SystemExit(code), None
    for frame, line in traceback.walk_stack(sys._getframe(2)):
        trace = TracebackType(trace, frame, 0, line)
    request.__context__ = sys.exc_info()[1]
    return request.with_traceback(trace)


def _watch_exit(own: Callable[..., object], code: object = None) -> None:
    global _n_exits
    if threading.current_thread() is threading.main_thread():
        _n_exits += 1
        if _is_failure(code):
            _ = _Witness(_describe_exit(code))
    own(code)


def _show(own: Callable[..., object], kind: type, error: BaseException,
          trace: Any) -> None:
    """The place at which a script learns that it is out of the run tells
    nothing, unless it was handling an error of its own."""
    if kind is Lost and isinstance(error.__context__ or error, Lost):
        print(f"ebsp.Lost: {error}", file=sys.stderr)
    else:
        own(kind, error, trace)


def watch() -> None:
    sys.excepthook = functools.partial(_show, sys.excepthook)
    if sys.version_info >= (3, 12) and not sys.monitoring.get_tool(_TOOL):
        api = sys.monitoring
        api.use_tool_id(_TOOL, "ebsp exit")
        api.register_callback(_TOOL, api.events.PY_UNWIND, _note_unwinding)
        api.set_events(_TOOL, api.events.PY_UNWIND)
        return
    for module, name in (sys, "exit"), (builtins, "exit"), (builtins, "quit"):
        if hasattr(module, name):
            python.wrap_builtin(module, name, _watch_exit)


def find_failure() -> BaseException | None:
    """The exception that ends the process. A script may catch that and exit
    with a status, as Hydra does. So the result is a SystemExit only if no
    other exception is behind it."""
    error: BaseException | None = _failing_exit
    while isinstance(error, SystemExit) and (
            behind := error.__cause__ or error.__context__):
        error = behind
    return error or getattr(sys, "last_value", None)


def flush_files() -> None:
    """Python flushes a file that the script has left open when it frees that.
    But a run holds on to the script's objects beyond the exit."""
    kinds = io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom
    for file in python.find_objects(kinds.__contains__):
        with contextlib.suppress(OSError, ValueError):
            if file.writable() and file.seekable():  # a pipe might block
                file.flush()
