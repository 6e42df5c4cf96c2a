# SPDX-License-Identifier: Apache-2.0
"""The objects of keep=, and the random generators."""
import random
from types import SimpleNamespace

import numpy as np
import pytest

from ebsp import Error
from ebsp._generators import Generators
from ebsp._state import keeping
from ebsp._state.forms import FORMS


def test_kept_objects_are_restored_in_place():
    array, generator = np.zeros(2), np.random.RandomState(1)
    own = SimpleNamespace(best=0, inner={"x": array}, log=[], draw=generator)
    keeping.load([own], keeping.save([SimpleNamespace(
        best=3, inner={"x": np.ones(2)}, log=[1, 2],
        draw=np.random.RandomState(2))]))
    assert (own.best, own.log, list(array)) == (3, [1, 2], [1, 1])
    assert generator.rand() == np.random.RandomState(2).rand()


def test_what_cannot_be_restored_is_refused():
    with pytest.raises(Error, match="cannot change a float in place"):
        keeping.save([1.0])
    with pytest.raises(Error, match="names 1 objects, but the run has 2"):
        keeping.load([{}], [{}, {}])


def draw():
    return random.random(), np.random.rand()


def test_swapped_generators_advance_apart_from_those_of_the_script():
    generators, apart, own = Generators(), [], []
    generators.seed(5)
    states = generators.save()
    for _ in range(3):
        with generators.swapped(states):
            apart.append(draw())
        own.append(draw())
    assert apart == own and len(set(own)) == 3


def test_workers_diverge_repeatably():
    def diverge(rank):
        Generators().seed(5)
        Generators().diverge(rank)
        return draw()

    assert diverge(1) == diverge(1) != diverge(2)


@pytest.mark.parametrize("position", [-1, 625])
def test_a_generator_takes_no_position_outside_its_buffer(position):
    name, key, _, *rest = np.random.get_state()
    state = name, key, position, *rest
    with pytest.raises(Error, match="impossible position"):
        keeping.load([np.random.RandomState()], [state])
    with pytest.raises(Error, match="impossible position"):
        Generators().load({**Generators().save(), "numpy": state})
    with pytest.raises(Error, match="impossible position"):
        FORMS["numpy generator"].build(
            {**np.random.Philox().state, "buffer_pos": -abs(position)})
