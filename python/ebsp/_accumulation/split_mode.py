# SPDX-License-Identifier: Apache-2.0
"""Whether a trainer's mini-batches are cut, or assigned whole.

Whole ones are exact for any loss, and pay the fixed cost of a pass only once.
But a short window cannot be divided finely. There the lead tests that a cut
leaves the gradient as it is, times both ways, and keeps the faster one.
Meanwhile its calls have COLLECT_TRIAL, so the run begins no trial of its own
and sends no worker to rest.
"""
from __future__ import annotations

import os
from statistics import median
from time import monotonic_ns
from typing import Any, Callable

from .._group.group import Group

# Cutting is tried only if it may save more than this part of a window, that
# is, with fewer than ten mini-batches for each worker but the first.
_LEAST_GAIN = 0.1
# One mini-batch may pass the test by chance, as when its rows have equally
# many tokens.
_TESTED_BATCHES = 3
_WHOLE_WINDOWS, _CUT_WINDOWS = 8, 16  # in which the shares settle
# A trial may never end, for example when no further window is full. After so
# many windows the run no longer waits for it.
_MOST_WINDOWS = 3 * (_WHOLE_WINDOWS + _CUT_WINDOWS)
_TIMED_WINDOWS = 3  # the last ones of each way
_HOPELESS = 1.25  # times as slow as whole mini-batches: the trial ends early
_MARGIN = 0.97  # cutting stays if it takes less of their time

_CUT, _WHOLE, _NEEDS_CUT = "cut", "whole", "needs cut"


def _get_scripted(way: str) -> int:
    """Returns the time of a window that tests/bats/hold.bash states, or 0."""
    return int(os.environ.get(f"EBSP_TEST_WINDOW_{way.upper()}", 0))


class SplitMode:
    """See cuts.Chooser. The lead's wish travels with an all-reduce, so all
    members change at the same window."""

    def __init__(self, group: Group, size: int,
                 clock: Callable[[], int] = monotonic_ns) -> None:
        """`size` counts the mini-batches of a window."""
        self._group, self._size, self._clock = group, size, clock
        self._is_settled = self._needs_cut = self._is_forbidden = False
        self._is_worth_trying = self._is_on_trial = self._has_lost = False
        self._n_tested = self._n_on_trial = 0
        self._times: dict[str, list[int]] = {_CUT: [], _WHOLE: []}
        self._timed: tuple[str, int] | None = None  # a way, and its start

    def begin_window(self, is_whole: bool, batch: int, is_full: bool) -> None:
        """`batch` is the size of its mini-batches."""
        group, now_ns = self._group, self._clock()
        if self._timed and not self._is_settled:
            way, began_ns = self._timed
            self._times[way].append(_get_scripted(way) or now_ns - began_ns)
        is_timed = is_full and group.leads and group.size > 1
        self._timed = ((_WHOLE if is_whole else _CUT, now_ns) if is_timed
                       else None)
        # Each further worker may be idle for the time of one mini-batch.
        n = max(group.size, group.client.memory.workers)
        has_small = any(0 < most < batch for _, _, most in group.cutter.latest)
        self._is_worth_trying = is_timed and is_whole and batch >= 2 * n and (
            has_small or n - 1 > _LEAST_GAIN * self._size)
        if is_full:
            self._is_on_trial = is_timed and self._is_open(is_whole)
        self._n_on_trial += self._is_on_trial

    def _is_open(self, is_whole: bool) -> bool:
        """Whether later windows may take another way than this one."""
        if self._is_settled:
            return self._has_lost and not is_whole
        if len(self._times[_WHOLE]) < _WHOLE_WINDOWS:
            return self._is_worth_trying
        return self._n_tested >= _TESTED_BATCHES

    def is_on_trial(self) -> bool:
        return (self._is_on_trial and not self._needs_cut
                and self._n_on_trial <= _MOST_WINDOWS)

    def test(self, is_exact_when_cut: Callable[[], bool]) -> None:
        """A pass begins. The function tests its mini-batch, if that is needed.
        """
        if (self._is_worth_trying and not self._is_settled
                and self._n_tested < _TESTED_BATCHES):
            self._n_tested += 1
            self._is_settled = not is_exact_when_cut()

    def insist_on_cutting(self) -> None:
        self._needs_cut = True

    def forbid_cutting(self) -> None:
        """A test has failed on a mini-batch that was cut. Or this member has
        no room for long ones, and only whole ones can go to another."""
        self._is_settled = self._is_forbidden = True

    def tell(self) -> str | None:
        if self._needs_cut:
            return _NEEDS_CUT
        if self._is_forbidden:
            return _WHOLE
        whole, cut = self._times[_WHOLE], self._times[_CUT]
        if (self._is_settled or self._n_tested < _TESTED_BATCHES
                or len(whole) < _WHOLE_WINDOWS):
            return None
        whole_ns = median(whole[-_TIMED_WINDOWS:])
        self._is_settled = len(cut) >= _CUT_WINDOWS or (
            len(cut) >= _TIMED_WINDOWS and min(cut) > _HOPELESS * whole_ns)
        self._has_lost = self._is_settled and (median(cut[-_TIMED_WINDOWS:])
                                               > _MARGIN * whole_ns)
        return _WHOLE if self._has_lost else _CUT

    def hear(self, told: list[Any], first: int) -> None:
        if _NEEDS_CUT in told:
            self._needs_cut = True
        self._is_settled |= _WHOLE in told
        if any(told):
            self._group.cutter.announce_way(
                first, is_whole=_WHOLE in told and not self._needs_cut)
