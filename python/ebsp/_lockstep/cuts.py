# SPDX-License-Identifier: Apache-2.0
"""Who computes which samples of a mini-batch.

Every worker cuts every mini-batch itself, some earlier than others, because
loaders prefetch. They agree because each change names the first mini-batch
that it applies to, and no worker has cut that one yet.
"""
from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import Any, Callable, Collection, Sequence, Tuple

# Rank, share and limit of each member.
Shares = Tuple[Tuple[int, int, int], ...]

_POSITION_BITS = 40


def make_key(iteration: int, position: int) -> int:
    """Numbers the mini-batches of a run in their order."""
    return iteration << _POSITION_BITS | position


@dataclass
class Cut:
    """A mini-batch, and the part of it that each rank computes."""

    key: int
    shares: Shares
    size: int  # of the script's own mini-batch
    parts: dict[int, range]
    own: range  # of this worker; a stand-in if `count` is 0
    count: int
    rows: list[Any] | None = None  # the numbers of the samples, if known
    adopted: list[tuple[int, Any]] = field(default_factory=list)
    source: Any = None  # what ebsp.share was given

    @property
    def fraction(self) -> float:
        return self.count and self.count / sum(map(len, self.parts.values()))

    def take(self, rows: Any) -> Any:
        return rows[self.own.start:self.own.stop]


class Cutter:
    def __init__(self, rank: int, least: int,
                 divide: Callable[[Sequence[tuple[int, int]], int],
                                  list[int]]) -> None:
        """`divide` is Client.cut."""
        self._rank, self._least, self._divide = rank, least, divide
        self._changes: list[tuple[int, Shares]] = []  # by their first key
        # Samples that were left behind, each with the first key that may
        # adopt it.
        self._orphans: deque[tuple[int, Any]] = deque()
        self._open: deque[Cut] = deque()  # cut, and not settled
        self.uncut = 0
        self._reserved: tuple[int, Callable[[], None]] = 0, lambda: None
        self._is_steady = False
        self.n_dropped = 0

    @property
    def n_orphans(self) -> int:
        return len(self._orphans) + sum(len(c.adopted) for c in self._open)

    def announce(self, first: int, shares: Shares) -> None:
        """These shares hold from the mini-batch `first` on."""
        if self._changes and shares == self._changes[-1][1]:
            return
        if self._is_steady and self._has_same_ranks(shares):
            first = make_key((first >> _POSITION_BITS) + 1, 0)
        self._changes = [x for x in self._changes if x[0] < first]
        self._changes.append((first, shares))

    def hold_steady(self) -> None:
        """From now on shares change only between epochs, or with the members.
        """
        self._is_steady = True

    def reserve(self, n: int, wait: Callable[[], None]) -> None:
        """The next `n` mini-batches keep their shares. `wait` is called before
        any later one is cut, and announces its shares."""
        self._reserved = self.uncut + n, wait

    def is_idle(self) -> bool:
        """Whether this worker has no part in any mini-batch from now on."""
        return (not any(cut.count for cut in self._open)
                and not any(rank == self._rank and share
                            for first, shares in self._relevant()
                            for rank, share, _ in shares))

    def cut(self, key: int, rows: Sequence[Any] | int) -> Cut:
        """Cuts numbers of samples, or a count if the samples have none."""
        end, wait = self._reserved
        if key >= end:
            wait()
        shares = [x for first, x in self._changes if first <= key][-1]
        if isinstance(rows, int):
            cut = self.divide(key, shares, rows)
        else:
            adopted = self._adopt(key, shares, len(rows))
            cut = self.divide(key, shares, len(rows) + len(adopted))
            cut.size, cut.adopted = len(rows), adopted
            cut.rows = [*rows, *(row for _, row in adopted)]
        self._open.append(cut)
        self.uncut = key + 1
        return cut

    def divide(self, key: int, shares: Shares, size: int) -> Cut:
        """A cut that is not remembered."""
        counts = self._divide([x[1:] for x in shares], size)
        parts, first = {}, 0
        for (rank, _, _), count in zip(shares, counts):
            parts[rank] = range(first, first + count)
            first += count
        own = parts.get(self._rank, range(0))
        return Cut(key, shares, size, parts,
                   own or range(min(self._least, size)), len(own))

    def settle(self, last: Cut, ranks: Collection[int], first: int) -> None:
        """Only these ranks have contributed to the mini-batches up to `last`.
        The other samples go into those from `first` on."""
        while self._open and self._open[0].key <= last.key:
            cut = self._open.popleft()
            missing = [part for rank, part in cut.parts.items()
                       if rank not in ranks]
            placed = sum(map(len, cut.parts.values()))
            for part in *missing, range(placed, cut.size + len(cut.adopted)):
                if cut.rows is None:
                    self.n_dropped += len(part)
                else:
                    self._orphans.extend((first, cut.rows[i]) for i in part)
        self._changes = self._relevant()

    def abandon(self) -> None:
        """The mini-batches that are cut will not be computed."""
        self._orphans = self._unadopted()
        self._open.clear()

    def save(self) -> dict[str, Any]:
        """The state before the open mini-batches were cut."""
        return {"changes": self._changes, "orphans": list(self._unadopted()),
                "steady": self._is_steady, "dropped": self.n_dropped}

    def load(self, state: dict[str, Any], uncut: int,
             has_members: bool) -> None:
        """Without members nothing is cut by the old shares."""
        self._changes = list(state["changes"]) if has_members else []
        self._orphans = deque((first if has_members else 0, row)
                              for first, row in state["orphans"])
        self._open.clear()
        self.uncut = uncut
        self._is_steady, self.n_dropped = state["steady"], state["dropped"]

    def _has_same_ranks(self, shares: Shares) -> bool:
        return bool(self._changes) and (
            [(rank, most) for rank, _, most in shares]
            == [(rank, most) for rank, _, most in self._changes[-1][1]])

    def _relevant(self) -> list[tuple[int, Shares]]:
        """The changes without those that no open or later cut follows."""
        oldest = self._open[0].key if self._open else self.uncut
        n_past = sum(first <= oldest for first, _ in self._changes)
        return self._changes[max(n_past - 1, 0):]

    def _unadopted(self) -> deque[tuple[int, Any]]:
        return deque([*(x for cut in self._open for x in cut.adopted),
                      *self._orphans])

    def _adopt(self, key: int, shares: Shares,
               size: int) -> list[tuple[int, Any]]:
        """A mini-batch grows by at most a half, and within all limits."""
        adopted: list[tuple[int, Any]] = []
        if not self._orphans:
            return adopted
        room = sum(most or 2 * size for _, share, most in shares if share)
        while (self._orphans and self._orphans[0][0] <= key
               and len(adopted) < min((size + 1) // 2, room - size)):
            adopted.append(self._orphans.popleft())
        return adopted
