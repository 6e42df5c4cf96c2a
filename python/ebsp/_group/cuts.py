# SPDX-License-Identifier: Apache-2.0
"""Who computes which samples of a mini-batch.

Every worker cuts every mini-batch itself, some earlier than others, because
loaders prefetch. They agree because each change names the first mini-batch
that it applies to, and no worker has cut that one yet.

The mini-batches of an accumulation window may be assigned whole. Such a one is
a cut with a single part.
"""
from __future__ import annotations

import sys
from collections import deque
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, Callable, Collection, NamedTuple, Sequence, Tuple

# For each member: its rank, its share relative to the others, and the most
# rows that it can hold, or 0 for any number.
Shares = Tuple[Tuple[int, int, int], ...]

_POSITION_BITS = 40


def make_key(iteration: int, position: int) -> int:
    """Numbers the mini-batches of a run in their order."""
    return iteration << _POSITION_BITS | position


def round_up(n: int, unit: int) -> int:
    return -(-n // unit) * unit


class Grain(NamedTuple):
    """What a cut has to keep together."""

    unit: int = 1  # samples that follow each other, and form a group
    period: int = 1  # mini-batches that follow each other, with equal shares


class Plan(NamedTuple):
    """How a loop takes the mini-batches of an iteration in windows."""

    size: int  # of a window
    end: int = sys.maxsize  # the loop takes no more mini-batches
    is_whole: bool = True  # unless the Cutter starts or stops cutting
    may_cut: bool = True  # if no member can hold a whole one
    may_start_cutting: bool = False  # see Cutter.start_cutting
    may_stop_cutting: bool = False  # see Cutter.stop_cutting
    may_split: bool = False  # the calls, where one member would get all rows
    needs_counts: bool = False  # the loop must know its passes in advance
    # With this, a window begins with the tokens of all its mini-batches known.
    count_tokens: Callable[[Any], int | None] | None = None


@dataclass
class Cut:
    """A mini-batch, and the part of it that each rank computes."""

    key: int
    shares: Shares
    size: int  # of the script's own mini-batch
    parts: dict[int, range]
    own: range  # of this worker; a dummy batch if `count` is 0
    count: int
    rows: list[Any] | None = None  # the numbers of the samples, if known
    adopted: list[tuple[int, Any]] = field(default_factory=list)
    source: Any = None  # what ebsp.share was given, or a stream has yielded
    is_whole: bool = False  # the other ranks make no pass for it
    is_redone: bool = False  # its window sees to what a lost member leaves
    # The collated mini-batch, while further rows may be sliced from it.
    whole: Any = field(default=None, compare=False)
    is_padded: bool = False  # the own rows, to the length of other ones

    @property
    def n_rows(self) -> int:
        return self.size + len(self.adopted)

    @property
    def n_placed(self) -> int:
        """The limits of the members may leave out the last rows."""
        return sum(map(len, self.parts.values()))

    @property
    def is_undivided(self) -> bool:
        """One rank has all rows."""
        return self.n_rows in map(len, self.parts.values())

    @property
    def fraction(self) -> float:
        return self.count and self.count / self.n_placed

    def measure_left(self, ranks: Collection[int]) -> float:
        """The fraction that goes into later mini-batches if only these ranks
        compute their parts."""
        left = sum(len(x) for rank, x in self.parts.items()
                   if rank not in ranks and self.rows is not None)
        return left and left / self.n_placed

    def take(self, rows: Any) -> Any:
        return rows[self.own.start:self.own.stop]


def _leave_whole(key: int, shares: Shares, rows: Sequence[Any] | int) -> Cut:
    """A whole mini-batch that no rank has yet."""
    size, numbers = (rows, None) if isinstance(rows, int) else (len(rows),
                                                                list(rows))
    return Cut(key, shares, size, {}, range(0), 0, numbers, is_whole=True)


def _list_able(shares: Shares, size: int) -> list[int]:
    """The shares, with 0 for members that cannot hold so many samples."""
    return [0 if 0 < most < size else share for _, share, most in shares]


class Cutter:
    def __init__(self, rank: int, least: int,
                 divide: Callable[[Sequence[tuple[int, int]], int, int],
                                  list[int]]) -> None:
        """`divide` is Client.cut."""
        self._rank, self._least, self._divide = rank, least, divide
        # Shares and sizes seldom change from one step to the next.
        self._count = lru_cache(maxsize=16)(self._count_anew)
        self._changes: list[tuple[int, Shares]] = []  # by their first key
        self._cuts_from: int | None = None  # see start_cutting
        self._cuts_until: int | None = None  # see stop_cutting
        # Samples that were left behind, each with the first key that may
        # adopt it.
        self._orphans: deque[tuple[int, Any]] = deque()
        self._open: deque[Cut] = deque()  # cut, and not settled
        self.uncut = 0
        self._reserved: tuple[int, Callable[[], None]] = 0, lambda: None
        self._is_steady = False
        self._announced: tuple[int, Shares] = 0, ()  # last, and as given
        self._barred: tuple[set[int], int] = set(), 0  # see `bar`
        self._grain = Grain()
        self._roomy: set[int] = set()  # ranks that compute in main memory
        self._has_computed = False  # a part of the last settled mini-batch
        self.n_dropped = 0
        self._must_stop_dividing = False
        self._undivided_from: int | None = None
        self._sizes: dict[int, int] = {}  # of own parts, and their first keys

    @property
    def n_orphans(self) -> int:
        return len(self._orphans) + sum(len(c.adopted) for c in self._open)

    @property
    def latest(self) -> Shares:
        """The members, with the shares that they will have."""
        return self._changes[-1][1]

    def announce(self, first: int, shares: Shares) -> None:
        """These shares hold from the mini-batch `first` on."""
        self._announced, shares = (first, shares), self._mask(shares)
        if self._must_stop_dividing and self._undivided_from is None:
            self._undivided_from = first
        if self._changes and shares == self._changes[-1][1]:
            return
        if self._is_steady and self._has_same_ranks(shares):
            first = make_key((first >> _POSITION_BITS) + 1, 0)
        elif self._has_same_ranks(shares):
            first += -(first % (1 << _POSITION_BITS)) % self._grain.period
        self._change(first, shares)

    def bar(self, ranks: set[int], size: int) -> None:
        """From the last result on these members get no share, as long as the
        others have room for `size` samples."""
        self._barred, (first, shares) = (ranks, size), self._announced
        self._change(max(first, self.uncut), self._mask(shares))

    def _mask(self, shares: Shares) -> Shares:
        ranks, size = self._barred
        if not ranks or max(size, 1) > sum(
                most or sys.maxsize for rank, share, most in shares
                if share and rank not in ranks):
            return shares
        return tuple((rank, 0 if rank in ranks else share, most)
                     for rank, share, most in shares)

    def _change(self, first: int, shares: Shares) -> None:
        self._changes = [x for x in self._changes if x[0] < first]
        self._changes.append((first, shares))

    def stop_dividing(self) -> bool:
        """The script fails on a share. From the next announcement on, one
        member gets all rows, and each dummy batch has as many. Returns whether
        that is new."""
        self._must_stop_dividing = True
        return self._undivided_from is None

    def has_stopped_dividing(self, key: int) -> bool:
        return self._undivided_from is not None and self._undivided_from <= key

    def has_new_size(self, cut: Cut) -> bool:
        """Whether this worker has computed no earlier part of that size."""
        return self._sizes.get(len(cut.own), cut.key) == cut.key

    def _find_least(self, key: int, size: int) -> int:
        """The smallest share of a mini-batch."""
        return max(self._least, size if self.has_stopped_dividing(key) else 1)

    def start_cutting(self, first: int) -> None:
        """The script needs all members in its passes. From the mini-batch
        `first` on, a plan that allows it gets cut ones."""
        if self._cuts_from is None:
            self._cuts_from = first

    def stop_cutting(self, first: int) -> None:
        """A cut changes the loss. From the mini-batch `first` on, a plan that
        allows it gets whole ones."""
        if self._cuts_until is None:
            self._cuts_until = first

    @property
    def has_stopped_cutting(self) -> bool:
        return self._cuts_until is not None

    def hold_steady(self) -> None:
        """From now on shares change only between epochs, or with the members.
        """
        self._is_steady = True

    def keep_together(self, grain: Grain) -> None:
        self._grain = grain
        self._count.cache_clear()

    @property
    def unit(self) -> int:
        return self._grain.unit

    def allow_larger(self) -> None:
        """Alone, this worker can compute more than the script's mini-batch."""
        self._roomy.add(self._rank)

    def reserve(self, n: int, wait: Callable[[], None]) -> None:
        """The next `n` mini-batches keep their shares. `wait` is called before
        any later one is cut, and announces its shares."""
        self._reserved = self.uncut + n, wait

    def is_solo(self) -> bool:
        """Whether there are other members, and none of them has a share."""
        shares = self.latest if self._changes else ()
        return len(shares) > 1 and [self._rank] == [
            rank for rank, share, _ in shares if share]

    def is_idle(self) -> bool:
        """Whether this worker has no part in any mini-batch from now on. The
        others must have computed one without it: they may run out of memory
        for that, and then this worker has to keep the model."""
        return (not self._has_computed
                and not any(cut.count for cut in self._open)
                and not any(rank == self._rank and share
                            for _, shares in (*self._relevant(),
                                              self._announced)
                            for rank, share, _ in shares))

    def cut(self, key: int, rows: Sequence[Any] | int,
            shares: Shares = ()) -> Cut:
        """Cuts numbers of samples, or a count if the samples have none."""
        shares = shares or self._find_shares(key)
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
        parts, first, least = {}, 0, self._find_least(key, size)
        counts = self._count(shares, size, least)
        for (rank, _, _), count in zip(shares, counts):
            parts[rank] = range(first, first + count)
            first += count
        own = parts.get(self._rank, range(0))
        return Cut(key, shares, size, parts, own or range(min(least, size)),
                   len(own))

    def _count_anew(self, shares: Shares, size: int,
                    least: int) -> Sequence[int]:
        """The samples of each member. Only the last group may be short."""
        unit = self._grain.unit
        limits = [(share, most // unit) for share, (_, _, most)
                  in zip(_list_able(shares, unit), shares)]
        counts = []
        for n in self._divide(limits, -(-size // unit), -(-least // unit)):
            counts.append(min(n * unit, size))
            size -= counts[-1]
        return tuple(counts)

    # ---- windows ----

    def can_hold(self, size: int) -> bool:
        """Whether some member can compute a whole mini-batch of this size."""
        return any(_list_able(self.latest, size))

    def can_all_hold(self, cut: Cut) -> bool:
        """Whether each member has loaded all rows, if only as a dummy batch,
        and can compute them."""
        return (cut.is_undivided
                and (cut.is_whole or self.has_stopped_dividing(cut.key))
                and not any(0 < most < cut.n_rows
                            for *_, most in (*cut.shares, *self.latest)))

    def is_able(self, size: int, shares: Shares) -> bool:
        """Whether this worker may do so in a window that was cut by these
        shares. A bar and a new limit hold at once."""
        then = {rank: share for rank, share, _ in shares
                if rank not in self._barred[0]}
        return any(_list_able(tuple(
            (rank, then.get(rank, share), most)
            for rank, share, most in self.latest if rank == self._rank), size))

    def can_take(self, size: int, plan: Plan) -> bool:
        return plan.may_cut or self.can_hold(size)

    def cut_window(self, key: int, batches: Sequence[Sequence[Any] | int],
                   plan: Plan) -> list[Cut]:
        """As `cut`, for the mini-batches from `key` on. This worker has rows
        in at least one of them, if only as a dummy batch."""
        shares = self._find_shares(key)
        if self._wants_whole(key, plan):
            cuts = [_leave_whole(k, shares, x)
                    for k, x in enumerate(batches, key)]
            size = max(cut.size for cut in cuts)
            if not plan.may_cut or any(_list_able(shares, size)):
                return self._open_whole(cuts, size)
        return [self.cut(k, x) for k, x in enumerate(batches, key)]

    def _wants_whole(self, key: int, plan: Plan) -> bool:
        if plan.may_stop_cutting and self._cuts_until is not None:
            return self._cuts_until <= key
        if plan.may_start_cutting and self._cuts_from is not None:
            return key < self._cuts_from
        return plan.is_whole

    def _open_whole(self, cuts: list[Cut], size: int) -> list[Cut]:
        """Assigns whole mini-batches, of which the largest has `size` samples,
        and remembers them until they are settled."""
        key, shares = cuts[0].key, cuts[0].shares
        self.uncut = key + len(cuts)
        cuts = self.assign(cuts + self._adopt_whole(key, cuts, size), shares)
        if not any(cut.own for cut in cuts):
            most = sum(x for rank, _, x in shares if rank == self._rank)
            most = max(most or size, self._find_least(key, size))
            cuts[0].own = range(min(most, cuts[0].size))
        self._open.extend(cuts)
        return cuts

    def assign(self, cuts: list[Cut], shares: Shares) -> list[Cut]:
        """Copies of whole mini-batches, each with the member that holds it.
        """
        able = _list_able(shares, max(cut.n_rows for cut in cuts))
        counts = self._divide([(share, 0) for share in able], len(cuts), 1)
        ranks = [x[0] for x, n in zip(shares, counts) for _ in range(n)]
        return list(map(self.give, cuts, ranks)) if ranks else cuts

    def give(self, cut: Cut, rank: int) -> Cut:
        """A copy of a whole mini-batch, which this member computes."""
        count = cut.n_rows * (rank == self._rank)
        return replace(cut, parts={rank: range(cut.n_rows)}, own=range(count),
                       count=count)

    def pass_over(self, end: int, has_own: bool) -> None:
        """The caller has assigned the mini-batches before `end` itself."""
        self.uncut, self._has_computed = max(end, self.uncut), has_own

    def count_dropped(self, n: int) -> None:
        self.n_dropped += n

    def cut_again(self, cut: Cut, rows: range) -> list[Cut]:
        """Divides rows of a mini-batch among the members, in as many passes as
        their limits need."""
        cuts = []
        while rows:
            new = self.divide(cut.key, self.latest, len(rows))
            parts = {rank: rows[x.start:x.stop]
                     for rank, x in new.parts.items()}
            cuts.append(replace(
                cut, shares=new.shares, parts=parts, count=new.count,
                own=rows[new.own.start:new.own.stop], is_whole=False))
            rows = rows[new.n_placed or len(rows):]
        return cuts

    def _adopt_whole(self, key: int, cuts: list[Cut], size: int) -> list[Cut]:
        """A window grows by at most half as many mini-batches as it has."""
        orphans: list[tuple[int, Any]] = []
        while (self._orphans and self._orphans[0][0] <= key
               and len(orphans) < (len(cuts) + 1) // 2 * size):
            orphans.append(self._orphans.popleft())
        return [replace(cuts[-1], size=0, adopted=orphans[i:i + size],
                        rows=[row for _, row in orphans[i:i + size]])
                for i in range(0, len(orphans), size or 1)]

    # ---- after the all-reduce ----

    def settle(self, last: Cut, ranks: Collection[int], first: int) -> bool:
        """Only these ranks have contributed to the mini-batches up to `last`.
        The other samples go into those from `first` on. Returns whether there
        are any."""
        lacks_samples = False
        while self._open and self._open[0].key <= last.key:
            cut = self._open.popleft()
            self._sizes.setdefault(len(cut.own), cut.key)
            if cut.is_redone:
                continue
            self._has_computed = cut.count > 0
            missing = [part for rank, part in cut.parts.items()
                       if rank not in ranks]
            for part in *missing, range(cut.n_placed, cut.n_rows):
                self.leave_behind(cut, part, first)
                lacks_samples |= bool(part)
        self._changes = self._relevant()
        return lacks_samples

    def leave_behind(self, cut: Cut, part: range, first: int) -> None:
        """These rows go into the mini-batches from `first` on."""
        n_kept = 0
        if cut.rows is not None:  # a short group would shift those behind it
            n_kept = len(part) - len(part) % self._grain.unit
            self._orphans.extend((first, cut.rows[i]) for i in part[:n_kept])
        self.n_dropped += len(part) - n_kept

    def abandon(self) -> None:
        """The mini-batches that are cut will not be computed."""
        self._orphans = self._unadopted()
        self._open.clear()

    def save(self) -> dict[str, Any]:
        """The state before the open mini-batches were cut."""
        return {"changes": self._changes, "orphans": list(self._unadopted()),
                "steady": self._is_steady, "dropped": self.n_dropped,
                "cuts from": self._cuts_from, "roomy": sorted(self._roomy),
                "cuts until": self._cuts_until, "barred": self._barred,
                "undivided from": self._undivided_from}

    def load(self, state: dict[str, Any], uncut: int,
             has_members: bool) -> None:
        """Without members nothing is cut by the old shares."""
        self._changes = list(state["changes"]) if has_members else []
        others = set(state.get("roomy", ())) - {self._rank}
        self._roomy = others | self._roomy & {self._rank}
        ranks, size = state.get("barred", ((), 0))
        self._barred = set(ranks if has_members else ()), size
        undivided = state.get("undivided from")
        if any(kinds for _, kinds in state.get("avoided", ())):
            undivided = 0  # an older checkpoint names kinds of shares
        self._undivided_from = undivided if has_members else undivided and 0
        start, until = state.get("cuts from"), state.get("cuts until")
        self._cuts_from = start if has_members else start and 0
        self._cuts_until = until if has_members else until and 0
        self._orphans = deque((first if has_members else 0, row)
                              for first, row in state["orphans"])
        self._open.clear()
        self.uncut = uncut
        self._is_steady, self.n_dropped = state["steady"], state["dropped"]

    def _find_shares(self, key: int) -> Shares:
        end, wait = self._reserved
        if key >= end:
            wait()
        return [x for first, x in self._changes if first <= key][-1]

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
        """A mini-batch grows by at most a half. The script's own size may fill
        a GPU, so that is the limit of a member which has no other. The members
        do not know each other's devices, so only one that is alone may know
        better."""
        adopted: list[tuple[int, Any]] = []
        if not self._orphans or self.has_stopped_dividing(key):
            return adopted
        is_roomy = len(shares) == 1 and shares[0][0] in self._roomy

        def has_room(total: int) -> bool:
            counts = self._count(shares, total, self._find_least(key, total))
            return sum(counts) == total and all(
                count <= (most or (total if is_roomy else size))
                for count, (_, _, most) in zip(counts, shares))

        unit = self._grain.unit
        while (len(self._orphans) >= unit and self._orphans[0][0] <= key
               and len(adopted) < (size + 1) // 2 and size % unit == 0
               and has_room(size + len(adopted) + unit)):
            adopted += [self._orphans.popleft() for _ in range(unit)]
        return adopted
