# SPDX-License-Identifier: Apache-2.0
"""What a worker keeps of a planned window, and when it loads."""
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from ebsp import _abi
from ebsp._accumulation.grants import Grants
from ebsp._accumulation.supply import OwnPiece, Supply
from ebsp._group.cuts import Cut
from ebsp._group.stopwatch import Stopwatch


def make_grants(most_size, result=_abi.END, flags=0, on_load=bool):
    """Its loader is random. Returns it, and the list of all that it tells."""
    def take_grant(answer, waits):
        answer.kept, answer.flags, answer.batch = 1, flags, 2
        answer.kept_size = answer.most_size = most_size
        return result

    def load_own(cut):
        on_load(cut.key)
        return cut.source

    told, stopwatch = [], Stopwatch(int)
    group = Mock(take_grant=take_grant, read_clock=int)
    group.client.tell_passes = lambda news, flags, **_: told.extend(
        [(x.batch, x.state) for x in news]
        + ["done"] * (flags & _abi.PASSES_DONE))
    feed = SimpleNamespace(first_key=0, is_coming=bool, is_random=lambda: True,
                           load_own=load_own)
    return Grants(group, stopwatch, Supply(feed, stopwatch, int)), told


def begin(grants, lengths, accumulator=None):
    cuts = [Cut(key, (), 1, {0: range(1)}, range(1), 1, source="x" * n)
            for key, n in enumerate(lengths)]
    grants.begin(cuts, map(OwnPiece, range(len(cuts)), cuts), accumulator,
                 needs_pass=True)
    return grants.find_next()


def test_a_worker_with_a_limit_keeps_nothing_unseen():
    grants, told = make_grants(10)
    assert begin(grants, [50, 60]) is None
    assert told == [(0, _abi.PASS_OFFERED), (1, _abi.PASS_OFFERED)]
    assert begin(grants, [5, 60]).cut.count == 1
    dummy = begin(grants, [50, 60]).cut
    assert (dummy.count, len(dummy.source)) == (0, 5)


def test_a_limit_below_the_only_size_is_tried_again():
    grants, _ = make_grants(10)
    *empty, tried = (begin(grants, [50, 50]) for _ in range(9))
    assert not any(empty) and tried.cut.count == 1
    assert grants.give_back(with_earlier=False) == []


def test_a_worker_takes_no_more_once_its_buckets_may_leave():
    for flags, sends_early in (0, True), (1, False), (1, True):
        grants, told = make_grants(10, _abi.AGAIN, flags * _abi.GRANT_LAST)
        begin(grants, [5, 5], Mock(sends_early=lambda: sends_early))
        is_last = bool(flags and sends_early)
        assert grants.is_last() == is_last == ("done" in told)


@pytest.mark.parametrize("result, flags, order", [
    (_abi.OK, 0, [0, 2, "wait"]), (_abi.AGAIN, 0, [0, 1, "wait"]),
    (_abi.AGAIN, _abi.GRANT_LAST, [0, "wait"]), (_abi.END, 0, [0, "wait"])])
def test_the_likely_mini_batch_is_loaded_while_the_device_computes(
        result, flags, order):
    seen = []
    grants, _ = make_grants(10, result, flags, seen.append)
    begin(grants, [5, 5, 5], Mock(wait_for_device=lambda: seen.append("wait")))
    grants.find_next()
    assert seen == order
