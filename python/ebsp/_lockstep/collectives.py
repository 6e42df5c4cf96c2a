# SPDX-License-Identifier: Apache-2.0
"""Calls over the shares of one mini-batch.

They span the members only while the script has a mini-batch in hand that was
cut. Anywhere else a worker has all the rows that the script has alone, so they
return their argument. A member that is lost is left out of the result.
"""
from __future__ import annotations

import contextlib
import math
from typing import Any, Callable, Iterator, NamedTuple

from .. import _abi, _tree
from .cuts import Cut
from .epochs import Epochs
from .group import Group
from .local import LocalSteps
from .membership import Membership
from .passes import Passes
from .replica import Replica

_MOST_BYTES = 32 << 20  # in one call; the coordinator takes twice as many


class Share(NamedTuple):
    """What a member has given for its samples."""

    rank: int
    samples: int
    value: Any


class Collectives:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 passes: Passes, membership: Membership, local: LocalSteps,
                 has_loader: bool) -> None:
        self._group, self._replica = group, replica
        self._epochs, self._passes = epochs, passes
        self._membership, self._local = membership, local
        self._has_loader = has_loader
        self._conditions: list[Callable[[], bool]] = []
        self._n_alone = self._n_holding = 0  # contexts that are open
        self.n_calls = 0  # also of those that have returned their argument

    # ---- where the script is ----

    @property
    def spans(self) -> bool:
        """Whether calls span the members now. All of them answer alike."""
        return self.find_cut() is not None

    def find_cut(self) -> Cut | None:
        """The mini-batch that calls span now. In local steps they span none,
        because the members' models differ and their link is slow."""
        if (self._n_alone or self._group.size < 2 or self._local.is_on
                or not self._membership.is_live):
            return None
        cut = self._passes.find_in_hand()
        if (not cut or cut.is_whole or not self._is_in_loop()
                or self._is_evaluating(cut)):
            return None
        return cut if all(holds() for holds in self._conditions) else None

    def _is_in_loop(self) -> bool:
        """A loop that reads ahead computes after its loader has ended."""
        passes = self._passes
        return (self._epochs.is_inside or not self._has_loader
                or self._n_holding > 0
                or passes.is_exhausted and bool(passes.pending))

    def _is_evaluating(self, cut: Cut) -> bool:
        """A script may also go on training in the mode of its evaluation."""
        replica, passes = self._replica, self._passes
        has_computed = cut is passes.current and not passes.is_in_window
        return replica.is_evaluating() and (
            has_computed or not replica.wants_gradients())

    def require(self, condition: Callable[[], bool]) -> None:
        """From now on calls span the members only while this holds. A trainer
        knows better than its loader when it works on a mini-batch."""
        self._conditions.append(condition)

    @contextlib.contextmanager
    def alone(self) -> Iterator[None]:
        """In this context calls return their argument."""
        self._n_alone += 1
        try:
            yield
        finally:
            self._n_alone -= 1

    @contextlib.contextmanager
    def holding(self) -> Iterator[None]:
        """Encloses a loop that reads ahead, and so outlasts its loader."""
        self._n_holding += 1
        try:
            yield
        finally:
            self._n_holding -= 1

    # ---- calls ----

    def gather(self, what: str, value: Any) -> list[Share]:
        """The values of the members that have samples, in the order of these.
        If there is none but this worker's, the list has only that. `what`
        names the call in messages, in at most 47 bytes."""
        self.n_calls += 1
        own = [Share(self._group.rank, 1, value)]
        if not (cut := self.find_cut()):
            return own
        found = self.exchange(what, value if cut.count else None)
        return [Share(rank, len(rows), found[rank])
                for rank, rows in cut.parts.items()
                if rows and rank in found] or own

    def sum(self, what: str, value: float) -> float:
        """The sum over the shares. A stand-in adds nothing, but gets it too.
        """
        return math.fsum(x.value for x in self.gather(what, value))

    def exchange(self, what: str, value: Any) -> dict[int, Any]:
        """The values of all members by rank, wherever the script is. Large
        ones take several calls."""
        group = self._group
        data = b"".join(part.read() for part in _tree.pack(value))
        found: dict[int, bytearray] = {}
        first, goes_on = 0, True
        while goes_on and group.is_active and group.size > 1:
            end = first + _MOST_BYTES
            note = bytes([end < len(data)]) + data[first:end]
            result = group.call(_abi.COLLECT_PLAIN, what,
                                [_tree.Part.of(note)],
                                flags=_abi.COLLECT_BY_USER)
            if not result.counts:
                break
            found = {rank: found.get(rank, bytearray())
                     for rank in result.notes}
            for rank, x in result.notes.items():
                found[rank] += x[1:]
            first, goes_on = end, any(x[0] for x in result.notes.values())
        if goes_on:
            return {group.rank: value}
        return {rank: value if rank == group.rank
                else _tree.unpack(memoryview(x)) for rank, x in found.items()}
