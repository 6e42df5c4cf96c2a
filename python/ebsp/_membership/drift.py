# SPDX-License-Identifier: Apache-2.0
"""Compares the members' models now and then, and repairs what rounding has
made of them."""
from __future__ import annotations

import math
from typing import Sequence

from .. import _abi
from .._group.group import Group
from .._state.replica import COMPILED, Replica
from .states import Values, give_values_to_all

_MOST_STEPS_UNCHECKED = 256
# The difference from the lead that counts as rounding, as a share of a
# tensor's norm: between equal machines, and between others.
_ROUNDING, _FOREIGN_ROUNDING = 1e-3, 3e-2
_OTHER_WEIGHTS = ("a worker has computed with other weights than the lead "
                  "worker")
_BLAME = ("the script changes it in a way that depends on the worker, such as "
          "its own samples, its rank or random numbers; add up a count with "
          '`ebsp.sum`, and join a summed loss with reduction="sum"')


class Drift:
    def __init__(self, group: Group, replica: Replica) -> None:
        self._group, self._replica = group, replica
        self._may_fail = True
        self.load(None)

    def spare_script(self) -> None:
        """An unchanged script cannot have used ebsp wrongly. So a worker that
        differs leaves, and the others repeat its steps."""
        self._may_fail = False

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
        norms = replica.measure_untrained()
        told = group.gather("the next mini-batch", [
            replica.fingerprint(), replica.machine, transfers, norms])
        fingerprints, machines, all_transfers, all_norms = zip(*told.values())
        group.note_transfers(any(all_transfers))
        is_alike = len({x.removesuffix(COMPILED) for x in machines}) == 1
        tolerance = _ROUNDING if is_alike else _FOREIGN_ROUNDING
        if all(all_norms):
            self._compare_untrained(norms, all_norms, tolerance)
        if len(set(fingerprints)) == 1 or not group.is_active:
            return
        names: list[str | None] = []

        def examine(values: Values) -> None:
            if not (is_first or any(names)):
                names.append(replica.find_difference(values, tolerance))

        give_values_to_all(group, replica, "a repair of the model", examine)
        if names and names[-1]:
            self._explain(names[-1], is_alike and not any(
                COMPILED in x for x in machines))

    def _compare_untrained(self, own: dict[str, float],
                           norms: Sequence[dict[str, float]],
                           tolerance: float) -> None:
        """A tensor that only one member changes, such as the lead's best
        score, is not compared."""
        for name, norm in own.items():
            if not all(math.isclose(norm, x.get(name, norm), rel_tol=tolerance)
                       for x in norms):
                self._group.judge(_abi.REPORT_UNCHECKED, f'"{name}" is not '
                                  "trained, and may follow a worker's samples")
                return

    def _explain(self, name: str, is_alike: bool) -> None:
        """An optimizer can magnify rounding without a limit, as Muon does. So
        only machines that round alike can prove a fault of the script.
        Equal ones need not, if a compiler has timed their kernels."""
        group = self._group
        if is_alike and not self._may_fail:
            if group.may_start_splitting():
                group.take_steps_back(_OTHER_WEIGHTS)
            else:
                group.differ(_OTHER_WEIGHTS, "seed whatever changes the "
                             "weights apart from the optimizer, such as noise")
            group.withdraw(f'its script changes "{name}" otherwise',
                           _abi.CHOICE_FORCED)
        if is_alike:
            group.fail(f'"{name}" differs from that of worker {group.lead} by '
                       f"more than rounding after {max(self._replica.steps)} "
                       f"steps: {_BLAME}")
        group.doubt(f'"{name}" has needed a large repair between unlike '
                    "machines or compiled kernels", "that is harmless if the "
                    "optimizer magnifies rounding, as Muon does; see "
                    "ebsp-troubleshooting(7)")
