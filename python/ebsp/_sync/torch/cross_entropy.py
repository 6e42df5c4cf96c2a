# SPDX-License-Identifier: Apache-2.0
"""What a mean of cross entropies divides by.

With class weights or ignored labels that is not the number of samples. The
workers then have to tell each other their divisors, which costs a round trip.
A script that has neither must not pay for that, so they do it in the first
passes, and go on only if one of them has seen such a loss.
"""
from __future__ import annotations

import sys
from collections import defaultdict, deque
from typing import Any, Iterable

from ..._group.group import Group
from ..._patch.losses import Labels
from ..._script import find_caller

_FIRST_PASSES = 8
MOST_LOSSES = 4096  # between two backward passes


def find_site() -> str:
    """Names the line that has asked PyTorch for a loss, alike on all hosts."""
    frame = find_caller(sys._getframe(1))
    return f"{frame.f_code.co_name}:{frame.f_lineno}"


def match(told: list[tuple[int, list[Any]]]) -> dict[tuple[str, int], Any]:
    """Takes the samples and the losses of each share; a loss is a list that
    begins with its site. Returns, by site and number, the same loss in each
    share, or None where a share has left it out. A line that runs once for
    each sample, or unequally often, computes no loss of the mini-batch."""
    sites: dict[str, list[list[Any]]] = defaultdict(lambda: [[] for _ in told])
    for i, (_, losses) in enumerate(told):
        for site, *rest in losses:
            sites[site][i].append(rest)
    found = {}
    for site, calls in sites.items():
        counts = list(map(len, calls))
        most = max(counts)
        is_per_sample = most > 1 and counts == [n for n, _ in told]
        if set(counts) <= {0, most} and not is_per_sample:
            for k in range(most):
                found[site, k] = [x[k] if x else None for x in calls]
    return found


def number(sites: Iterable[str]) -> list[tuple[str, int]]:
    """The keys that `match` gives to losses with these sites."""
    counts: dict[str, int] = defaultdict(int)
    keys = []
    for site in sites:
        keys.append((site, counts[site]))
        counts[site] += 1
    return keys


class Need:
    """Whether the workers compare their divisors. All answer alike."""

    def __init__(self, group: Group, advice: str) -> None:
        self._group, self._advice = group, advice
        self.is_known = False  # that the script has such a loss
        self._n_left = 0  # of the first passes
        self._n_changes: int | None = None
        self._missed: deque[Labels] = deque(maxlen=MOST_LOSSES)

    def is_coming(self) -> bool:
        """Whether the coming pass compares divisors."""
        return (self.is_known or self._n_left > 0
                or self._n_changes != self._group.n_changes)

    def wants(self, labels: Labels) -> bool:
        """As `is_coming`. If not, the labels wait for `check_missed`."""
        if self.is_coming():
            return True
        self._missed.append(labels)
        return False

    def is_due(self) -> bool:
        """Comes once in each pass for which `is_coming` holds. A newcomer has
        heard nothing yet, so the first passes begin again with it."""
        if self._n_changes != self._group.n_changes:
            self._n_changes, self._n_left = (self._group.n_changes,
                                             _FIRST_PASSES)
        self._n_left -= 1
        return self.is_known or self._n_left >= 0

    def hear(self, needs: Iterable[bool]) -> None:
        self.is_known |= any(needs)

    def check_missed(self) -> None:
        """Comes when the device is idle, so that labels are cheap to read."""
        if any(x.is_special() for x in self._missed):
            self._group.differ("a cross entropy has class weights or ignored "
                               "labels only after the first passes",
                               self._advice)
        self._missed.clear()
