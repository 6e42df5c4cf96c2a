# SPDX-License-Identifier: Apache-2.0
"""The samples and weights of backward passes in lockstep, and their times."""
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from ebsp import _abi
from ebsp._accumulation.metrics import Metrics
from ebsp._accumulation.supply import OwnPiece, Supply
from ebsp._accumulation.window import Context, Window
from ebsp._group.cuts import Cut, Cutter, Plan
from ebsp._group.passes import Pass, Passes
from ebsp._group.stopwatch import Stopwatch
from ebsp._loop.rows import share_like_batch
from ebsp._sync.steps import Steps
from fakes import Group, divide, draw_shares, read_ahead


def make_passes(clock=lambda: 1):
    return Passes(Stopwatch(clock), has_optimizer=True)


def make_cut(key, count=4):
    return Cut(key, (), 8, {0: range(count), 1: range(count, 8)},
               range(count), count)


def make_steps(passes, find_pass, is_sum=False, others=()):
    return Steps(Group(*others), None, passes, None, None,
                 SimpleNamespace(is_on=False),
                 SimpleNamespace(find_pass=find_pass), is_sum)


def test_the_passes_of_a_loop_that_reads_ahead_and_accumulates(trials):
    for rng in trials:
        passes, is_sum = make_passes(), rng.random() < 0.5
        steps = make_steps(passes, passes.guess, is_sum)
        cuts = [make_cut(key, rng.randint(0, 8)) for key in range(12)]
        counts = []
        for cut in read_ahead(cuts, rng.randint(0, 4), passes.deliver,
                              passes.ahead.exhaust):
            is_last = rng.random() < 0.4
            with nullcontext() if is_last else steps.no_sync():
                made = steps.begin_pass()
            assert made == Pass(cut, cut.count / 8, is_last, 1, is_sum)
            assert made.scale == (cut.count > 0 if is_sum else made.weight)
            counts.append(cut.count)
            n, weight = len(counts), sum(counts) / 8
            assert steps.foresee_weights(made) == (made.scale * n, weight)
            steps.end_pass(made)
            assert passes.sum_weights() == (n, weight)
            if is_last:
                assert passes.describe_step()["samples"] == sum(counts)
                passes.end_all_reduce()
                counts = []


@pytest.mark.parametrize("n, is_right", [(8, True), (24, True), (5, False)])
def test_further_rows_must_divide_like_their_mini_batch(n, is_right):
    group, passes = Group(), make_passes()
    group.cutter = Cutter(0, 1, divide)
    passes.deliver(group.cutter.divide(0, ((0, 3, 0), (1, 1, 0)), 8))
    own = share_like_batch(group, passes, n)
    assert (own / n == 0.75) == is_right == (not group.warnings)


def begin_window(rank, shares, sizes, is_whole):
    """Returns a window of this rank, its passes and its steps."""
    cutter, passes = Cutter(rank, 1, divide), make_passes()
    cutter.announce(0, shares)
    plan = Plan(len(sizes), is_whole=is_whole)
    cuts = cutter.cut_window(0, sizes, plan)
    feed = SimpleNamespace(has_next=bool, first_key=0, slicer=None,
                           is_coming=bool, load_own=lambda cut: cut)
    context = Context(
        SimpleNamespace(rank=rank, plans_windows=False), passes, feed,
        SimpleNamespace(carry=bool), SimpleNamespace(count=int), Metrics(None),
        Supply(feed, passes.stopwatch, int), None)
    window = Window(context, plan, cuts)
    window.begin(None, is_local=False)
    return window, passes, make_steps(passes, lambda: passes.current)


@pytest.mark.parametrize("is_whole", [False, True])
def test_a_window_gives_each_mini_batch_the_weight_one(trials, is_whole):
    for rng in trials:
        shares = draw_shares(rng, rng.randint(1, 4))
        sizes = rng.choices(range(1, 9), k=rng.randint(1, 6))
        weights = [0] * len(sizes)
        for rank in range(len(shares)):
            window, passes, steps = begin_window(rank, shares, sizes, is_whole)
            for cut in window:
                made = steps.begin_pass()
                steps.end_pass(made)
                assert made.cut is cut
                weights[cut.key] += made.weight
            *earlier, last = passes.made
            assert last.is_last and not any(x.is_last for x in earlier)
            assert passes.sum_weights() == pytest.approx(
                (len(sizes), sum(x.weight for x in passes.made)))
            assert passes.ahead.lag is None
        assert weights == pytest.approx([1] * len(sizes))


def test_a_trainer_may_give_a_pass_of_a_window_another_weight():
    window, _, steps = begin_window(0, ((0, 1, 0), (1, 1, 0)), [8], False)
    cut = window.take()
    window.reweigh(0.125)
    assert steps.begin_pass() == Pass(cut, 0.125, is_last=True)


def test_a_mini_batch_that_is_taken_over_counts_with_its_new_tokens():
    """Its holder has counted 20 tokens, and the loader now draws 50."""
    cutter, plan = Cutter(0, 1, divide), Plan(2, count_tokens=lambda _: 10)
    cutter.announce(0, ((0, 1, 0), (1, 1, 0)))
    cuts = cutter.cut_window(0, [4, 4], plan)
    own = [OwnPiece(i, cutter.give(cut, 0)) for i, cut in enumerate(cuts)]
    window = Window(Mock(
        group=Mock(gather=lambda _, counts: {0: counts, 1: [(1, 20)]},
                   cutter=cutter),
        grants=Mock(computed=own, find_next=iter(own).__next__),
        passes=make_passes()), plan, cuts)
    window.begin(None, is_local=False)
    for n in 10, 50:
        assert window.has_pass()
        window.take()
        window.reweigh(n / window.tokens[window.index])
    told = window.write_metrics()
    assert window.read_metrics(
        None, {0: told, 1: {**told, "computed": []}}) == (10 + 20) / (10 + 50)


@pytest.mark.parametrize("count, accumulates, weight", [
    (4, False, 30), (4, True, 0.75), (0, False, 0)])
def test_a_weight_of_the_script_holds_for_one_pass(count, accumulates, weight):
    passes = make_passes()
    steps = make_steps(passes, passes.guess, others=[10])
    passes.deliver(make_cut(0, count))
    steps.weigh(30)
    with steps.no_sync() if accumulates else nullcontext():
        assert steps.begin_pass().weight == weight
    assert steps.begin_pass().weight == count / 8


@pytest.mark.parametrize("size, window, is_partial", [
    (1, 0, False), (2, 0, True), (2, 1, False), (2, 2, True)])
def test_which_gradients_lack_the_passes_of_others(size, window, is_partial):
    passes = SimpleNamespace(is_in_window=window > 0, stopwatch=Stopwatch(int),
                             new=[make_cut(0)] * window)
    steps = Steps(SimpleNamespace(size=size), None, passes, *[None] * 5)
    assert steps.has_partial_gradients == is_partial


def test_weights_are_rounded_alike_by_all_versions_of_python():
    assert make_passes().sum_weights(*[Pass(None, 0.1)] * 10) == (
        10, 0.9999999999999999)


def test_further_passes_compute_the_same_mini_batch():
    passes = make_passes()
    assert passes.guess() == Pass(None, 1.0)
    passes.deliver(make_cut(7))
    assert [passes.guess().cut.key for _ in range(3)] == [7, 7, 7]
    assert len(passes.new) == 1


def test_mini_batches_that_the_loop_leaves_out_count_with_the_next():
    passes = make_passes()
    passes.ahead.set_lag(0)
    for key in range(3):
        passes.deliver(make_cut(key))
    assert passes.guess().cut.key == 2
    assert passes.describe_step()["samples"] == 12


def test_a_window_of_whole_mini_batches_reports_only_the_own_samples():
    passes = make_passes()
    cuts = [replace(make_cut(key, count), is_whole=True)
            for key, count in enumerate([0, 8, 8, 0])]
    passes.begin_window(cuts, 4)
    passes.weigh_window((4, 2))
    step = passes.describe_step()
    assert (step["batches"], step["samples"]) == (4, 16)
    assert passes.ahead.n_computed == 4
    assert step["flags"] & _abi.COLLECT_WHOLE
    assert passes.sum_weights() == (4, 2)


def test_the_samples_of_a_lost_member_are_reported_with_their_exchange():
    passes, cuts = make_passes(), [make_cut(0), make_cut(1)]
    passes.begin_window(cuts, 2)
    assert passes.describe_step()["samples"] == 8
    passes.add_samples(3)
    passes.reopen_window(cuts)
    passes.end_all_reduce()
    assert passes.has_unreported()
    step = passes.describe_step()
    assert (step["samples"], step["flags"]) == (3, _abi.COLLECT_UNTIMED)
    passes.end_all_reduce()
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
        passes.guess()
        flags.append(passes.describe_step()["flags"])
        passes.end_all_reduce()
    assert [x == _abi.COLLECT_UNTIMED for x in flags] == [1, 1, 0, 1, 0]


def test_the_first_two_dummies_for_whole_mini_batches_are_not_timed():
    passes, flags = make_passes(), []
    for key in range(3):
        passes.begin_window([replace(make_cut(key), count=0, is_whole=True)],
                            1)
        flags.append(passes.describe_step()["flags"])
        passes.end_all_reduce()
    assert [bool(x & _abi.COLLECT_UNTIMED) for x in flags] == [1, 1, 0]


def test_a_step_with_other_work_is_not_timed():
    passes, flags = make_passes(), []
    for key in range(4):
        passes.deliver(make_cut(key))
        if key == 2:
            passes.stopwatch.spoil()
        passes.guess()
        flags.append(passes.describe_step()["flags"])
        passes.end_all_reduce()
    assert [x == _abi.COLLECT_UNTIMED for x in flags] == [1, 1, 1, 0]


def test_the_time_of_an_evaluation_is_reported_once():
    passes, times = make_passes(iter([100, 130]).__next__), []
    passes.stopwatch.go_away()
    passes.stopwatch.go_away()
    for key in range(2):
        passes.deliver(make_cut(key))
        passes.guess()
        times.append(passes.describe_step()["away_ns"])
        passes.end_all_reduce()
    assert times == [30, 0]
