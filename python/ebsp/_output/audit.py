# SPDX-License-Identifier: Apache-2.0
"""The audit hook, which sees each change to a file."""
from __future__ import annotations

import functools
import sys
from typing import Any, Callable, Iterable

from .._patch.names import on_undo

_Listener = Callable[[str, tuple[Any, ...]], None]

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
