# SPDX-License-Identifier: Apache-2.0
"""A new lead doubts a sampler that may depend on the draws that it missed."""
from unittest import mock

import pytest

from ebsp._generators import Generators
from ebsp._lockstep.feeds import NumberedFeed
from fakes import send


def make_feed(counts, may_keep_past):
    begun = []

    def sample(_):
        begun.append(None)
        return ([i + counts * len(begun)] for i in range(20))

    group = mock.Mock(size=1, ahead=2, from_lead=lambda _, draw: draw())
    group.client.memory.workers = 1
    return NumberedFeed(group, Generators(), sample, 1, iter, list,
                        may_keep_past=may_keep_past)


def begin(feed, iteration):
    feed.reset()
    feed.open(iteration, 0)
    assert feed.has_next()


@pytest.mark.parametrize("counts, is_inside, may_keep_past, doubts", [
    (True, True, True, True), (False, True, True, False),
    (False, False, True, True), (False, False, False, False)])
def test_a_new_lead_doubts_what_it_cannot_repeat(counts, is_inside,
                                                 may_keep_past, doubts):
    old, new = (make_feed(counts, may_keep_past) for _ in range(2))
    for iteration in range(3):
        begin(old, iteration)
    if is_inside:
        new.load(send(old.save(0)))
        new.open(2, 0)
        new.redraw()
    begin(new, 3)
    assert new._group.judge.called == doubts
    assert not old._group.judge.called
