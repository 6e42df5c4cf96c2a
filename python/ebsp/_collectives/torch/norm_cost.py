# SPDX-License-Identifier: Apache-2.0
"""Decides once whether BatchNorm is worth its round trips.

The members compare them with a backward pass and all that leads to it, at each
of the first mini-batches that are cut. The first passes are slow, so the
answer can only turn from yes to no.
"""
from __future__ import annotations

import os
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
        self._n_looks = _LOOKS * self.is_chosen
        self._allowed_ns, self._passed_ns = _MOST_NS, 0

    def may_be_local(self) -> bool:
        return self.is_local or self._n_looks < _LOOKS

    def on_backward(self, coming: Pass, losses: Any) -> None:
        before, self._passed_ns = self._passed_ns, self._group.read_clock()
        if before and coming.cut and coming.cut.count and (
                self._n_looks < _LOOKS):
            whole_ns = (self._passed_ns - before) / coming.cut.fraction
            self._allowed_ns = min(self._allowed_ns, _MOST_PART * whole_ns)

    def on_save(self, state: dict[str, Any]) -> None:
        state["batch norm"] = [self.is_local, self._n_looks]

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        if not self.is_chosen:
            self.is_local, self._n_looks = state.get("batch norm", (False, 0))

    def look(self, n_layers: int) -> None:
        """All members are at the first layer of a mini-batch. Within the
        coordinator's machine a trip counts as free, however busy that is."""
        if self.is_local or self._n_looks >= _LOOKS:
            return
        self._n_looks += 1
        is_near = os.environ.get("EBSP_NEAR") == "1"
        trips: list[float] = []
        for _ in range(_PINGS):
            began_ns = monotonic_ns()
            own = 2 * n_layers * (self._device_ns + min(trips, default=0))
            costs, limits = zip(*self._group.gather(
                "the cost of BatchNorm", [own, self._allowed_ns]).values())
            trips.append(0 if is_near else monotonic_ns() - began_ns)
        self.is_local = max(costs) > max(min(limits), _FREE_NS)
