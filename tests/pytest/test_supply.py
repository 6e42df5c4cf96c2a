# SPDX-License-Identifier: Apache-2.0
"""The sizes of mini-batches, and when they are loaded ahead for these."""
from types import SimpleNamespace

import pytest

from ebsp._accumulation.supply import OwnPiece, Supply, count_elements
from ebsp._group.stopwatch import Stopwatch

np = pytest.importorskip("numpy", reason="needs: numpy")

GRAPH = SimpleNamespace(x=np.zeros((5, 2)), more={"edges": np.zeros((2, 7))})


@pytest.mark.parametrize("batch, size", [
    ({"ids": np.zeros((2, 9)), "label": np.zeros(2), "mask": None}, 20),
    ((["one", "three"], [0, 1]), 10), ([np.zeros(3)] * 6, 18), (GRAPH, 24),
    (object(), 0)])
def test_a_loaded_mini_batch_has_a_size_above_zero(batch, size):
    assert sum(count_elements(batch)) == size + 1


def list_windows_ahead(cost_ahead, cost_in_turn, sizes=(3, 5), draws=False):
    """Which of 40 windows are measured ahead, if their passes take 100."""
    now, found = 0, []

    def load(cut):
        nonlocal now
        now += cost
        return np.zeros(cut.key)

    supply = Supply(SimpleNamespace(first_key=0, is_coming=bool, load_own=load,
                                    is_random=lambda: draws),
                    Stopwatch(int), lambda: now)
    for window in range(40):
        found += [window] * supply.measures_ahead
        cost = cost_ahead if supply.measures_ahead else cost_in_turn
        for size in sizes:
            supply.measure(OwnPiece(0, SimpleNamespace(key=size)))
        supply.judge_window(100)
    return found


def test_only_a_cheap_and_steady_loader_is_read_for_sizes_that_vary():
    assert list_windows_ahead(1, 1) == list(range(1, 40))
    assert list_windows_ahead(20, 20) == []
    assert list_windows_ahead(1, 1, draws=True) == []
    assert list_windows_ahead(1, 1, sizes=(4, 4)) == []


def test_a_cost_that_processes_hide_is_tried_ever_more_rarely():
    assert list_windows_ahead(20, 0) == [1, 3, 6, 11, 20, 37]
