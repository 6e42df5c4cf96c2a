# SPDX-License-Identifier: Apache-2.0
"""The exit of the process: whether it fails and why, and its open files."""
from __future__ import annotations

import contextlib
import functools
import io
import sys
from typing import Any, Callable

from ._error import Lost
from ._libraries import python

_failing_exit: SystemExit | None = None


def _note(request: SystemExit) -> None:
    """Python prints a code that is no integer, and ends with status 1."""
    global _failing_exit
    code = request.code
    if code % 256 if isinstance(code, int) else code is not None:
        _failing_exit = request


def _show(own: Callable[..., object], kind: type, error: BaseException,
          trace: Any) -> None:
    """The place at which a script learns that it is out of the run tells
    nothing, unless it was handling an error of its own."""
    if kind is Lost and isinstance(error.__context__ or error, Lost):
        print(f"ebsp.Lost: {error}", file=sys.stderr)
    else:
        own(kind, error, trace)


def watch() -> None:
    """An interpreter that is built otherwise shows only exceptions."""
    sys.excepthook = functools.partial(_show, sys.excepthook)
    with contextlib.suppress(AttributeError, LookupError, TypeError):
        python.watch_exit(_note)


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
