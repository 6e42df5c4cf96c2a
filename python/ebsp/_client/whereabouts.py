# SPDX-License-Identifier: Apache-2.0
"""Tells the run where the script is when it stands still or fails, so that the
run's messages can name the place."""
from __future__ import annotations

import atexit
import contextlib
import os
import sys
import threading
import time
import traceback
from types import FrameType
from typing import Callable

from .. import _abi
from .._error import Error, get_gpu_advice
from .._patch.names import on_undo
from .._script import LOADER, get_module, name_place
from . import exits
from .client import Client

_LOOK_SECONDS = 1.5

_watched: tuple[int, Callable[[], bool]] | None = None


def watch(client: Client, is_away: Callable[[], bool]) -> None:
    """Is called by the thread that trains. `is_away` says whether that has
    left its training loop. The call of a later training replaces both."""
    global _watched
    has_begun, _watched = bool(_watched), (threading.get_ident(), is_away)
    on_undo(_leave_loop)
    if has_begun:
        return
    threading.Thread(target=_look, name="ebsp", daemon=True,
                     args=(client,)).start()
    atexit.register(_report_error, client, os.getpid())


def _leave_loop() -> None:
    global _watched
    _watched = threading.get_ident(), lambda: True


def name_error(error: BaseException) -> str:
    """Its class, and the line at which it was raised."""
    stack = list(traceback.walk_tb(error.__traceback__))[::-1]
    return type(error).__name__ + (f" at {name_place(stack)}" if stack else "")


def describe(frame: FrameType, is_away: bool) -> str | None:
    """None if the script waits for the run."""
    if get_module(frame) == Client.__module__:
        return None
    stack = list(traceback.walk_stack(frame))
    if get_module(frame).endswith("._turns"):
        doing = "waits for its turn"
    elif is_away:
        doing = "is outside of its training loop"
    elif any(get_module(x).startswith(LOADER) for x, _ in stack):
        doing = "waits for its DataLoader"
    else:
        doing = "is in a training step"
    return f"its script {doing}, at {name_place(stack)}"


def _look(client: Client) -> None:
    """Reports the place whenever the run has not answered for a while."""
    with contextlib.suppress(Error):
        while True:
            n_answers = client.n_answers
            time.sleep(_LOOK_SECONDS)
            if client.n_answers == n_answers and _watched:
                _report_place(client, _watched[0], _watched[1]())


def _report_place(client: Client, thread: int, is_away: bool) -> None:
    frame = sys._current_frames().get(thread)
    if frame and (text := describe(frame, is_away)):
        client.report(_abi.REPORT_AWAY if is_away else _abi.REPORT_BUSY, text)


def _report_error(client: Client, pid: int) -> None:
    """The message is left out, because it may differ among workers."""
    error = exits.find_failure()
    if error is None or os.getpid() != pid:
        return
    with contextlib.suppress(Error):
        if error.__traceback__:
            client.report(_abi.REPORT_ERROR, name_error(error))
        if (advice := get_gpu_advice()) and not isinstance(
                error, (Error, KeyboardInterrupt)):
            client.report(_abi.REPORT_WARNING, advice)
