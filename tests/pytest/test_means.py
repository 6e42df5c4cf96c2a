# SPDX-License-Identifier: Apache-2.0
"""The mean of the models after local steps."""
import ctypes
from types import SimpleNamespace

import numpy as np

from ebsp._sync.means import Mean


def view(address):
    return np.ctypeslib.as_array((ctypes.c_float * 2).from_address(address))


class Worker:
    """Its model has one parameter and one running statistic."""

    n_trained = 1

    def __init__(self):
        self.model, self.push = np.float32([8, 8]), np.float32([0, 0])
        self.mean = Mean(SimpleNamespace(
            memory=SimpleNamespace(n_floats=2, push=self.push.ctypes.data),
            layout=[(slice(0, 1), (1,)), (slice(1, 2), (1,))],
            vector=lambda address: memoryview(view(address))), self)
        self.mean.begin()

    def split(self, address):
        return np.split(view(address), 2)

    def write_values(self):
        self.push[:] = self.model

    def read_values(self, address):
        self.model[:] = view(address)


def all_reduce(workers, goes_on):
    for worker in workers:
        assert worker.mean.write_moves(goes_on) == b"\1\1"
    total = np.mean([worker.push for worker in workers], 0)
    for worker in workers:
        worker.mean.add_moves(total.ctypes.data, b"\1\1")


def test_the_models_become_their_mean(trials):
    for rng in trials:
        workers = Worker(), Worker()
        for _ in range(3):
            for worker in workers:
                worker.model += rng.choices(range(1, 9), k=2)
            mean = list((workers[0].model + workers[1].model) / 2)
            all_reduce(workers, goes_on=False)
            for worker in workers:
                worker.mean.take()
                assert list(worker.model) == mean


def test_a_late_mean_keeps_later_steps_and_newer_statistics():
    first, second = workers = Worker(), Worker()
    first.model += 2
    second.model += 4
    all_reduce(workers, goes_on=True)
    first.model += 16
    for worker in workers:
        worker.mean.take_late(b"\1\1")
    assert (list(first.model), list(second.model)) == ([27, 26], [11, 11])


def test_a_tensor_that_has_not_moved_is_absent():
    worker = Worker()
    worker.model[1] = 9
    assert worker.mean.write_moves(goes_on=False) == b"\0\1"
