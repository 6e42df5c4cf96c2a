# SPDX-License-Identifier: Apache-2.0
"""ebsp.sum and ebsp.mean, in lockstep and with dealt mini-batches."""
import math
import sys
from collections import defaultdict
from types import SimpleNamespace

import numpy as np
import pytest

from ebsp._collectives.totals import Totals
from ebsp._dealt.means import Means
from fakes import Group


def test_a_mean_is_weighed_by_the_samples_since_the_last_one(trials):
    for rng in trials:
        counts, n = rng.choices(range(9), k=3), rng.randint(1, 9)
        x, y = rng.random(), rng.random()
        totals = Totals(Group([n, y]))
        totals.count(99)
        totals.mean(0)
        for count in counts:
            totals.count(count)
        mean = pytest.approx((sum(counts) * x + n * y) / (sum(counts) + n))
        assert [totals.mean(x), totals.mean(x)] == [mean, mean]


def test_a_sum_has_the_keys_of_all_workers():
    totals = Totals(Group([1, {"a": (2, [3]), "c": 4}]))
    assert totals.sum({"a": (1, [1]), "b": 5}, True) == {
        "a": (3, [4]), "b": 5, "c": 4}


def test_a_dummy_batch_adds_nothing_inside_the_loop():
    totals = Totals(Group([1, 2.0]))
    totals.count(0)
    assert totals.sum(math.nan, is_in_loop=True) == 2
    assert totals.sum(1, is_in_loop=False) == 3


@pytest.mark.parametrize("sums", [False, True])
def test_a_division_without_a_sum_gets_one_warning(sums):
    group = Group()
    totals = Totals(group)
    totals.count(1)
    totals.note_division("a.py:1")
    if sums:
        totals.sum(1, False)
    totals.check()
    totals.check()
    assert len(group.warnings) == (not sums)


@pytest.mark.parametrize("is_resumed", [False, True])
@pytest.mark.parametrize("n_lost", [0, 1])
def test_a_total_that_lacks_a_part_gets_a_warning(is_resumed, n_lost):
    group = Group()
    totals = Totals(group)
    group.n_departures = 5
    totals.begin_epoch(is_partial=is_resumed)
    group.n_departures += n_lost
    totals.sum(1, is_in_loop=True)
    assert not group.warnings
    totals.sum(1, is_in_loop=False)
    assert len(group.warnings) == (is_resumed or n_lost)


def test_dealt_workers_send_their_numbers_in_the_order_of_the_keys():
    sent = []

    def add_up(key, epoch, numbers):
        sent.extend(numbers)
        return [2 * numbers[0], *numbers[1:]], 2  # the other worker has zeros

    worker = SimpleNamespace(is_late=False, samples=1,
                             client=SimpleNamespace(add_up=add_up))
    means = Means(SimpleNamespace(worker=worker, epoch=0,
                                  is_between_epochs=lambda: True))
    own = defaultdict(int, b=(1, [2]), a=np.array([[3], [4]]))
    assert repr(means.mean(own, sys._getframe())) == repr(
        {"b": (0.5, [1.0]), "a": np.array([[1.5], [2.0]])})
    assert sent == [1, 3, 4, 1, 2]
