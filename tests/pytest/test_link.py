# SPDX-License-Identifier: Apache-2.0
"""When the only member warns of the latency of its link."""
from unittest import mock

import pytest

from ebsp._sync import link


@pytest.mark.parametrize("steps, warns", [
    pytest.param([(1, 10, 20)] * 60, True, id="far"),
    pytest.param(([(1, 10, 20)] * 19 + [(1, 900, 20)]) * 3, True, id="pauses"),
    pytest.param([(1, 30, 20)] * 60, False, id="longer steps"),
    pytest.param([(1, 1, 0.5)] * 60, False, id="one machine"),
    pytest.param([(1, 100, 5)] * 30 + [(1, 100, 9000)] + [(1, 100, 5)] * 30,
                 False, id="outage"),
    pytest.param(([(1, 10, 20)] * 20 + [(2, 10, 20)] * 60) * 3, False,
                 id="trials")])
def test_only_a_lasting_loss_by_latency_is_told(monkeypatch, steps, warns):
    """A step has its members, and the milliseconds of its computing and of its
    round trip. The only member makes both at once."""
    group, clock = mock.Mock(n_changes=0), mock.Mock(return_value=0)
    monkeypatch.setattr(link, "monotonic_ns", clock)
    watch = link.LinkWatch(group, mock.Mock())
    for size, computing, trip in steps:
        group.n_changes += size > 1
        clock.return_value += 1e6 * max(computing, trip)
        if size == 1:
            watch.check_latency(mock.Mock(transfer_ns=1e6 * trip))
    assert group.warn.called == warns


@pytest.mark.parametrize("trip, warns", [(200, True), (50, False)])
def test_a_member_that_waits_for_each_answer_is_told_sooner(monkeypatch, trip,
                                                            warns):
    group, clock = mock.Mock(n_changes=0), mock.Mock(return_value=0)
    monkeypatch.setattr(link, "monotonic_ns", clock)
    watch = link.LinkWatch(group, mock.Mock())
    for _ in range(60):
        clock.return_value += 1e6 * (1000 + trip)
        watch.check_latency(mock.Mock(transfer_ns=1e6 * trip), has_waited=True)
    assert group.warn.called == warns
