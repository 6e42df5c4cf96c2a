# SPDX-License-Identifier: Apache-2.0
"""The audit hook, which sees each change to a file, and the wrappers with
which it can cancel one."""
from __future__ import annotations

import functools
import io
import logging
import os
import sys
from typing import Any, Callable, Iterable, Tuple

from .._patch.names import on_undo, precede
from .._patch.python import wrap_builtin

_Listener = Callable[[str, Tuple[Any, ...]], None]

_CHANGERS = "open remove unlink rmdir mkdir rename replace symlink link"
# A handler of logging opens each file in this method, with the `open` that it
# has stored in this attribute.
_OPEN_LOG, _KEPT_OPEN = "_open", "_builtin_open"
_listeners: dict[str, list[_Listener]] = {}  # by event


# Each hash of a tensor is an event, too, and Python calls a hook that is a
# function three times as fast as one that is a method. At its exit it still
# calls the hook when the globals of this module are gone.
def _hook(event: str, args: tuple[Any, ...],
          listeners: dict[str, list[_Listener]] = _listeners) -> None:
    if event in listeners:
        for listener in listeners[event]:
            listener(event, args)


def watch_events(events: Iterable[str], listener: _Listener) -> None:
    """The listener gets these events of sys.audit, such as the opening of a
    file. Python cannot remove a hook, so all listeners share one. The newest
    comes first."""
    if not _listeners:
        sys.addaudithook(_hook)
    for event in events:
        _listeners.setdefault(event, []).insert(0, listener)
        on_undo(functools.partial(_listeners[event].remove, listener))


def unwatch_events() -> None:
    """The process is about to end."""
    _listeners.clear()


class _Veto(BaseException):
    """Takes the argument of `veto` from the audit hook to `_attempt`."""


def _attempt(own: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    try:
        return own(*args, **options)
    except _Veto as raised:
        instead, = raised.args
    return instead(functools.partial(own, *args, **options))


def allow_vetoes() -> None:
    """An audit hook can only make a call fail. So the functions that change
    files get a wrapper."""
    for name in _CHANGERS.split():
        wrap_builtin(io if name == "open" else os, name, _attempt)
    wrapper = open  # a log may be opened at the exit, when that name is gone
    precede(logging.FileHandler, _OPEN_LOG,
            lambda handler: setattr(handler, _KEPT_OPEN, wrapper))


def veto(instead: Callable[[Callable[..., Any]], Any]) -> None:
    """With this a listener itself cancels the call of its event. `instead`
    gets that call, and gives its result. Returns if there is no wrapper."""
    if sys._getframe(3).f_code is _attempt.__code__:
        raise _Veto(instead)
