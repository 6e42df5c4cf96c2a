# SPDX-License-Identifier: Apache-2.0
"""This worker's part in a window that the run plans.

The worker keeps a first mini-batch, offers the others that it holds, and then
computes what it is granted. The run grants each offer at most once, and
window.py finds out afterwards whether any was left.
"""
from __future__ import annotations

import ctypes
from collections import deque
from dataclasses import replace
from typing import Iterable, Protocol

from .. import _abi
from .._group.cuts import Cut
from .._group.group import Group
from .._group.stopwatch import Stopwatch
from .supply import OwnPiece, Supply

# If all mini-batches are equally too large for a worker, it makes no pass in
# so many windows. Then it tries one: a success lifts its limit of size, and a
# failure gets it a limit in samples.
_EMPTY_WINDOWS = 8
_ANY_SIZE = 2**64 - 1


class Accumulator(Protocol):
    """Has the gradients of this worker's passes."""

    def combine(self) -> None:
        """All-reduces them."""

    def abort_pass(self, discards: bool) -> None:
        """A pass has failed. `discards` drops all that is not all-reduced."""

    def sends_early(self) -> bool:
        """Whether a pass that is known to be the last hides the all-reduce."""

    def is_asynchronous(self) -> bool: ...
    def wait_for_device(self) -> None: ...


class Grants:
    def __init__(self, group: Group, stopwatch: Stopwatch,
                 supply: Supply) -> None:
        self._group, self._stopwatch, self._supply = group, stopwatch, supply
        # The run's last answer, whose advice holds for later windows, too.
        self._answer = _abi.Grant(ctypes.sizeof(_abi.Grant),
                                  most_size=_ANY_SIZE)
        self._n_empty = 0
        self.begin([], [], None, needs_pass=False)

    def begin(self, cuts: list[Cut], own: Iterable[OwnPiece],
              accumulator: Accumulator | None, needs_pass: bool) -> None:
        """With `needs_pass` a worker that gets nothing computes a dummy batch.
        """
        self._cuts, self._accumulator = cuts, accumulator
        self._own, self._needs_pass = list(own), needs_pass
        self._offered: dict[int, OwnPiece] = {}
        self._next: deque[OwnPiece] = deque()  # kept or granted
        self._forced: set[int] = set()
        self._news: list[_abi.Pass] = []
        self._has_offered = self._is_done = self._is_able = False
        self._running: OwnPiece | None = None
        self._began_ns = self._computing_ns = 0
        self.computed: list[OwnPiece] = []  # with the pass under way

    def find_next(self) -> OwnPiece | None:
        """Ends the pass under way, and waits for the next one."""
        if not self._has_offered:
            self._offer()
        self._end_pass()
        while self._next or self._ask(waits=True):
            piece = self._next.popleft()
            self._supply.measure(piece)
            if piece.size <= self._answer.most_size or (
                    piece.batch in self._forced):
                return self._begin_pass(piece)
            self._note(_abi.PASS_OFFERED, piece)
        if self._computing_ns:
            self._supply.judge_window(self._computing_ns)
            self._computing_ns = 0
        return self._find_dummy()

    def is_last(self) -> bool:
        """Whether the backward pass that begins is this worker's last. To hide
        the all-reduce behind it, the worker relies on the plan as it stands.
        """
        if self._next or not (self._accumulator
                              and self._accumulator.sends_early()):
            return False
        if not (self._ask(waits=False) or self._is_done) and (
                self._answer.flags & _abi.GRANT_LAST):
            self._is_done = True
            self._tell()
        return self._is_done

    def give_back(self, with_earlier: bool) -> list[OwnPiece]:
        """The pass under way has no room. Returns what no longer counts, or
        nothing if no other member could do better."""
        failed, self._running = self._running, None
        if not failed or failed.batch in self._forced:
            return []
        first = 0 if with_earlier else -1
        undone, self.computed = self.computed[first:], self.computed[:first]
        for piece in undone:
            self._note(_abi.PASS_NO_MEMORY if piece is failed
                       else _abi.PASS_OFFERED, piece)
        self._tell()
        self._stopwatch.spoil()
        return undone

    # ---- the start ----

    def _offer(self) -> None:
        group, advice = self._group, self._answer
        group.take_grant(advice, waits=False)  # a new limit may have come
        held = [x for x in self._own if x.cut.count]
        self._is_able = group.cutter.is_able(
            max(cut.n_rows for cut in self._cuts), self._cuts[0].shares)
        kept = self._choose_kept(held) if self._is_able else held
        self._next.extend(kept)
        self._offered = {x.batch: x for x in held}
        for piece in kept:
            self._note(_abi.PASS_KEPT, self._offered.pop(piece.batch))
        for piece in self._offered.values():
            self._note(_abi.PASS_OFFERED, piece)
        self._is_done = not self._is_able or (
            advice.kept >= len(self._cuts) > 1 and not self._offered)
        self._has_offered = True
        self._tell()

    def _choose_kept(self, held: list[OwnPiece]) -> list[OwnPiece]:
        """The others may be done by the time that a kept one is loaded, so it
        has to be sure to fit."""
        supply, advice = self._supply, self._answer
        if held and self._n_empty >= _EMPTY_WINDOWS and not supply.has_varied:
            self._n_empty, self._forced = 0, {held[0].batch}
            return held[:1]
        has_limit = advice.kept_size < _ANY_SIZE
        for i, piece in enumerate(held):
            if (piece.loaded or supply.measures_ahead
                    or has_limit and i < advice.kept):
                supply.measure(piece)
        fitting = (x for x in held
                   if not has_limit or 0 < x.size <= advice.kept_size)
        return sorted(fitting, key=lambda x: -x.size)[:advice.kept]

    # ---- passes ----

    def _begin_pass(self, piece: OwnPiece) -> OwnPiece:
        self._note(_abi.PASS_BEGUN, piece)
        self._tell()
        self.computed.append(piece)
        self._running, self._began_ns = piece, self._group.read_clock()
        return piece

    def _end_pass(self) -> None:
        """Without a wait for the device, a worker would take all that it can
        launch."""
        if not self._running:
            return
        if self._accumulator and self._accumulator.is_asynchronous():
            self._load_likely()
            self._accumulator.wait_for_device()
        ns = self._group.read_clock() - self._began_ns
        self._computing_ns += ns
        self._note(_abi.PASS_ENDED, self._running,
                   ns if self._stopwatch.is_regular else 0)
        self._running = None

    def _load_likely(self) -> None:
        """Loads the next mini-batch while the device still computes."""
        if self._next or self._ask(waits=False):
            self._supply.peek(self._next[0])
        elif self._offered and not (self._is_done
                                    or self._answer.flags & _abi.GRANT_LAST):
            self._supply.peek(self._offered[min(self._offered)])

    def _find_dummy(self) -> OwnPiece | None:
        """The shortest mini-batch so far holds up the others least, and is the
        likeliest to fit."""
        if self.computed or not self._needs_pass:
            return None
        self._needs_pass = False
        piece = self._is_able and self._supply.shortest or self._own[0]
        if not piece.cut.count:
            return piece
        if piece.size > self._answer.most_size:
            self._n_empty += 1
            return None
        return OwnPiece(0, replace(piece.cut, count=0))

    # ---- messages ----

    def _note(self, state: int, piece: OwnPiece, ns: int = 0) -> None:
        self._news.append(_abi.Pass(piece.batch, state, piece.cut.n_rows,
                                    tuple(piece.elements), ns))

    def _tell(self) -> None:
        flags = (_abi.PASSES_DONE * self._is_done
                 | _abi.PASSES_STAY * (not self._supply.may_load_twice))
        news, self._news = self._news, []
        self._group.client.tell_passes(
            news, window=self._cuts[0].key, batches=len(self._cuts),
            flags=flags, load_ns=self._supply.aside_ns)

    def _ask(self, waits: bool) -> bool:
        """Returns whether a mini-batch was granted. If one has come ahead, the
        end of a pass and the beginning of the next go into one message."""
        answer = self._answer
        result = self._group.take_grant(answer, waits=False)
        if waits and result != _abi.OK and self._news:
            self._tell()
        if waits and result == _abi.AGAIN:
            result = self._group.take_grant(answer, waits=True)
        self._is_done |= result == _abi.END
        if result != _abi.OK:
            return False
        if answer.flags & _abi.GRANT_FORCED:
            self._forced.add(answer.batch)
        cut = self._group.cutter.give(self._cuts[answer.batch],
                                      self._group.rank)
        self._next.append(self._offered.pop(answer.batch,
                                            OwnPiece(answer.batch, cut)))
        return True
