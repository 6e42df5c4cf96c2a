# SPDX-License-Identifier: Apache-2.0
"""Calls over the shares of one mini-batch.

They span the members only while the script has a mini-batch in hand that was
cut. Anywhere else a worker has all the rows that the script has alone, so they
return their argument. A member that is lost is left out of the result.
"""
from __future__ import annotations

import contextlib
import sys
from typing import Any, Callable, Iterator, Mapping, NamedTuple, Sequence

from .. import _abi, _nested, _tree
from .._data.epochs import Epochs
from .._data.feeds import is_rows
from .._group.cuts import Cut
from .._group.group import Group
from .._group.meetings import Notes, exchange_in_pieces
from .._group.passes import Passes
from .._membership.membership import Membership
from .._state.replica import Replica
from .local import LocalSteps


class Share(NamedTuple):
    """What a member has given for its samples."""

    rank: int
    samples: int
    value: Any


def join_rows(own: Any, values: list[Any]) -> Any:
    """Joins arrays, and lists of numbers or texts, also inside containers."""
    if len(values) == 1:
        return values[0]
    if _nested.is_container(own) and not is_rows(own):
        if isinstance(own, Mapping):
            return {key: join_rows(x, [value[key] for value in values])
                    for key, x in own.items()}
        return type(own)(join_rows(x, column)
                         for x, *column in zip(own, *values))
    if isinstance(own, (list, tuple)):
        return type(own)(x for value in values for x in value)
    if is_rows(own):
        return sys.modules["numpy"].concatenate(values)
    return values


class Collectives:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 passes: Passes, membership: Membership, local: LocalSteps,
                 has_loader: bool) -> None:
        self._group, self._replica = group, replica
        self._epochs, self._passes = epochs, passes
        self._membership, self._local = membership, local
        self._has_loader = has_loader
        self._conditions: list[Callable[[], bool]] = []
        self._extensions: list[Callable[[], bool]] = []
        self._answer: Callable[[Any], Any] | None = None  # see alone
        self._gathered_at: list[int] = []  # the steps, before a pass
        self._trains_at = -1  # the passes, when `meet` has overruled the mode
        self.has_served_library = False  # a call of one has spanned the shares

    # ---- where the script is ----

    @property
    def spans(self) -> bool:
        """Whether calls span the members now. All of them answer alike."""
        return self.find_cut() is not None

    def find_cut(self) -> Cut | None:
        """The mini-batch that calls span now. In local steps they span none,
        because the members' models differ and their link is slow."""
        return self.find_in_hand() if self._group.size > 1 else None

    @property
    def has_own_batch(self) -> bool:
        """Whether the loop is at a whole mini-batch, of which the other
        members see nothing."""
        cut = self._passes.find_in_hand()
        return bool(cut and cut.is_whole and self._group.size > 1)

    def lacks_rows(self, shares: list[Share]) -> bool:
        """Whether these are only a part of a mini-batch that was cut."""
        cut = self.find_in_hand()
        return bool(cut and cut.n_rows > sum(len(cut.parts.get(x.rank, ()))
                                             for x in shares))

    @property
    def repeats_after_loss(self) -> bool:
        """Whether the pass under way is dropped if a member is lost in it."""
        cut = self._passes.find_in_hand()
        return bool(cut and cut.is_redone and cut.n_placed == cut.n_rows)

    @property
    def needs_several_passes(self) -> bool:
        """Whether a window has further passes for the mini-batch in hand,
        because the members cannot hold it at once."""
        cut = self.find_in_hand()
        return bool(cut and cut.is_redone and cut.n_placed < cut.n_rows)

    def find_in_hand(self) -> Cut | None:
        """As `find_cut`, also if the other members are lost."""
        if self._answer or self._local.is_on or not self._membership.is_live:
            return None
        cut = self._passes.find_in_hand()
        if (not cut or cut.is_whole or not self._is_in_loop()
                or self._is_evaluating(cut)):
            return None
        return cut if all(holds() for holds in self._conditions) else None

    def _is_in_loop(self) -> bool:
        """A loop that reads ahead computes after its loader has ended."""
        ahead = self._passes.ahead
        return (self._epochs.is_inside or not self._has_loader
                or ahead.is_exhausted and bool(ahead.pending)
                or any(holds() for holds in self._extensions))

    def _has_computed(self, cut: Cut) -> bool:
        return (cut is self._passes.current.cut
                and not self._passes.is_in_window)

    def _is_evaluating(self, cut: Cut) -> bool:
        """A script may also go on training in the mode of its evaluation."""
        if self._trains_at == self._passes.n_begun:
            return False
        return self._replica.is_evaluating() and (
            self._has_computed(cut) or not self._replica.wants_gradients())

    def has_gathered(self) -> bool:
        """Whether the loss of this step may have used a call."""
        return self._gathered_at == self._replica.steps and self.spans

    def require(self, condition: Callable[[], bool]) -> None:
        """From now on calls span the members only while this holds. A trainer
        knows better than its loader when it works on a mini-batch."""
        self._conditions.append(condition)

    def extend(self, condition: Callable[[], bool]) -> None:
        """While this holds, a loop that reads ahead is still at the last
        mini-batch of a loader that has ended."""
        self._extensions.append(condition)

    @property
    def is_alone(self) -> bool:
        return self._answer is not None

    @contextlib.contextmanager
    def alone(self,
              answer: Callable[[Any], Any] = lambda x: x) -> Iterator[None]:
        """In this context calls return their argument, or what `answer` makes
        of it. The outermost context decides."""
        before = self._answer
        self._answer = before or answer
        try:
            yield
        finally:
            self._answer = before

    # ---- calls ----

    def answer_alone(self, x: Any) -> Any:
        """The result of a call that spans no other member."""
        return self._answer(x) if self._answer else x

    def gather(self, what: str, value: Any) -> list[Share]:
        """The values of the members that have samples, in the order of these.
        If there is none but this worker's, the list has only that. `what`
        names the call in messages, in at most 47 bytes."""
        own = [Share(self._group.rank, 1, value)]
        if not (cut := self.find_cut()):
            return own
        if not self._has_computed(cut):
            self._gathered_at = list(self._replica.steps)
        found = self.exchange(what, value if cut.count else None)
        return [Share(rank, len(rows), found[rank])
                for rank, rows in cut.parts.items()
                if rows and rank in found] or own

    def meet(self, what: str) -> None:
        """Waits for all members. A part that only the lead has run may have
        left its model in evaluation mode, but the calls up to the next pass
        must span the members in all of them or in none."""
        modes = self._group.gather(what, self._replica.is_evaluating(),
                                   _abi.COLLECT_BY_USER)
        differ = len(set(modes.values())) > 1
        self._trains_at = self._passes.n_begun if differ else -1

    def exchange(self, what: str, value: Any) -> dict[int, Any]:
        """The values of all members by rank, wherever the script is. Large
        ones take several calls."""
        group = self._group

        def call(note: Sequence[_tree.Part]) -> Notes:
            if not (group.is_active and group.size > 1):
                return {}
            result = group.call(_abi.COLLECT_PLAIN, what, note,
                                flags=_abi.COLLECT_BY_USER)
            return result.notes if result.counts else {}

        found = exchange_in_pieces(call, _tree.pack(value))
        return {rank: value if rank == group.rank else _tree.unpack(x)
                for rank, x in found.items()} or {group.rank: value}
