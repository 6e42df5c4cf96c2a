# SPDX-License-Identifier: Apache-2.0
"""Calls that the script has not asked for, so none may fail or hang. And notes
that are too large for one call."""
from __future__ import annotations

import struct
from typing import Callable, Mapping, Sequence, Tuple

from .. import _abi, _tree
from .._tree import Part
from .group import Group
from .stopwatch import Stopwatch

Notes = Mapping[int, memoryview]  # by rank
Place = Tuple[int, int, int, int]  # a later one has larger numbers

PLACE = struct.Struct("4q")
_MOST_BYTES = 32 << 20  # in one call; the coordinator takes twice as many


def exchange_in_pieces(call: Callable[[Sequence[Part]], Notes],
                       note: Sequence[Part]) -> Notes:
    """`call` exchanges one piece. A member that is lost meanwhile is left out
    of the result. The first byte of a piece says whether another follows."""
    rest = memoryview(b"")
    if sum(part.size for part in note) > _MOST_BYTES:
        rest = memoryview(_tree.join(note))
    found: dict[int, bytearray] = {}
    while True:
        if rest or found:
            note, rest = [Part.of(bytes(rest[:_MOST_BYTES]))], rest[
                _MOST_BYTES:]
        pieces = call([Part.of(bytes([bool(rest)])), *note])
        goes_on = any(bytes(x[:1]) == b"\1" for x in pieces.values())
        if not (goes_on or found):
            return {rank: x[1:] for rank, x in pieces.items()}
        found = {rank: found.get(rank, bytearray()) for rank in pieces}
        for rank, x in pieces.items():
            found[rank] += x[1:]
        if not goes_on:
            return {rank: memoryview(x) for rank, x in found.items()}


class Meetings:
    def __init__(self, group: Group,
                 stopwatch: Stopwatch | None = None) -> None:
        self._group, self._stopwatch = group, stopwatch
        self._spent_ns = 0

    def spend(self, ns: int) -> None:
        """Counts time that a worker alone would save, for the next call to
        tell. It leaves out the copies that wait for a GPU to compute."""
        self._spent_ns += ns

    def meet(self, what: str, place: Place, note: Sequence[Part]) -> Notes:
        """The notes of all members, or none if some do not come to this place.
        Members at an earlier place go on alone, and the others wait."""
        note = [Part.of(PLACE.pack(*place)), *note]
        while found := self._group.try_exchange(what, note,
                                                **self._take_times()):
            places = list(map(PLACE.unpack_from, found.values()))
            if place == min(places):
                return {rank: x[PLACE.size:] for rank, x in found.items()
                        if place == max(places)}
        return {}

    def _take_times(self) -> dict[str, int]:
        spent_ns, self._spent_ns = self._spent_ns, 0
        if not self._stopwatch or self._stopwatch.is_away():
            return {}
        return {**self._stopwatch.read(), "exchange_ns": spent_ns,
                "flags": _abi.COLLECT_IN_PASS}
