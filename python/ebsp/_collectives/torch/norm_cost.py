# SPDX-License-Identifier: Apache-2.0
"""What the round trips of BatchNorm cost.

The members compare them with a backward pass and all that leads to it, at each
of the first mini-batches that are cut. Under the policy `auto` they then give
up exact statistics that cost too much. The first passes are slow, so that
answer can only turn from no to yes. Under any other policy the statistics stay
exact, and the user hears of their cost if the policy lets the others rest.
"""
from __future__ import annotations

import math
from time import monotonic_ns
from typing import Any

from ... import _process
from ..._group.events import Listener
from ..._group.group import Group
from ..._group.passes import Pass

_LOOKS, _PINGS = 5, 5
_MOST_PART = 0.25  # of the time that the fastest member needs for a mini-batch
# For a mini-batch, less than the first is always fine, more than the second
# never.
_FREE_NS, _MOST_NS = 20e6, 1e9
_DEVICE_NS = 0.5e6  # a GPU is assumed to stand still so long for each call


class NormCost(Listener):
    def __init__(self, group: Group, is_on_cpu: bool) -> None:
        self._group, self._device_ns = group, 0 if is_on_cpu else _DEVICE_NS
        option = _process.get_batch_norm()
        self.is_chosen = option != "auto"  # by the user
        self.is_local = option == "local"
        # The user has left it to the run whether the model changes.
        self.is_open = not self.is_chosen and _process.get_policy() == "auto"
        self._n_looks = _LOOKS * self.is_chosen
        self._passed_ns = 0
        self._whole_ns = math.inf  # of a mini-batch in this worker alone
        self._trips_ns = 0.0  # of a mini-batch, as they were last measured
        self._is_single = False  # only one of the members has a share

    def may_be_local(self) -> bool:
        return self.is_local or self.is_open and self._n_looks < _LOOKS

    def on_backward(self, coming: Pass, losses: Any) -> None:
        before, self._passed_ns = self._passed_ns, self._group.read_clock()
        if before and coming.cut and coming.cut.count:
            self._whole_ns = min(self._whole_ns, (self._passed_ns - before)
                                 / coming.cut.fraction)

    def on_step(self) -> None:
        """In a single step the policy may only time the lead."""
        shares = [share for _, share, _ in self._group.cutter.latest]
        was_single, self._is_single = self._is_single, (
            len(shares) > 1 == sum(map(bool, shares)))
        if (self._group.leads and not self.is_local
                and was_single and self._is_single
                and self._trips_ns > _MOST_PART * self._whole_ns):
            self._group.warn_of_obstacle(
                "one worker computes all mini-batches, because exact "
                "BatchNorm leaves no gain: `--batch-norm local` saves the "
                f"{self._trips_ns / 1e6:.0f} ms that its round trips add to "
                "each, but changes the model, as DDP does")
            self._trips_ns = 0

    def on_save(self, state: dict[str, Any]) -> None:
        state["batch norm"] = [self.is_local, self._n_looks]

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        """A checkpoint may come from a run that was allowed more."""
        if not self.is_chosen:
            is_local, self._n_looks = state.get("batch norm", (False, 0))
            self.is_local = is_local and self.is_open
            if not (has_members or self.is_open):
                self._n_looks = 0

    def look(self, n_layers: int) -> None:
        """All members are at the first layer of a mini-batch. Within the
        coordinator's machine a trip never makes the statistics local, however
        busy that is."""
        if self.is_local or self._n_looks >= _LOOKS:
            return
        self._n_looks += 1
        is_far = not _process.is_near()
        allowed_ns = min(_MOST_NS, _MOST_PART * self._whole_ns)
        trips: list[int] = []
        for _ in range(_PINGS):
            began_ns = monotonic_ns()
            own = 2 * n_layers * (self._device_ns
                                  + is_far * min(trips, default=0))
            costs, limits = zip(*self._group.gather(
                "the cost of BatchNorm", [own, allowed_ns]).values())
            trips.append(monotonic_ns() - began_ns)
        self._trips_ns = 2 * n_layers * min(trips)
        self.is_local = self.is_open and (
            max(costs) > max(min(limits), _FREE_NS))
