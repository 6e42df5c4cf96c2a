# SPDX-License-Identifier: Apache-2.0
"""Warns where a link costs time that the user can save."""
from __future__ import annotations

from itertools import pairwise
from statistics import median
from time import monotonic_ns

from .. import _advice, _process
from .._group.group import Group, Result
from .._group.passes import Passes

_IDLE_SHARE = 0.25  # of the time, which all-reduces without a step may take
# Of the time between two calls of the only member. A longer round trip delays
# it: if it goes on meanwhile, and if it waits for each answer.
_LONE_SHARES = 0.9, 0.1
_LONE_CALLS = 50  # are judged together; a policy's trial has fewer
_LINK_NS = 3e6  # a round trip within one machine is shorter


class LinkWatch:
    def __init__(self, group: Group, passes: Passes) -> None:
        self._group, self._passes = group, passes
        self._began_ns = monotonic_ns()
        self._idle_transfer_ns = self._last_transfer_ns = 0
        # When the only member has got each, and its round trip, in ns.
        self._answers: list[tuple[int, int]] = []
        self._n_changes = 0  # of the members, before these

    def check_accumulation(self, result: Result) -> None:
        """Notices all-reduces that only accumulate and take much of the time.
        """
        passes = self._passes
        if passes.new and passes.n_unstepped > len(passes.made):
            self._idle_transfer_ns += self._last_transfer_ns
        self._last_transfer_ns = result.transfer_ns
        elapsed_ns = monotonic_ns() - self._began_ns
        is_slow = self._idle_transfer_ns > max(_IDLE_SHARE * elapsed_ns, 1e9)
        if is_slow and self._group.is_remote and passes.has_optimizer:
            advice = (f"{_advice.UNCUT}, and read gradients only before a step"
                      if _advice.is_unchanged_loop() else
                      "put their backward passes under `with ebsp.no_sync():`")
            self._group.warn("gradients that only accumulate take much time "
                             f"on this link: {advice}")

    def check_latency(self, result: Result, has_waited: bool = False) -> None:
        """The only member reports a step when it has the answer to the last.
        A long round trip makes it slower than the script alone."""
        if self._n_changes != self._group.n_changes:  # it has had company
            self._n_changes = self._group.n_changes
            self._answers.clear()
        self._answers.append((monotonic_ns(), result.transfer_ns))
        if len(self._answers) <= _LONE_CALLS:
            return
        # Medians leave out an outage and an evaluation.
        times, trips = zip(*self._answers)
        step_ns = median(b - a for a, b in pairwise(times))
        self._answers.clear()
        if not _process.is_near() and median(trips) > max(
                _LONE_SHARES[has_waited] * step_ns, _LINK_NS):
            self._group.warn(
                "the only worker that trains waits for its link, so it is "
                "slower than the script alone: start `ebsp run` on that "
                "worker's machine")
