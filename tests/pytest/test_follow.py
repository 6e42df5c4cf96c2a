# SPDX-License-Identifier: Apache-2.0
"""The shapes of a skipped call, and whether a worker loads what it skips."""
import random

import pytest

from ebsp._follow import loading
from ebsp._follow.sizes import Sizes

REGULAR = {
    "same": lambda b, t: ((b, t, 50), ()),
    "pooled": lambda b, t: ((b, 7),),
    "shifted": lambda b, t: ((b, t - 1, 50),),
    "flattened": lambda b, t: ((b * (t - 1), 50),),
    "strided": lambda b, t: ((b, ((t - 3) // 2 - 2) // 2 + 1),),
    "attention": lambda b, t: ((b, 12, t, t), (b, 2 * t + 1))}
IRREGULAR = {
    "padded": lambda b, t: ((b, -(-t // 64) * 64),),
    "truncated": lambda b, t: ((b, min(t, 250)),),
    "selected": lambda b, t: ((hash((b, t)) % 1000, 50),),
    "layers": lambda b, t: ((b, 1),) * (1 + t % 3)}


def count_foreseen(rule, seed):
    """As in a run, a call is learned from only if it is not foreseen."""
    draw, sizes, n_right, n_wrong = random.Random(seed), Sizes(), 0, 0
    for _ in range(200):
        shape = draw.randint(2, 5), draw.randint(10, 300)
        found = sizes.foresee((shape,))
        if found is None:
            sizes.add((shape,), rule(*shape))
        n_right += found == rule(*shape)
        n_wrong += found not in (None, rule(*shape))
    return n_right, n_wrong


@pytest.mark.parametrize("name", REGULAR)
def test_most_shapes_that_follow_a_rule_are_foreseen_and_none_wrongly(name):
    for seed in range(20):
        n_right, n_wrong = count_foreseen(REGULAR[name], seed)
        assert n_right > 160 and n_wrong == 0


@pytest.mark.parametrize("name", IRREGULAR)
def test_other_shapes_are_not_foreseen_wrongly(name):
    assert not any(count_foreseen(IRREGULAR[name], seed)[1]
                   for seed in range(20))


def test_a_shape_without_a_rule_is_computed_only_once():
    sizes = Sizes()
    calls = {((2, t),): IRREGULAR["selected"](2, t) for t in range(10, 300)}
    for call in calls.items():
        sizes.add(*call)
    assert {x: sizes.foresee(x) for x in calls} == calls


def test_nothing_is_foreseen_if_the_values_decide_about_the_shapes():
    sizes = Sizes()
    for n in 3, 4:
        sizes.add(((2, 10),), ((n,),))
    assert sizes.foresee(((2, 10),)) is None


@pytest.mark.parametrize("waits, batch_seconds, is_free", [
    ([0.0005] * 40, 0.001, True), ([0.005] * 40, 1, True),
    ([0.005] * 40, 0.05, False),
    ([0.0005] * 9 + [3] + [0.0005] * 30, 0.1, True),
    ([0.0005] * 18 + [0.1] * 16 + [0.0005] * 32, 0.1, False)])
def test_loading_is_free_until_it_has_cost_time(monkeypatch, waits,
                                                batch_seconds, is_free):
    now = 0
    monkeypatch.delenv("EBSP_TEST_LOADING", raising=False)
    monkeypatch.setattr(loading, "monotonic", lambda: now)
    measure = loading.Loading()
    for seconds in waits:
        now += batch_seconds + seconds
        measure.count(seconds)
    assert measure.is_free is is_free
