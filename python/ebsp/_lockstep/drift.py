# SPDX-License-Identifier: Apache-2.0
"""Compares the members' models now and then, and repairs what rounding has
made of them."""
from __future__ import annotations

from .group import Group
from .replica import Replica, give_values_to_all

_MOST_STEPS_UNCHECKED = 256
# The difference from the lead that counts as rounding, as a share of a
# tensor's norm: between equal machines, and between others.
_ROUNDING, _FOREIGN_ROUNDING = 1e-3, 3e-2
# Ends the description of a machine; see Group.has_transfers. It is no item of
# its own, because a host with an older package expects exactly two.
_TRANSFERS = " with transfers"


class Drift:
    def __init__(self, group: Group, replica: Replica) -> None:
        self._group, self._replica = group, replica
        self.load(None)

    def save(self) -> list[int]:
        return [self._due, self._interval]

    def load(self, state: list[int] | None) -> None:
        """Without a state the next check is the first."""
        self._due, self._interval = state or (0, 1)  # in steps

    def check_soon(self) -> None:
        self._due, self._interval = max(self._replica.steps) + 1, 2

    def check_if_due(self, is_forced: bool) -> None:
        steps = max(self._replica.steps)
        if self._group.size > 1 and (steps >= self._due or is_forced):
            self._check(is_first=self._due == 0)
            self._due = steps + self._interval
            self._interval = min(2 * self._interval, _MOST_STEPS_UNCHECKED)

    def _check(self, is_first: bool) -> None:
        """Before the first step any difference is repaired: a script may
        initialize its model after ebsp.join."""
        group, replica = self._group, self._replica
        transfers = group.is_remote or not replica.is_in_main_memory
        machine = replica.machine + (_TRANSFERS if transfers else "")
        fingerprints, machines = zip(*group.gather(
            "the next mini-batch", [replica.fingerprint(), machine]).values())
        group.note_transfers(any(x.endswith(_TRANSFERS) for x in machines))
        if len(set(fingerprints)) == 1:
            return
        result = give_values_to_all(group, replica, "a repair of the model")
        if not result.counts or group.leads:
            return
        is_alike = len({x.replace(_TRANSFERS, "") for x in machines}) == 1
        name = None if is_first else replica.find_difference(
            result.sum, _ROUNDING if is_alike else _FOREIGN_ROUNDING)
        if name:
            group.fail(
                f'"{name}" differs from that of worker {group.lead} by '
                f"more than rounding after {max(replica.steps)} steps: "
                "the script changes it in a way that depends on the worker, "
                "such as its own samples, its rank or random numbers")
        replica.read_values(result.sum)
