# SPDX-License-Identifier: Apache-2.0
"""A window of whole mini-batches, of which each member computes one block.

A script cannot go back to a mini-batch. So a member skips those before its
block at once, but those behind it only when their gradient has arrived. If the
member behind it is lost, it is still in time to compute them. The lead has the
first block, and thus knows the true losses of all passes that it skips.

The length of a window is only a guess. The members all-reduce whenever the
script uses its gradients, and tell each other how far they have come.
"""
from __future__ import annotations

import math
from typing import Any, Callable, Tuple

from .._device.memory import download
from .._group.cuts import Cut
from .._group.group import Group, Result
from .._group.passes import Pass, Passes
from .._sync.all_reduce import AllReduce
from .buffers import Buffers
from .outputs import Outputs

# The number of a mini-batch, and the backward passes that it has had.
Position = Tuple[int, float]


def divide(group: Group, length: int, size: int) -> list[int]:
    """The rank for each mini-batch of a window, by the policy's shares."""
    shares = tuple(sorted(group.cutter.latest,
                          key=lambda x: x[0] != group.lead))
    cuts = group.cutter.assign([_make_cut(0, size)] * length, shares)
    return [next(iter(cut.parts), group.lead) for cut in cuts]


def _make_cut(key: int, size: int) -> Cut:
    return Cut(key, (), size, {}, range(0), 0, is_whole=True, is_redone=True)


class Ledger:
    """Which passes of a window have been added up. All members have the same.
    """

    def __init__(self, first: int, ranks: list[int]) -> None:
        self.ranks = dict(enumerate(ranks, first))  # by mini-batch
        self._summed: dict[int, float] = dict.fromkeys(self.ranks, -1)
        self.reached: Position = first, -1  # all passes up to here

    def take(self, positions: dict[int, Position]) -> list[int]:
        """These members have all-reduced, each at its position. Returns the
        mini-batches of lost ones that all others have passed."""
        lost = []
        for batch, rank in self.ranks.items():
            if self._summed[batch] == math.inf:
                continue
            if rank in positions:
                at, n_passes = positions[rank]
                if at >= batch:
                    self._summed[batch] = math.inf if at > batch else n_passes
            elif before := [x for x in positions if positions[x][0] < batch]:
                self.ranks[batch] = max(before, key=positions.__getitem__)
            else:
                self._summed[batch] = math.inf
                lost.append(batch)
        self.reached = next(
            (x for x in self._summed.items() if x[1] < math.inf),
            (max(self.ranks), math.inf))
        return lost

    def has_ahead(self, rank: int, batch: int) -> bool:
        """Whether the rank computes this mini-batch or a later one."""
        return any(x >= batch and owner == rank
                   for x, owner in self.ranks.items())


class Blocks:
    """See all_reduce.Cargo."""

    def __init__(self, group: Group, passes: Passes, all_reduce: AllReduce,
                 combine: Callable[[], None], first: int, ranks: list[int],
                 size: int, is_on_trial: bool, is_local: bool,
                 outputs: Outputs, buffers: Buffers) -> None:
        """`combine` all-reduces the gradients. In local steps it only scales
        them. A mini-batch usually has `size` samples."""
        self._group, self._passes, self._combine = group, passes, combine
        self._all_reduce, self._is_local = all_reduce, is_local
        self._is_on_trial, self._outputs = is_on_trial, outputs
        self._buffers, self._ledger = buffers, Ledger(first, ranks)
        self.first, self.end = first, first + len(ranks)
        self._position: Position = first - 1, math.inf
        self._cuts = [group.cutter.give(_make_cut(first, size), rank)
                      for rank in ranks]
        self._has_begun = self._has_reported = False
        self._size = size  # of the mini-batch in hand
        # These are of the own mini-batches since the last all-reduce.
        self._sizes: list[int] = []
        self._own_losses: dict[int, list[Any]] = {}
        self.has_computed = False
        self.n_unforeseen = -size * len(ranks)  # samples beyond the guess
        self.losses: dict[int, list[Any]] = {}  # of all members
        self.computers: set[int] = set()  # with passes in the last all-reduce
        self._all_computers: set[int] = set()
        self.was_parallel = False  # an all-reduce had the passes of several
        self.lost: list[int] = []  # mini-batches that nobody could compute
        group.cutter.pass_over(self.end, group.rank in ranks)
        passes.begin_window(self._cuts, len(ranks))
        self._weigh()

    def find_rank(self, batch: int) -> int | None:
        return self._ledger.ranks.get(batch) if batch < self.end else None

    def is_last_own(self, batch: int) -> bool:
        return not self._ledger.has_ahead(self._group.rank, batch + 1)

    @property
    def is_complete(self) -> bool:
        """Whether the gradients have all passes that the script has made."""
        return self._ledger.reached >= self._position

    @property
    def was_serial(self) -> bool:
        """Whether the members have computed one after the other."""
        return len(self._all_computers) > 1 and not self.was_parallel

    def enter(self, batch: int, size: int) -> bool:
        """The script comes to this mini-batch. Returns whether this worker
        computes it. No gradient arrives before the first pass, which may
        begin with zero_grad()."""
        ledger, rank = self._ledger, self._group.rank
        self._position = batch - 1, math.inf
        if self._has_begun and not self._is_local:
            self._reduce_until(lambda: ledger.reached >= (batch, 0)
                               or ledger.has_ahead(rank, batch))
        self._position = batch, 0
        cut = self._group.cutter.give(_make_cut(batch, size),
                                      ledger.ranks[batch])
        self._passes.state(Pass(cut, float(cut.count > 0),
                                is_last=self.is_last_own(batch)))
        self._size = size
        self.n_unforeseen += size
        return cut.count > 0

    def add_samples(self, n: int) -> None:
        """The mini-batch in hand counts for so many more than was foreseen."""
        self._size += n
        self.n_unforeseen += n

    def count_pass(self, own_losses: list[Any] | None) -> None:
        """A backward pass begins. It has no losses if it is skipped."""
        batch, n_passes = self._position
        self._position = batch, n_passes + 1
        self._has_begun = True
        if own_losses is not None:
            self._sizes += [self._size] * (n_passes == 0)
            self._own_losses[batch], self.has_computed = own_losses, True
            self._weigh()

    def complete(self) -> None:
        """Afterwards the gradients are those of the script alone."""
        self._reduce_until(lambda: self.is_complete)

    def end_early(self) -> None:
        """The mini-batch in hand is the last one."""
        self.end = self._position[0] + 1

    def close(self) -> None:
        self.complete()
        self._passes.weigh_window(None)

    # ---- the all-reduce ----

    def _get_weight(self) -> int:
        return max(len(self._sizes), int(self.has_computed))

    def _weigh(self) -> None:
        """The only member keeps its gradient as it is, to the last bit."""
        self._multiple = (len(self._cuts) if self._group.size > 1
                          else max(self._get_weight(), 1))
        self._passes.weigh_window((self._multiple, self._get_weight()))

    def _has_missed_block(self) -> bool:
        """The script uses its gradients before this worker's mini-batches. If
        that were timed, the policy would take it for the fastest by far."""
        return not self._sizes and self._ledger.has_ahead(self._group.rank,
                                                          self.first)

    def _reduce_until(self, is_done: Callable[[], bool]) -> None:
        while self._group.is_active and not is_done():
            if self._has_reported and self._ledger.reached < (self.end - 1, 1):
                self._passes.reopen_window(self._cuts)
            if self._is_on_trial or self._has_missed_block():
                self._passes.stopwatch.spoil()
            self._weigh()
            if self._is_local:
                self._ledger.take(dict.fromkeys(self._ledger.ranks.values(),
                                                self._position))
            elif self._passes.has_unreported():
                self._passes.count_granted(self._sizes)
            self._all_reduce.carry(self)
            self._combine()
            self._all_reduce.carry(None)
            self._sizes, self._own_losses, self.has_computed = [], {}, False
            self._has_reported = not self._is_local

    def is_on_trial(self) -> bool:
        return self._is_on_trial

    def write_metrics(self) -> Any:
        losses = download(self._own_losses if self._group.size > 1 else {})
        return {"position": self._position, "weight": self._get_weight(),
                "losses": [(batch, [x.tolist() for x in tensors])
                           for batch, tensors in losses.items()],
                **self._outputs.write(self._own_losses),
                **self._buffers.write()}

    def read_metrics(self, result: Result, told: dict[int, Any]) -> float:
        """The run divides by the weights, and the factor makes a sum of that.
        """
        self.lost += self._ledger.take({
            rank: (x["position"][0], x["position"][1])
            for rank, x in told.items()})
        self.computers = {rank for rank, x in told.items() if x["weight"]}
        self._all_computers |= self.computers
        self.was_parallel |= len(self.computers) > 1
        for x in told.values():
            self.losses.update(x["losses"])
        self._outputs.read(told)
        self._buffers.read(told,
                           bool(self._all_computers - {self._group.lead}))
        return (math.fsum(x["weight"] for x in told.values()) / self._multiple
                or 1.0)
