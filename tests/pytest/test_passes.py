# SPDX-License-Identifier: Apache-2.0
"""Which mini-batch a backward pass computes, in lockstep."""
from dataclasses import replace

from ebsp import _abi
from ebsp._lockstep.cuts import Cut
from ebsp._lockstep.passes import Passes


def make_passes(clock=lambda: 1):
    return Passes(clock, has_optimizer=True)


def make_cut(key, count=4):
    return Cut(key, (), 8, {0: range(count), 1: range(count, 8)},
               range(count), count)


def test_a_loop_that_reads_ahead_computes_its_mini_batches_in_order(trials):
    for rng in trials:
        passes, lag, n = make_passes(), rng.randint(0, 4), rng.randint(5, 20)
        computed = []
        for key in range(n + lag):
            if key < n:
                passes.deliver(make_cut(key))
            else:
                passes.exhaust()
            if key >= lag:
                computed.append(passes.begin_pass().key)
        assert computed == list(range(n))
        assert (passes.lag, passes.n_computed) == (lag, n)


def test_further_passes_compute_the_same_mini_batch():
    passes = make_passes()
    assert passes.begin_pass() is None
    passes.deliver(make_cut(7))
    assert [passes.begin_pass().key for _ in range(3)] == [7, 7, 7]
    assert len(passes.new) == 1


def test_mini_batches_that_the_loop_leaves_out_count_with_the_next():
    passes = make_passes()
    passes.fix_lag(0)
    for key in range(3):
        passes.deliver(make_cut(key))
    assert passes.begin_pass().key == 2
    assert passes.describe_step()["samples"] == 12


def test_a_window_of_whole_mini_batches_reports_only_the_own_samples():
    passes = make_passes()
    cuts = [replace(make_cut(key, count), is_whole=True)
            for key, count in enumerate([0, 8, 8, 0])]
    passes.begin_window(cuts, 4)
    passes.weigh_window(4, 2)
    step = passes.describe_step()
    assert (step["batches"], step["samples"], passes.n_computed) == (4, 16, 4)
    assert step["flags"] & _abi.COLLECT_WHOLE
    assert passes.get_own_factor(1) == 2


def test_the_samples_of_a_lost_member_are_reported_with_their_exchange():
    passes, cuts = make_passes(), [make_cut(0), make_cut(1)]
    passes.begin_window(cuts, 2)
    assert passes.describe_step()["samples"] == 8
    passes.add_samples(3)
    passes.reopen_window(cuts)
    passes.end_exchange()
    assert passes.has_unreported()
    step = passes.describe_step()
    assert (step["samples"], step["flags"]) == (3, _abi.COLLECT_UNTIMED)
    passes.end_exchange()
    assert not passes.has_unreported()


def test_a_worker_that_enters_again_reports_no_earlier_samples():
    passes = make_passes()
    passes.add_samples(3)
    passes.reopen_window([make_cut(0)])
    passes.move_to(5, None)
    assert not passes.has_unreported()
    passes.begin_window([make_cut(5)], 1)
    assert passes.describe_step()["samples"] == 4


def test_the_first_two_steps_of_a_size_are_not_timed():
    passes, flags = make_passes(), []
    for key, count in enumerate([4, 4, 4, 5, 4]):
        passes.deliver(make_cut(key, count))
        passes.begin_pass()
        flags.append(passes.describe_step()["flags"])
        passes.end_exchange()
    assert [x == _abi.COLLECT_UNTIMED for x in flags] == [1, 1, 0, 1, 0]


def test_the_first_two_stand_ins_for_whole_mini_batches_are_not_timed():
    passes, flags = make_passes(), []
    for key in range(3):
        passes.begin_window([replace(make_cut(key), count=0, is_whole=True)],
                            1)
        flags.append(passes.describe_step()["flags"])
        passes.end_exchange()
    assert [bool(x & _abi.COLLECT_UNTIMED) for x in flags] == [1, 1, 0]


def test_a_step_with_other_work_is_not_timed():
    passes, flags = make_passes(), []
    for key in range(4):
        passes.deliver(make_cut(key))
        if key == 2:
            passes.spoil_time()
        passes.begin_pass()
        flags.append(passes.describe_step()["flags"])
        passes.end_exchange()
    assert [x == _abi.COLLECT_UNTIMED for x in flags] == [1, 1, 1, 0]


def test_the_time_of_an_evaluation_is_reported_once():
    passes, times = make_passes(iter([100, 130]).__next__), []
    passes.go_away()
    passes.go_away()
    for key in range(2):
        passes.deliver(make_cut(key))
        passes.begin_pass()
        times.append(passes.describe_step()["away_ns"])
        passes.end_exchange()
    assert times == [30, 0]
