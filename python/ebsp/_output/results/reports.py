# SPDX-License-Identifier: Apache-2.0
"""Until its join, worker 0 tells the others of its machine how far it is.

A thread answers on a socket, because the script may be busy for minutes. Each
process of the command has its own socket, which its arguments name.
"""
from __future__ import annotations

import contextlib
import json
import os
import resource
import socket
import struct
import sys
import threading
import time
from typing import Any, Callable, NamedTuple

from ..._digest import digest
from ..._turns import make_address
from ..outputs import list_outputs
from .scopes import Place, find_place
from .scratch import START

TICK = 0.02  # seconds by which the time of a file may lag behind the clock
_CREDENTIALS = struct.Struct("iII")  # the process, its user and its group
_MOST_SECONDS = 30  # for a question or an answer
_MOST_BYTES = 16 << 20  # of either
_MOST_LOOKS, _MOST_PLACES = 200_000, 1000


class Report(NamedTuple):
    folder: str  # in which the script has begun
    since: float  # when that was
    time: float  # of this report
    place: Place
    has_child_written: bool
    # The next three are about the path of the question.
    look: str  # the last one: "sought", "failed", "read", or empty
    has_changed: bool
    is_writing: bool
    results: dict[str, Place]  # so far; for a file, where it was made


def _get_address() -> str:
    return make_address(f"files-{digest(sys.argv):x}")


def _receive(peer: socket.socket) -> Any:
    """Anyone on the machine may use an abstract name."""
    _, user, _ = _CREDENTIALS.unpack(peer.getsockopt(
        socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size))
    if user != os.geteuid():
        raise PermissionError
    with peer.makefile("rb") as stream:
        return json.loads(stream.readline(_MOST_BYTES))


def _send(peer: socket.socket, message: object) -> None:
    peer.sendall(f"{json.dumps(message)}\n".encode(), socket.MSG_NOSIGNAL)


def _read_place(frames: Any) -> Place:
    return tuple((str(file), str(name), int(line))
                 for file, name, line in frames)


_ADDRESS = _get_address()  # the script may change its arguments


def ask(name: str = "", path: str = "", makes: bool = False,
        wants_results: bool = False) -> Report | None:
    """`name` is how the script spells the path. With `makes` the caller may
    make it. None if worker 0 is not in this part of the command."""
    with socket.socket(socket.AF_UNIX) as peer, contextlib.suppress(
            AttributeError, OSError, TypeError, ValueError):
        peer.settimeout(_MOST_SECONDS)
        peer.connect(_ADDRESS)
        _send(peer, [name, path, makes, wants_results])
        report = Report(*_receive(peer))
        return report._replace(place=_read_place(report.place), results={
            x: _read_place(place) for x, place in report.results.items()})
    return None


class Reporter:
    def __init__(self, foreign: set[str]) -> None:
        """It adds the paths that other workers may make to `foreign`."""
        self._since = time.time() - TICK
        self._listener: socket.socket | None = None
        self._thread: threading.Thread | None = None
        self._looks: dict[str, str] = {}  # by name
        self._changed: dict[str, Place] = {}  # by path
        self._written = 0  # blocks, by the children of an earlier program
        self._foreign = foreign
        os.register_at_fork(after_in_child=self._close)

    def open(self, list_results: Callable[[], list[str]],
             plain: Callable[[], contextlib.AbstractContextManager[None]]
             ) -> None:
        """If this fails, the others wait for the join."""
        if self._listener:
            return
        self._written = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock
        try:
            self._listener = listener = socket.socket(socket.AF_UNIX)
            listener.settimeout(None)
            listener.bind(_ADDRESS)
            listener.listen()
            self._thread = threading.Thread(
                target=self._serve, args=(listener, list_results, plain),
                name="ebsp", daemon=True)
            self._thread.start()
        except (OSError, RuntimeError):
            self._close()

    def end(self) -> None:
        if self._listener and self._thread:
            self._listener.shutdown(socket.SHUT_RDWR)
            self._thread.join()
        self._close()

    def _close(self) -> None:
        if self._listener:
            self._listener.close()
        self._listener, self._looks, self._changed = None, {}, {}

    def note_look(self, name: str, reads: bool) -> None:
        if not self._listener or len(self._looks) >= _MOST_LOOKS:
            return
        if reads:
            self._looks[name] = "read" if os.path.exists(name) else "failed"
        else:
            self._looks.setdefault(name, "sought")

    def note_change(self, path: str) -> None:
        if self._listener and path not in self._changed:
            self._changed[path] = (
                find_place() if len(self._changed) < _MOST_PLACES else ())

    def _serve(self, listener: socket.socket,
               list_results: Callable[[], list[str]],
               plain: Callable[[], contextlib.AbstractContextManager[None]]
               ) -> None:
        with plain(), contextlib.suppress(OSError):  # at the shutdown
            while True:
                with listener.accept()[0] as peer, contextlib.suppress(
                        KeyError, OSError, TypeError, ValueError):
                    peer.settimeout(_MOST_SECONDS)
                    _send(peer, self._report(list_results, *_receive(peer)))

    def _report(self, list_results: Callable[[], list[str]], name: str,
                path: str, makes: bool, wants_results: bool) -> Report:
        """The script goes on meanwhile. A look must have come before the
        place, and all that was changed before the place must be known."""
        now, look = time.time() - TICK, self._looks.get(name, "")
        place = find_place(sys._current_frames()[
            threading.main_thread().ident or 0])
        has_changed = path in self._changed
        if makes:
            self._foreign.add(path)
        return Report(
            START, self._since, now, place,
            resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock
            > self._written, look, has_changed,
            has_changed and bool(name) and any(
                x == path for _, x in list_outputs(of_any_kind=True)),
            {x: () if os.path.isdir(x) else self._changed.get(x, ())
             for x in (list_results() if wants_results else ())})
