# SPDX-License-Identifier: Apache-2.0
"""Backward passes and steps, as the adapter of a framework reports them.

For each pass it calls `takes_part`, `begin_pass` and `end_pass`. If
`reduces_after_pass`, or when a window ends, it then calls `all_reduce` or
`keep_gradients`. After each step of an optimizer it calls `count_step`.
"""
from __future__ import annotations

import contextlib
import math
from typing import Any, Collection, Iterator, Protocol

from .. import _abi
from .._error import Error
from .._group.cuts import Cut
from .._group.group import Group, Result
from .._group.passes import Pass, Passes
from .._membership.membership import Membership
from .._state.replica import Replica
from .all_reduce import AllReduce
from .local import LocalSteps

_MANY_PASSES = 1000  # without a step


class Batches(Protocol):
    """How a script gets its mini-batches: from a loader, or without one."""

    def share(self, rows: Any) -> Any: ...
    def position(self) -> int: ...

    def prepare_pass(self) -> None:
        """Makes the calls that are still due before a backward pass."""

    def find_pass(self) -> Pass:
        """The pass that begins, as a window has stated it or as guessed."""

    def end_step(self) -> None:
        """An optimizer has taken a step."""


class Steps:
    def __init__(self, group: Group, replica: Replica, passes: Passes,
                 membership: Membership, all_reduce: AllReduce,
                 local: LocalSteps, batches: Batches, is_sum: bool) -> None:
        self._group, self._replica, self._passes = group, replica, passes
        self._membership, self._all_reduce = membership, all_reduce
        self._local, self._batches = local, batches
        self.reducing = passes.stopwatch.reducing
        self.count_exchange = passes.stopwatch.count_exchange
        self.is_sum = is_sum  # the loss is no mean
        self._is_syncing = True  # outside of no_sync()
        self._weight: float | None = None  # of the next pass
        self.has_weighed = False  # the script has called `weigh`
        self._counts_once = False  # the next pass, although its loss is a sum
        self._is_owed = False  # a gradient for the last mini-batch
        self._reduces_on_use = False

    def reduce_on_use(self) -> None:
        """The loop all-reduces before the script can read any gradient."""
        self._reduces_on_use = True

    @property
    def are_local(self) -> bool:
        return self._local.is_on

    @property
    def are_reduced(self) -> bool:
        """False while a newcomer skips epochs, and after the run."""
        return self._membership.is_live or (self._group.is_active
                                            and not self._membership.state)

    @property
    def reduces_after_pass(self) -> bool:
        return self._is_syncing and not self._passes.is_in_window

    @property
    def has_partial_gradients(self) -> bool:
        """Whether those before the all-reduce may lack the passes of others.
        """
        passes = self._passes
        return self._group.size > 1 and (not passes.is_in_window or (
            len(passes.new) > 1 and not self._reduces_on_use))

    @property
    def awaits_passes(self) -> bool:
        """Whether other members count on each pass of this one."""
        return self._group.size > 1 and not self._passes.is_in_window

    def weigh(self, n: float) -> None:
        if not 0 <= n < math.inf:
            raise Error(f"ebsp.weigh({n}): expected a number from 0")
        self._weight, self.has_weighed = n, True

    def count_once(self) -> None:
        """The loss of the next pass is a sum over the whole mini-batch."""
        self._counts_once = True

    def lacks_pass(self) -> bool:
        """Whether no gradient has come of the mini-batch in hand, while the
        others may wait with theirs. A window ends with an all-reduce anyway.
        """
        passes = self._passes
        is_new = passes.find_in_hand() is not passes.current.cut
        return (self._membership.is_live and self._group.size > 1
                and self.reduces_after_pass and (self._is_owed or is_new)
                and (passes.n_unstepped == 0 or bool(passes.made)))

    def take_weight(self) -> float | None:
        """What the script has passed to `weigh` since the last pass."""
        weight, self._weight = self._weight, None
        return weight

    @contextlib.contextmanager
    def no_sync(self) -> Iterator[None]:
        was_syncing, self._is_syncing = self._is_syncing, False
        try:
            yield
        finally:
            self._is_syncing = was_syncing

    def takes_part(self) -> bool:
        """Whether the backward pass that begins now is all-reduced."""
        self._batches.prepare_pass()
        return self._membership.is_live

    def begin_pass(self) -> Pass:
        """Adds what the script has said about the pass to what its loop shows.
        """
        passes = self._passes
        passes.count_begun()
        found = self._batches.find_pass()
        self._is_owed |= found.n_new > 0
        is_sum = self.is_sum and not self._counts_once
        given, self._counts_once = self.take_weight(), False
        weight = (found.weight if is_sum or given is None
                  else self._reweigh(found, given))
        is_last = found.is_last if passes.is_in_window else self._is_syncing
        return Pass(found.cut, weight, is_last, found.n_new, is_sum,
                    found.is_split)

    def _reweigh(self, found: Pass, weight: float) -> float:
        """In a window the weight matters only beside those of other members
        for the same mini-batch, of which the pass may redo only a part."""
        cut, weight = found.cut, weight if found.weight else 0
        if not (cut and self._passes.is_in_window):
            return self._normalize(weight)
        if cut.is_whole or self.are_local:
            return found.weight
        return cut.n_placed / cut.n_rows * self._normalize(weight)

    def _normalize(self, weight: float) -> float:
        """The coordinator divides by the sum of the weights of an all-reduce.
        Where that has several passes, each needs its own sum."""
        if self.reduces_after_pass and not self._passes.made:
            return weight
        found = self._group.gather("ebsp.weigh()", weight,
                                   _abi.COLLECT_BY_USER)
        total = math.fsum(found.values())
        return weight / total if total else 0.0

    def foresee_weights(self, coming: Pass,
                        divisor: float = 1.0) -> tuple[float, float]:
        """Returns the factor and the weight of an all-reduce that follows this
        pass. A wrong guess costs only time."""
        multiple, weight = self._passes.sum_weights(coming)
        return coming.scale / divisor * multiple, weight

    def end_pass(self, ended: Pass) -> None:
        """The pass has reached parameters, or the share abstains."""
        passes, self._is_owed = self._passes, False
        passes.add(ended)
        if passes.n_unstepped == _MANY_PASSES and passes.has_optimizer:
            self._group.warn(f"{_MANY_PASSES} backward passes without a step "
                             "of a joined optimizer: pass all optimizers to "
                             "ebsp.join, or checkpoints will not be taken")

    def discard_passes(self) -> None:
        """No gradient is left of the passes since the last all-reduce."""
        self._passes.discard()

    def all_reduce(self, present: bytes, scale: float,
                   flags: int = 0) -> Result:
        """See AllReduce.sum_gradients."""
        cuts = list(self._passes.new)
        result = self._all_reduce.sum_gradients(present, scale, flags)
        if not (self.is_sum and result.counts):
            return result
        return result._replace(
            factor=result.factor * self._find_sum_factor(cuts, result.notes))

    def _find_sum_factor(self, cuts: list[Cut],
                         ranks: Collection[int]) -> float:
        """An all-reduce scales what these ranks have computed up to the whole
        mini-batch. This factor undoes that for a loss that is a sum, where the
        samples of lost members count in a later step."""
        if not cuts or self._passes.is_in_window:
            return 1.0
        return 1 - sum(cut.measure_left(ranks) for cut in cuts) / len(cuts)

    def keeps_gradients(self) -> bool:
        """Whether `keep_gradients` takes the place of `all_reduce`."""
        return self._local.is_on or self._group.size == 1

    def keep_gradients(self, scale: float) -> float:
        """Returns what the sum of the passes' gradients is multiplied by. The
        only member sends nothing but its times."""
        multiple, weight = self._passes.sum_weights()
        factor = weight and scale * multiple / weight
        if self._local.is_on:
            self._local.keep_gradients()
            return factor
        nothing = bytes(self._group.client.start.n_tensors)
        return factor * self.all_reduce(nothing, scale).factor

    def count_step(self, optimizer: int) -> None:
        self._membership.rescue.note_step()
        if self._membership.is_live:
            self._replica.count_step(optimizer)
        self._passes.set_unstepped(0)
        self._local.count_step()
        self._batches.end_step()
