# SPDX-License-Identifier: Apache-2.0
"""Meetings from script to script, for members on the coordinator's machine.

A meeting through the run begins a *series*, in which each member sends its
notes to all others over sockets. A member says that its series ends before it
makes its next call to the run. So one that goes elsewhere is not waited for,
and all meet through the run instead.
"""
from __future__ import annotations

import contextlib
import os
import socket
import struct
from time import monotonic_ns
from typing import Sequence

from .. import _process, _tree
from .._tree import Part
from .group import Group
from .meetings import PLACE, Meetings, Notes, Place

_MOST_BYTES = 1 << 16  # of a note; a socket holds two of these
_PATIENCE = 1.0  # seconds; after these the run watches over a late member
_EARLIEST = -1 << 63, 0, 0, 0  # of all places
_END = b"\0"
_PID = struct.Struct("i")  # which also begins the credentials of a socket


def _open() -> socket.socket:
    return socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)


def _find_pid(link: socket.socket) -> int:
    """Any user can connect to an abstract address, but not as that process."""
    pid, = _PID.unpack(
        link.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _PID.size))
    return int(pid)


class Direct:
    def __init__(self, group: Group, meetings: Meetings) -> None:
        self._group, self._meetings = group, meetings
        self._links: dict[int, socket.socket] = {}  # to all others, or none
        self._members: object = None  # for which these were made
        self._is_open = False  # this member's series
        self._unended: set[int] = set()  # ranks, whose series may go on

    def meet(self, what: str, place: Place, note: Sequence[Part],
             is_last: bool = False) -> Notes:
        """See Meetings.meet. The run has to hear what the meetings of a step
        have cost, so the one that `is_last` goes through it."""
        if self._is_open and not is_last and (
                sum(x.size for x in note) <= _MOST_BYTES):
            self._send(message := PLACE.pack(*place) + _tree.join(note))
            if found := self._listen(what, message):
                return found
        if not (found := self._meetings.meet(what, place, note)):
            return {}
        return found if is_last else self._begin(what, place, found)

    # ---- a series ----

    def _begin(self, what: str, place: Place, found: Notes) -> Notes:
        members = self._group.n_changes, set(found)
        if members != self._members and len(found) > 1:
            found = {rank: memoryview(bytes(x)) for rank, x in found.items()}
            self._members = members
            self._connect(what, place)
        for rank in self._unended & found.keys():
            while self._receive(rank):
                pass
        if self._links.keys() != found.keys() - {self._group.rank}:
            self._close()
        if self._links:
            self._is_open, self._unended = True, set(self._links)
            self._group.call_before_next(self._end)
        return found

    def _end(self) -> None:
        self._is_open = False
        self._send(_END)

    def _send(self, message: bytes) -> None:
        """A member may be lost after it has sent its own note, which then
        counts in all others."""
        for link in self._links.values():
            with contextlib.suppress(OSError):
                link.send(message, socket.MSG_NOSIGNAL)

    def _listen(self, what: str, own: bytes) -> Notes:
        """The notes of all members, if they are at the same place. Only the
        run can drop a member that hangs. A call from the earliest place lasts
        until each other one is dropped or has made a call, and so has sent
        whatever it will, and that call goes on waiting for this member."""
        began_ns, heard = monotonic_ns(), {}
        for rank in self._links:
            heard[rank] = self._receive(rank)
            if not heard[rank] and rank in self._unended and self._is_open:
                self._group.count_wait(monotonic_ns() - began_ns)
                self._meetings.meet(what, _EARLIEST, ())
                began_ns, heard[rank] = monotonic_ns(), self._receive(rank)
        self._group.count_wait(monotonic_ns() - began_ns)
        if any(x[:PLACE.size] != own[:PLACE.size] for x in heard.values()):
            return {}
        heard[self._group.rank] = own
        return {rank: memoryview(heard[rank])[PLACE.size:]
                for rank in sorted(heard)}

    def _receive(self, rank: int) -> bytes:
        """Empty if that member is late, is lost, or has ended its series. The
        error of a lost one comes once, and before what it has sent."""
        while rank in self._unended:
            try:
                message = self._links[rank].recv(PLACE.size + _MOST_BYTES)
            except ConnectionResetError:
                continue
            except TimeoutError:
                break
            if len(message) >= PLACE.size:
                return message
            self._unended.remove(rank)
        return b""

    # ---- the sockets ----

    def _connect(self, what: str, place: Place) -> None:
        """A member that lacks a link closes all, which the others notice."""
        def meet(note: bytes) -> dict[int, bytes]:
            found = self._meetings.meet(what, place, [Part.of(note)])
            return {rank: bytes(x) for rank, x in found.items()}

        self._close()
        with contextlib.ExitStack() as stack:
            own = b""
            with contextlib.suppress(OSError):
                if _process.is_near() and not _process.is_slowed():
                    listener = stack.enter_context(_open())
                    listener.bind("")
                    listener.listen()
                    own = _PID.pack(os.getpid()) + listener.getsockname()
            told = meet(own)
            if not (told and all(told.values())):
                return
            ranks = {_PID.unpack_from(x)[0]: rank for rank, x in told.items()}
            with contextlib.suppress(OSError):
                for rank in (x for x in told if x < self._group.rank):
                    link = stack.enter_context(_open())
                    link.setblocking(False)
                    link.connect(told[rank][_PID.size:])
                    self._keep(link, ranks)
            meet(b"")  # now all have connected
            listener.setblocking(False)
            with contextlib.suppress(OSError):
                while True:
                    link = stack.enter_context(listener.accept()[0])
                    self._keep(link, ranks)

    def _keep(self, link: socket.socket, ranks: dict[int, int]) -> None:
        if (rank := ranks.get(_find_pid(link))) is not None:
            self._links[rank] = link.dup()
            self._links[rank].settimeout(_PATIENCE)

    def _close(self) -> None:
        """The processes of a loader may have copies of the sockets."""
        for link in self._links.values():
            with link, contextlib.suppress(OSError):
                link.shutdown(socket.SHUT_RDWR)
        self._links, self._unended, self._is_open = {}, set(), False
