# SPDX-License-Identifier: Apache-2.0
"""When a worker that replays lets the members wait for it."""
from unittest.mock import Mock

import pytest

pytest.importorskip("torch", reason="needs: torch")

from ebsp import _abi, _tree  # noqa: E402
from ebsp._skip import replay  # noqa: E402

ASKS, SOON, WAIT = _abi.COLLECT_PREPARES, _abi.COLLECT_IF_SOON, 0


@pytest.mark.parametrize("laps, expected", [
    ([8, 4, 2, 0.5], [ASKS, ASKS, ASKS, SOON]), ([8, 7], [ASKS, WAIT]),
    ([4, 5, 5], [ASKS, WAIT, ASKS]), ([2, 5], [ASKS, ASKS]),
    ([100, 100], [ASKS, ASKS])])
def test_they_wait_for_one_that_comes_no_closer(monkeypatch, laps, expected):
    """In each lap it replays the steps that they have made in the last one."""
    run, now = Mock(), 1.0
    run.group.is_member = run.group.is_over = False
    own = replay.Replay(run, Mock())
    order = replay.base64.b64encode(_tree.join(_tree.pack({})))
    monkeypatch.setattr(replay, "monotonic", lambda: now)
    monkeypatch.setattr(replay, "read_place", lambda _: [own.goal + 1, order])
    for seconds in 0, *laps:
        now += seconds
        own.await_goal(own.goal)
    assert [x.args[0] for x in run.membership.enter.call_args_list] == [
        ASKS, *expected]
