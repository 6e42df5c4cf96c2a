# SPDX-License-Identifier: Apache-2.0
"""The advice for a loop that accumulates gradients of cut mini-batches."""
from types import SimpleNamespace

import pytest

from ebsp._group.cuts import Cut
from ebsp._group.passes import Passes
from ebsp._group.stopwatch import Stopwatch
from ebsp._loop import batch_loop
from fakes import Group


@pytest.mark.parametrize("was_alone", [False, True])
def test_the_advice_also_comes_after_the_other_has_left(was_alone,
                                                        monkeypatch):
    group, passes = Group(), Passes(Stopwatch(lambda: 1), has_optimizer=True)
    loop = batch_loop.BatchLoop(group, passes, None, None)

    def accumulate(seconds, size):
        monkeypatch.setattr(batch_loop, "monotonic", lambda: seconds)
        group.size = size
        group.cutter = SimpleNamespace(latest=[(i, 1, 0) for i in range(size)])
        parts = {i: range(i == 0) for i in range(size)}
        for key in range(2):
            passes.deliver(Cut(key, (), 1, parts, range(1), 1))
            passes.add(loop.find_pass())
        passes.set_unstepped(0)

    accumulate(1, 1 if was_alone else 2)
    assert not group.warnings
    accumulate(20, 1)
    assert len(group.warnings) == (not was_alone)
