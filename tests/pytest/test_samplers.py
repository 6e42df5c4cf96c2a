# SPDX-License-Identifier: Apache-2.0
"""A new lead doubts a sampler that may depend on the draws that it missed."""
from types import SimpleNamespace
from unittest import mock

import pytest

from ebsp._data.feeds import NumberedFeed, Past
from ebsp._generators import Generators
from fakes import send


class Unknown(Past):
    def may_exist(self):
        return True


def make_feed(past, offset=0):
    group = mock.Mock(size=1, ahead=2, from_lead=lambda _, draw: draw())
    group.client.memory.workers = 1
    return NumberedFeed(
        group, Generators(), lambda _: ([i + offset] for i in range(20)), 1,
        iter, list, past=past)


def begin(feed, iteration):
    feed.reset()
    feed.open(iteration, 0)
    assert feed.has_next()


def succeed(old, new, iteration, is_inside):
    if not is_inside:
        old.reset()
    new.load(send(old.save(0)))
    if is_inside:
        new.open(iteration, 0)
        new.redraw()
    begin(new, iteration + 1)


@pytest.mark.parametrize("past, last, is_inside, doubts", [
    (Unknown(), 0, True, False), (Unknown(), 0, False, True),
    (Unknown(), 2, True, True), (Unknown(), 2, False, True),
    (Past(), 2, True, False), (Past(), 2, False, False)])
def test_a_new_lead_doubts_a_missed_epoch(past, last, is_inside, doubts):
    old, new = make_feed(past), make_feed(past)
    for iteration in range(last + 1):
        begin(old, iteration)
    succeed(old, new, last, is_inside)
    assert new._group.judge.called == doubts
    assert not old._group.judge.called


@pytest.mark.parametrize("past", [Past(), Unknown()])
def test_a_new_lead_doubts_what_it_cannot_repeat(past):
    old, new = make_feed(past), make_feed(past, offset=1)
    begin(old, 0)
    succeed(old, new, 0, True)
    assert new._group.judge.called


def test_an_iteration_that_was_never_read_is_not_missed():
    feed = make_feed(Unknown())
    begin(feed, 1)
    begin(feed, 3)
    assert not feed._group.judge.called


def test_a_past_that_only_the_last_lead_has_seen_is_doubted():
    old, new = make_feed(Unknown()), make_feed(Past())
    begin(old, 0)
    succeed(old, new, 0, False)
    assert new._group.judge.called


def test_an_older_checkpoint_is_doubted():
    old, new = make_feed(Unknown()), make_feed(Unknown())
    state = send(old.save(0))
    del state["begun"], state["kept"], state["past"]
    new.load(state)
    begin(new, 3)
    assert new._group.judge.called


def keep(sampler, data):
    from torch import nn, utils

    from ebsp._state.torch.objects import States
    from ebsp._data.torch.samplers import Samplers

    loader = utils.data.DataLoader(data, 4, sampler=sampler)
    replica = mock.Mock(keep=[sampler],
                        make_states=lambda: States(nn.Module(), []))
    return Samplers(mock.Mock(loader=loader), replica, lambda: None)


def test_a_known_sampler_is_copied_only_for_its_weights():
    torch = pytest.importorskip("torch", reason="needs: torch")
    data = torch.ones(8)
    assert keep(torch.utils.data.RandomSampler(data), data).save() is None
    weighted = torch.utils.data.WeightedRandomSampler([1] * 8, 8)
    assert keep(weighted, data).save() is not None


def test_a_kept_sampler_is_copied_once_and_without_its_data_set():
    torch = pytest.importorskip("torch", reason="needs: torch")
    data, order = torch.ones(100_000), torch.arange(10_000)
    sampler = SimpleNamespace(data_source=data, order=order, parts=[data],
                              inner=SimpleNamespace(data_source=data))
    past = keep(sampler, data)
    saved = past.save()
    assert 80_000 < len(saved) < 90_000
    order += 1
    with past.rewound(saved):
        assert sampler.order[0] == 0
    assert sampler.order[0] == 1 and sampler.data_source is data
    assert sampler.parts[0] is data and sampler.inner.data_source is data
