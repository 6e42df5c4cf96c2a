# SPDX-License-Identifier: Apache-2.0
"""The guess of which mini-batch a backward pass computes."""
import pytest

from ebsp._group.read_ahead import ReadAhead
from fakes import read_ahead


def make_ahead(batches):
    ahead = ReadAhead()
    for batch in batches:
        ahead.deliver(batch)
    return ahead


@pytest.mark.parametrize("in_bursts", [False, True])
def test_each_epoch_may_read_ahead_by_another_number(trials, in_bursts):
    for rng in trials:
        ahead = ReadAhead()
        for _ in range(3):
            start, lag, n = (rng.randint(0, 3), rng.randint(0, 4),
                             rng.randint(4, 12))
            ahead.restart(start)
            ahead.forget_lag()
            for i in read_ahead(range(start, n), lag, ahead.deliver,
                                ahead.exhaust):
                assert i == start or ahead.find_next() == i
                assert ahead.compute(in_bursts) == [i]
                assert ahead.count_taken() == min(i + 1 + lag, n)
            assert (ahead.n_computed, ahead.find_next()) == (n, None)


def test_a_loop_may_leave_out_mini_batches_and_repeat_passes(trials):
    for rng in trials:
        ahead, lag, due = ReadAhead(), rng.randint(0, 4), []
        for i in read_ahead(range(20), lag, ahead.deliver, ahead.exhaust):
            if ahead.is_exhausted:
                break
            due.append(i)
            for _ in range(rng.randint(i == 0, 3)):
                assert ahead.compute() == due
                assert ahead.find_next() is None
                due = []


def test_a_loop_may_take_the_mini_batches_of_a_step_at_once(trials):
    """Two at once look like a loop that reads ahead and makes two passes."""
    for rng in trials:
        ahead, size = ReadAhead(), rng.randint(3, 6)
        for first in range(0, 4 * size, size):
            step = range(first, first + size)
            for i in step:
                ahead.deliver(i)
            assert [ahead.compute(True) for _ in step] == [[i] for i in step]


def test_a_fixed_lag_holds_in_later_epochs():
    ahead = make_ahead("abc")
    ahead.set_lag(1, is_fixed=True)
    ahead.forget_lag()
    assert ahead.compute() == ["a", "b"]


def test_the_first_pass_of_a_newcomer_has_a_mini_batch():
    ahead = ReadAhead()
    ahead.restart(5)
    ahead.set_lag(2)
    ahead.deliver("a")
    assert ahead.compute() == ["a"]


def test_what_was_taken_before_the_forward_pass_is_not_read_ahead():
    ahead = make_ahead("abcd")
    ahead.guess_lag(n_used=3)
    assert ahead.compute() == ["a", "b", "c"]


@pytest.mark.parametrize("fitting, computed, is_unsure", [
    ("a", "a", False), ("ac", "a", False), ("c", "abc", False),
    ("", "a", True)])
def test_the_inputs_of_the_model_correct_a_guess(fitting, computed, is_unsure):
    ahead = make_ahead("abc")
    ahead.confirm(fitting.__contains__)
    assert (ahead.compute(), ahead.is_unsure) == (list(computed), is_unsure)
