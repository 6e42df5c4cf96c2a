# SPDX-License-Identifier: Apache-2.0
"""The calls between the members for split calls, and what they cost."""
from __future__ import annotations

import enum
from functools import partial
from time import monotonic, monotonic_ns
from typing import Any

from .. import _process, _tree
from .._device.memory import download
from .._group.meetings import exchange_in_pieces
from .._lockstep.torch.run import TorchRun

# Within the coordinator's machine these hold, however busy that is.
_NEAR_TRIP, _NEAR_BYTE = 5e-4, 1e-9  # seconds
_PINGS = 3
_PING_BYTES = 1 << 15, 1 << 18, 1 << 21
_LONG_PING = 0.01  # seconds for its bytes, which are enough for a measure


class Stage(enum.IntEnum):
    """What a member may do next, in the order in which that comes."""

    LINK = enum.auto()
    INPUTS = enum.auto()
    ROWS = enum.auto()
    OUTPUTS = enum.auto()
    EPOCH = enum.auto()
    BACKWARD = enum.auto()
    GRADIENTS = enum.auto()


class Channel:
    """Only the lead may evaluate, and only some members may call a module for
    their data. So every call is optional, and names its place."""

    def __init__(self, run: TorchRun) -> None:
        self._group, self._meetings = run.group, run.meetings
        self._n_begun = 0  # mini-batches since the last backward pass
        self._trip, self._byte = _NEAR_TRIP, _NEAR_BYTE

    def begin_batch(self) -> None:
        self._n_begun += 1

    def begin_pass(self) -> None:
        self._n_begun = 0

    def exchange(self, stage: Stage, code: int, value: Any) -> dict[int, Any]:
        """The values of all members by rank, or none if some are elsewhere."""
        parts = _tree.pack(download(value))  # that wait is no cost of a call
        began_ns = monotonic_ns()
        place = self._n_begun, stage, code >> 1, 0
        notes = exchange_in_pieces(
            partial(self._meetings.meet, "a split call", place), parts)
        found = {rank: value if rank == self._group.rank else _tree.unpack(x)
                 for rank, x in notes.items()}
        self._meetings.spend(monotonic_ns() - began_ns)
        return found

    def estimate(self, n_trips: int, n_bytes: float) -> float:
        """The seconds for so many calls, whose notes have so many bytes."""
        return n_trips * self._trip + n_bytes * self._byte

    def measure(self) -> bool:
        """Returns whether all members have come to do that."""
        near = self.exchange(Stage.LINK, 0, _process.is_near())
        self._trip, self._byte = _NEAR_TRIP, _NEAR_BYTE
        if all(near.values()):
            return bool(near)
        self._trip = max(_NEAR_TRIP, self._ping(0))
        for size in _PING_BYTES:
            seconds = self._ping(size) - self._trip
            self._byte = max(_NEAR_BYTE, seconds / size / len(near))
            if seconds > _LONG_PING:
                break
        return True

    def _ping(self, size: int) -> float:
        """All members get the same seconds. The first call only unites them.
        """
        note, times = [_tree.Part.of(bytes(size))], []
        for _ in range(_PINGS):
            began = monotonic()
            self._meetings.meet("a split call",
                                (self._n_begun, Stage.LINK, 0, 1), note)
            times.append(monotonic() - began)
        return float(max(self.exchange(Stage.LINK, 0, min(times[1:])).values(),
                         default=0))
