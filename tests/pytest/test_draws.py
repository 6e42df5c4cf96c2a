# SPDX-License-Identifier: Apache-2.0
"""The random numbers of skipped epochs, and data that change."""
import random
from unittest.mock import Mock

import numpy as np
import pytest
from ebsp._objects import glance
from fakes import send

from ebsp._checks.datasets import Datasets
from ebsp._data.draws import Draws
from ebsp._data.epochs import Epochs, Progress
from ebsp._generators import Generators, WatchedGenerators, are_equal
from ebsp._group import events


def make_lead():
    return Mock(leads=True, lead=0, size=2, is_over=False,
                try_gather=lambda _, x: {0: x})


def run_script(plan, state=None):
    """`plan` has the functions that draw before and inside each epoch. With a
    state all epochs are skipped. Returns the numbers from before them."""
    generators, epochs, drawn = Generators(), Epochs(), []
    generators.seed(1)
    draws = Draws(make_lead(), generators, epochs, Mock())
    draws.load(state)
    for before, inside in plan:
        drawn += [draw() for draw in before]
        epochs.begin()
        draws.begin()
        if state:
            draws.skip()
            continue
        draws.part()
        for draw in inside:
            draw()
        draws.unite()
    return [*drawn, random.random(), np.random.rand()], draws.save()


def test_skipped_epochs_leave_the_numbers_of_trained_ones():
    rng, both = random.Random(0), [random.random, np.random.rand]
    plan = [[rng.sample(both, rng.randint(0, 2)) for _ in range(2)]
            for _ in range(100)]
    drawn, state = run_script(plan)
    assert run_script(plan, send(state))[0] == drawn


@pytest.mark.parametrize("before, inside, n_kept", [
    ([], [random.random], 0), ([random.random], [np.random.rand], 1),
    ([random.random], [random.random], 512)])
def test_the_state_does_not_grow_without_need_or_end(before, inside, n_kept):
    _, (ends, _) = run_script([(before, inside)] * 520)
    assert len(ends) == n_kept


def test_an_epoch_after_the_end_of_the_run_copies_no_generator():
    generators, epochs = Mock(), Epochs()
    draws = Draws(Mock(is_over=True), generators, epochs, Mock())
    epochs.begin()
    epochs.begin()
    draws.begin()
    draws.skip()
    assert not generators.mock_calls


ORDER = list(range(1000))


class Data:
    def __init__(self):
        self.rows = [{"text": str(i), "y": float("nan")} for i in range(1000)]
        self.x = np.arange(3000).reshape(3, 1000).T
        self.epoch, self.empty, self.itself = 0, np.zeros((0, 2)), self

    def __getitem__(self, i):
        pytest.fail(f"sample {ORDER[i]} was loaded")


@pytest.mark.parametrize("change", [
    lambda data: data.rows.reverse(), lambda data: data.rows.pop(),
    lambda data: np.random.shuffle(data.x), lambda data: ORDER.reverse(),
    lambda data: setattr(data, "epoch", 1)])
def test_a_glance_sees_a_change(change):
    data = Data()
    before = glance(data)
    assert glance(data) == before
    change(data)
    assert glance(data) != before


@pytest.mark.parametrize("step, n_sketches", [(0, 1), (1, 4)])
def test_samples_are_read_in_each_short_epoch_only_if_they_change(
        monkeypatch, step, n_sketches):
    """No glance shows the change, as with files that are rewritten."""
    monkeypatch.setattr("ebsp._checks.datasets.monotonic",
                        iter(range(1, 100)).__next__)
    epochs = Epochs()
    make = Mock(side_effect=lambda: [1 + step * epochs.current])
    datasets = Datasets(make_lead(), epochs, None)
    datasets.on_data(events.Data(lambda: "a folder", make, [1]))
    for _ in range(5):
        epochs.begin()
        datasets.on_epoch(events.Epoch.BEGINS)
    assert (make.call_count, epochs.run.data_vary) == (n_sketches, step > 0)


@pytest.mark.parametrize("data_vary", [False, True])
def test_a_resumed_stream_that_the_script_changes_is_not_checked(data_vary):
    group, epochs = make_lead(), Epochs()
    epochs.follow(Progress(iteration=2, data_vary=data_vary))
    epochs.jump()
    epochs.begin()
    datasets = Datasets(group, epochs, None)
    datasets.on_save(state := {"final": False})
    datasets.on_load(send(state), has_members=False)
    datasets.on_admission()
    assert group.judge.called == data_vary


@pytest.mark.parametrize("draw", [random.random, np.random.random,
                                  np.random.standard_normal])
def test_a_quick_look_at_the_generators_is_never_stale(draw):
    """Every second normal number changes nothing but a flag."""
    watched, states = WatchedGenerators(), []
    watched.seed(0)
    for _ in range(4):
        states.append(watched.save())
        assert are_equal(states[-1], Generators().save())
        draw()
    for i in 2, 1, 0:
        watched.load(states[i])
        assert are_equal(watched.save(), states[i])
    assert watched.save()["numpy"] is watched.save()["numpy"]
