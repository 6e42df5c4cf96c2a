# SPDX-License-Identifier: Apache-2.0
"""An accumulation window: the mini-batches between two steps of the optimizer.

No backward pass in a window all-reduces its gradient. One all-reduce follows
the last pass, and also carries what the members have logged about their
passes. It shows which mini-batches nobody has computed, as those of a lost
worker. The members then compute these and all-reduce once more, so the model
stays the same. The loss of a share may depend on the other shares, as by its
divisor. So if the mini-batches were cut, the members drop their gradient and
compute all again.
"""
from __future__ import annotations

import contextlib
import gc
import math
from collections import deque
from dataclasses import replace
from typing import Any, Callable, Collection, Iterator, NamedTuple, Protocol

from .. import _abi
from .._collectives.totals import Totals
from .._data.feeds import Feed
from .._error import is_out_of_memory
from .._group.cuts import Cut, Plan
from .._group.group import Group, Result
from .._group.passes import Pass, Passes
from .._sync.all_reduce import AllReduce
from .grants import Accumulator, Grants
from .metrics import Metrics
from .supply import OwnPiece, Supply


class Context(NamedTuple):
    """The parts of the run that a window uses."""

    group: Group
    passes: Passes
    feed: Feed
    all_reduce: AllReduce
    totals: Totals
    metrics: Metrics
    supply: Supply
    grants: Grants


class Statistics(Protocol):
    """See _sync/torch/statistics.py."""

    def begin_window(self) -> None: ...
    def begin_batch(self, batch: int, is_own: bool) -> None: ...
    def take_back(self) -> None: ...
    def note_repetition(self) -> None: ...
    def describe(self) -> Any: ...
    def compose(self, own: Any, ranks: Collection[int | None]) -> None: ...


class _Piece(NamedTuple):
    """The rows of a mini-batch that one rank computes."""

    batch: int  # counts from the start of the window
    rank: int | None  # None: no member has them
    rows: range


class Window:
    """Its length counts the mini-batches of all workers, and an iteration
    yields those of this one."""

    def __init__(self, context: Context, plan: Plan, cuts: list[Cut]) -> None:
        self._group, self._passes = context.group, context.passes
        self._context, self._plan, self._cuts = context, plan, cuts
        self.slicer = context.feed.slicer
        self.is_whole = cuts[0].is_whole
        self.is_split = False  # the calls of its only mini-batch
        self._find_split: Callable[[], Pass] | None = None  # see splitting
        self._is_summed = False  # by the split calls themselves
        self._length = sum(cut.size > 0 for cut in cuts)
        self.largest = max(cut.n_rows for cut in cuts)
        self.ends_epoch = not context.feed.has_next()
        # What the next all-reduce stands for, and the passes that it waits
        # for.
        self._pieces = [piece for i, cut in enumerate(cuts)
                        for piece in _list_pieces(i, cut)]
        self._own = deque(OwnPiece(i, cut)
                          for i, cut in enumerate(cuts) if cut.own)
        self._grants: Grants | None = None  # while the run plans these passes
        self._accumulator: Accumulator | None = None
        self._statistics: Statistics | None = None
        self._ahead: Window | None = None
        self._is_local = False
        self.is_due = False  # the all-reduce
        self._n_taken = 0  # passes
        self._n_vain = 0  # all-reduces that had no mini-batch
        self._asks_for_cut = False  # see note_call
        # After a loss: the mini-batch and row of the samples that no
        # all-reduce has counted.
        self._uncounted: set[tuple[int, int]] | None = None
        self._before_pass = 0, 0  # the counts of backward passes and metrics
        self.index = 0  # of the mini-batch of the pass under way

        self.tokens: dict[int, float] = {}  # of each mini-batch
        self.own_tokens: list[tuple[int, int]] = []
        self._extra_tokens: dict[int, float] = {}  # see reweigh
        self._tokens_told_at: int | None = None  # see Group.n_changes

    def __len__(self) -> int:
        return self._length

    @property
    def composes_statistics(self) -> bool:
        return self._statistics is not None

    @property
    def n_left(self) -> int:
        """The passes that this worker is sure to make before the all-reduce.
        """
        return len(self._own)

    # ---- the start ----

    def begin(self, accumulator: Accumulator | None, is_local: bool,
              statistics: Statistics | None = None) -> None:
        """Without an accumulator the script all-reduces the gradients, after
        its passes. What a lost member has left then goes into later windows,
        as it does in local steps."""
        self._accumulator, self._is_local = accumulator, is_local
        if (self._plan.may_split and self._is_redone() and self._group.size > 1
                and len(self._cuts) == 1
                and self._group.cutter.can_all_hold(self._cuts[0])):
            self._split()
        elif statistics and self.is_whole and not is_local:
            self._statistics = statistics
            statistics.begin_window()
        self.is_due = True
        self._passes.begin_window(self._cuts, len(self))
        for cut in self._cuts:
            cut.is_redone = self._is_redone()
        if self._is_redone():
            self._replace_lost()
        if self._plan.count_tokens:
            self._agree_on_tokens()
        self._leave_to_run(needs_pass=True)
        for cut in self._cuts:
            cut.is_redone |= bool(self._grants)
        self._announce_weights()

    def _leave_to_run(self, needs_pass: bool) -> None:
        """Lets the run plan the passes before the next all-reduce, if it can.
        """
        group = self._group
        if (group.plans_windows and group.is_active and self.is_whole
                and not (self._is_local or self._plan.needs_counts)
                and self._plan.size > 1 and len(self._cuts) <= _abi.MAX_PLANNED
                and all(x.cut.is_whole for x in self._own)):
            self._grants = self._context.grants
            self._grants.begin(self._cuts, self._own, self._accumulator,
                               needs_pass)
            self._own.clear()

    def read_ahead(self, window: Window) -> None:
        """The all-reduce also carries the counts of tokens of the next window.
        """
        self._ahead = window

    def _is_redone(self) -> bool:
        return bool(self._accumulator) and not self._is_local

    # ---- split calls ----

    def _split(self) -> None:
        """The mini-batch is the lead's, and a dummy batch in the others."""
        group, (cut,) = self._group, self._cuts
        whole = group.cutter.give(cut, group.lead)
        cut.parts, cut.count, cut.is_whole = whole.parts, whole.count, True
        self.is_whole = self.is_split = True
        self._pieces = _list_pieces(0, cut)

    @contextlib.contextmanager
    def splitting(self, find_pass: Callable[[], Pass]) -> Iterator[None]:
        """Encloses a backward pass that all-reduces its gradient itself, and
        makes up for lost members. That leaves the window only the metrics."""
        stated, self._find_split = self._passes.current, find_pass
        self._passes.weigh_window(None)
        try:
            yield
        finally:
            self._find_split, self._is_summed = None, True
            self._passes.state(stated)
            self._announce_weights()

    # ---- tokens ----

    def count_own_tokens(self) -> list[tuple[int, int]]:
        count = self._plan.count_tokens
        assert count
        batches = self.peek()
        self.own_tokens = [(own.batch, n)
                           for own, batch in zip(self._own, batches)
                           if own.cut.count
                           and (n := count(batch)) is not None]
        return self.own_tokens

    def take_tokens(self, told: dict[int, Any]) -> None:
        self.tokens = {}
        for batch, n in (x for counts in told.values() for x in counts):
            self.tokens[batch] = self.tokens.get(batch, 0) + n
        if not self._find_missing(told):
            self._tokens_told_at = self._group.n_changes

    def _agree_on_tokens(self) -> None:
        """A newcomer has not heard what the last all-reduce has carried."""
        group = self._group
        if self._is_local:
            self.tokens = {i: n / self._cuts[i].fraction
                           for i, n in self.count_own_tokens()}
            return
        while self._tokens_told_at != group.n_changes and group.is_active:
            self.take_tokens(group.gather("the count of tokens",
                                          self.count_own_tokens()))
            self._replace_lost()

    # ---- passes ----

    def __iter__(self) -> Iterator[Any]:
        """Yields the passes that are left, and all-reduces after them."""
        while self.is_due:
            while self.has_pass():
                yield self.take()
            if self.is_due:
                self.all_reduce()

    def has_pass(self) -> bool:
        """Whether this worker makes another one before the all-reduce. That
        may take until the others have begun their last ones."""
        if self._grants and not self._own:
            if piece := self._grants.find_next():
                self._own.append(piece)
            self._announce_weights()
        return bool(self._own)

    def peek(self) -> list[Any]:
        """Loads the rows of the passes that `n_left` counts."""
        return list(map(self._context.supply.peek, self._own))

    def take(self) -> Any:
        """The rows of this worker's next pass."""
        own = self._own.popleft()
        self.index, self._n_taken = own.batch, self._n_taken + 1
        self._before_pass = (self._passes.n_begun,
                             self._context.metrics.n_unsent)
        self._state_pass(own.cut)
        if self._statistics:
            self._statistics.take_back()  # the last pass, if it was a dummy
            self._statistics.begin_batch(own.batch, own.cut.count > 0)
        self._context.totals.count(own.cut.count)
        return self._context.supply.take(own)

    def _state_pass(self, cut: Cut) -> None:
        self._passes.state(Pass(cut, cut.count / max(cut.n_rows, 1),
                                is_last=not self._own))

    def find_pass(self) -> Pass:
        """A backward pass begins."""
        stated = self._passes.current
        if self._find_split:
            return self._find_split()
        if self._grants:
            return replace(stated, is_last=self._grants.is_last())
        return stated

    def reweigh(self, weight: float) -> None:
        """The pass under way has this part of its mini-batch's tokens. A whole
        one that was loaded again may have other tokens than were counted."""
        self._passes.state(replace(self._passes.current, weight=weight))
        self._extra_tokens[self.index] = (weight - 1) * self.tokens.get(
            self.index, 0)

    def note_call(self) -> None:
        """The script has made a collective call in a whole mini-batch. Such a
        call can span the members only if the later ones are cut."""
        self._asks_for_cut = self._plan.may_start_cutting

    def attempt(self, compute: Callable[..., Any], *args: Any) -> Any:
        """Runs a part of the pass under way. Returns None if the device has no
        room for the mini-batch, which then goes to another member."""
        try:
            return compute(*args)
        except Exception as error:
            if not (is_out_of_memory(error) and self._give_back()):
                raise
        gc.collect()  # cycles of frames may hold the activations
        return None

    def _give_back(self) -> bool:
        """Half a backward pass also spoils the gradients of earlier ones."""
        n_begun, n_metrics = self._before_pass
        is_spoiled = self._passes.n_begun > n_begun
        undone = self._grants.give_back(is_spoiled) if self._grants else []
        if not (undone and self._accumulator):
            return False
        self._accumulator.abort_pass(is_spoiled)
        if self._statistics:
            self._statistics.note_repetition()
        self._context.metrics.forget(0 if is_spoiled else n_metrics)
        self._context.totals.count(-sum(x.cut.count for x in undone))
        self._passes.state(Pass(self._passes.current.cut))
        return True

    @property
    def cut(self) -> Cut:
        """That of the mini-batch of the pass under way."""
        return self._cuts[self.index]

    def may_become_whole(self) -> bool:
        """Whether the first pass on the only mini-batch is under way, which is
        cut and would fit one member. All members answer alike. One that is
        left alone may need further passes for the other rows."""
        return (len(self._cuts) == self._n_taken == 1 and not self.is_whole
                and self._is_redone()
                and (self._group.size > 1 or self.n_left > 0)
                and self._group.cutter.can_hold(self.largest))

    def make_whole(self) -> tuple[Any] | None:
        """Leaves that mini-batch to one member, which gets its rows. The pass
        of each other one goes on as a dummy batch."""
        cutter, (cut,) = self._group.cutter, self._cuts
        whole, = cutter.assign([cut], cutter.latest)
        taken = self._passes.current.cut or cut
        self._context.totals.count(whole.count - taken.count)
        cut.parts, cut.count, cut.is_whole = whole.parts, whole.count, True
        cut.own = whole.own or cut.own
        self.is_whole, self._pieces = True, _list_pieces(0, cut)
        self._passes.forget_added_samples()
        self._own.clear()
        self._state_pass(cut)
        self._announce_weights()
        return (self._context.feed.load_own(cut),) if cut.count else None

    # ---- the all-reduce ----

    def all_reduce(self) -> None:
        """Afterwards the gradient is whole, unless passes are left again. A
        later call all-reduces what the script has computed since."""
        all_reduce = self._context.all_reduce
        if self._grants and not self._grants.computed:
            self._passes.count_begun()  # the loop has trained all the same
        if not self._accumulator:
            all_reduce.carry(self if self._grants else None)
            self.is_due = False
            return
        while True:
            pieces = self._pieces
            if self._ahead and not self._is_local:
                self._ahead.count_own_tokens()
            if self._group.is_active:
                self._combine(self._accumulator)
            else:  # the members compute and log these passes again
                self._context.metrics.forget(0)
            self.is_due = self._pieces is not pieces
            # A step is due also in a worker whose script has made no pass.
            self._passes.set_unstepped(max(self._passes.n_unstepped, 1))
            self._announce_weights()
            if not self.is_due or self.has_pass():
                return

    def _combine(self, accumulator: Accumulator) -> None:
        pieces, statistics = self._pieces, self._statistics
        if statistics:
            statistics.take_back()
        described = statistics and statistics.describe()
        self._context.all_reduce.carry(self)
        accumulator.combine()
        self._context.all_reduce.carry(None)
        if statistics:
            statistics.compose(described, {x.rank for x in pieces})

    def is_on_trial(self) -> bool:
        """See all_reduce.Cargo."""
        return False

    def write_metrics(self) -> Any:
        """See all_reduce.Cargo."""
        return {"logged": self._context.metrics.send(),
                "tokens": self._ahead.own_tokens if self._ahead else [],
                "asks for cut": self._asks_for_cut,
                "computed": self._grants and [
                    (x.batch, self._extra_tokens.get(x.batch, 0))
                    for x in self._grants.computed]}

    def read_metrics(self, result: Result, told: dict[int, Any]) -> float:
        """See all_reduce.Cargo."""
        if not (self.is_due and self._is_void(self._find_missing(told))):
            self._context.metrics.receive(x["logged"] for x in told.values())
        if any(x["asks for cut"] for x in told.values()):
            self._group.cutter.start_cutting(result.first)
        if ahead := self._ahead:
            ahead.take_tokens({rank: x["tokens"] for rank, x in told.items()})
            self._ahead = None
        if not (self.is_due or self._grants):
            return 1.0
        self._grants = None
        extra = self._take_computed({rank: x["computed"]
                                     for rank, x in told.items()})
        if missing := self._find_missing(told):
            return self._reopen(missing, told, result.first)
        if not extra or len(self._pieces) < len(self._cuts):
            return 1.0
        counted = math.fsum(self.tokens.values())
        return counted / max(counted + extra, 1)

    def _take_computed(self, told: dict[int, Any]) -> float:
        """Gives each piece the rank that has computed it. A member that has
        offered nothing tells None. Returns the extra tokens."""
        computed = [(batch, rank, extra) for rank, own in told.items()
                    for batch, extra in own or ()]
        ranks = {batch: rank for batch, rank, _ in computed}
        if len(ranks) < len(computed):
            self._group.fail("two workers have computed the same mini-batch")
        fixed = {rank for rank, own in told.items() if own is None}
        self._pieces[:] = [
            x if x.rank in fixed else x._replace(rank=ranks.get(x.batch))
            for x in self._pieces]
        return math.fsum(extra for *_, extra in computed)

    def _reopen(self, missing: list[_Piece], ranks: Collection[int],
                first: int) -> float:
        """Returns the part of the all-reduce that these ranks have computed.
        Each member may spoil one plan for lack of memory. If further ones
        bring nothing, the holders compute what they have."""
        cutter = self._group.cutter
        if not (self._is_redone()
                and cutter.can_take(self.largest, self._plan)):
            for piece in missing:
                cutter.leave_behind(self._cuts[piece.batch], piece.rows, first)
            self._group.count_affected()
            return 1.0
        if self._is_void(missing):
            present = 0.0
            self._repeat(missing)
        else:
            present = self._weigh(ranks) / self._weigh(None)
            self._pieces = self._assign(missing)
        self._passes.reopen_window(self._cuts)
        self._n_vain += present == 0
        if self._n_vain <= self._group.size:
            self._leave_to_run(needs_pass=False)
        return present

    def _weigh(self, ranks: Collection[int] | None) -> float:
        """The mini-batches that the pieces of these ranks, or all, make up."""
        return math.fsum(len(x.rows) / self._cuts[x.batch].n_rows
                         for x in self._pieces
                         if ranks is None or x.rank in ranks)

    def _announce_weights(self) -> None:
        """Mini-batches that the window has adopted do not make the gradient
        larger."""
        if self._grants:
            sizes = [x.cut.count for x in self._grants.computed]
            self._passes.count_granted(sizes)
        self._passes.weigh_window((
            self._weigh(None) * len(self) / len(self._cuts),
            len(sizes) if self._grants else self._weigh([self._group.rank])))

    # ---- lost members ----

    def _find_missing(self, ranks: Collection[int]) -> list[_Piece]:
        return [x for x in self._pieces
                if x.rank not in ranks and not self._is_summed]

    def _replace_lost(self) -> None:
        """The window was cut before the members knew of a loss."""
        cutter = self._group.cutter
        missing = self._find_missing([rank for rank, _, _ in cutter.latest])
        if self.is_split:
            self._split()
        elif self._is_void([x for x in missing if x.rank is not None]):
            self.peek()  # the loader keeps its order and its random numbers
            n_before = self._count_own()
            self._cut_anew()
            self._passes.add_samples(self._count_own() - n_before)
        elif missing and cutter.can_take(self.largest, self._plan):
            self._pieces = [*(x for x in self._pieces if x not in missing),
                            *self._assign(missing)]

    def _is_void(self, missing: list[_Piece]) -> bool:
        """Whether the other shares are of no use without these pieces."""
        return bool(missing) and not self.is_whole and self._is_redone()

    def _repeat(self, missing: list[_Piece]) -> None:
        """The run has counted the samples of the other pieces already."""
        rows = {(x.batch, row) for x in missing for row in x.rows}
        if self._uncounted is not None:
            rows &= self._uncounted
        self._uncounted = rows
        self._cut_anew()
        self._passes.add_samples(sum(
            (x.batch, row) in rows
            for x in self._own if x.cut.count for row in x.cut.own))

    def _cut_anew(self) -> None:
        self._own.clear()
        self._pieces = self._divide([_Piece(i, None, range(cut.n_rows))
                                     for i, cut in enumerate(self._cuts)])

    def _assign(self, missing: list[_Piece]) -> list[_Piece]:
        """As `_divide`, for samples that the run has not counted."""
        n_before, pieces = self._count_own(), self._divide(missing)
        self._passes.add_samples(self._count_own() - n_before)
        return pieces

    def _count_own(self) -> int:
        return sum(x.cut.count for x in self._own)

    def _divide(self, missing: list[_Piece]) -> list[_Piece]:
        """Gives these pieces to the members, and adds the own passes."""
        cutter = self._group.cutter
        if self.is_whole and cutter.can_hold(self.largest):
            found = list(zip(missing, cutter.assign(
                [self._cuts[x.batch] for x in missing], cutter.latest)))
        else:
            found = [(x, cut) for x in missing
                     for cut in cutter.cut_again(self._cuts[x.batch], x.rows)]
        for piece, cut in found:
            if cut.own:
                self._own.append(OwnPiece(piece.batch, cut))
        return [_Piece(piece.batch, rank, rows) for piece, cut in found
                for rank, rows in cut.parts.items() if rows]


def _list_pieces(batch: int, cut: Cut) -> list[_Piece]:
    parts = *cut.parts.items(), (None, range(cut.n_placed, cut.n_rows))
    return [_Piece(batch, rank, rows) for rank, rows in parts if rows]
