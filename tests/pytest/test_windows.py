# SPDX-License-Identifier: Apache-2.0
"""Who computes which mini-batches of a window, and whether they are cut."""
from ebsp._group.cuts import Cutter, Plan
from ebsp._interface import Grouped
from fakes import divide, draw_shares


def make_cutter(shares, rank=0):
    cutter = Cutter(rank, 1, divide)
    cutter.announce(0, shares)
    return cutter


def make_batches(n, size=2):
    return [list(range(i * size, (i + 1) * size)) for i in range(n)]


def list_own(cuts):
    return [cut.take(cut.rows) for cut in cuts if cut.count]


def test_alone_the_windows_are_lists():
    windows = Grouped(range(5), 2)
    assert len(windows) == 3
    assert list(windows) == list(windows) == [[0, 1], [2, 3], [4]]


def test_each_mini_batch_goes_whole_to_one_worker(trials):
    for rng in trials:
        n, size = rng.randint(1, 5), rng.randint(1, 14)
        shares, batches = draw_shares(rng, n), make_batches(size)
        cuts = [make_cutter(shares, rank).cut_window(0, batches, Plan(size))
                for rank in range(n)]
        assert [x for own in cuts for x in list_own(own)] == batches
        assert all(any(cut.own for cut in own) for own in cuts)


def test_a_mini_batch_is_cut_only_if_no_member_can_hold_it():
    batches = make_batches(2, size=4)
    small, mixed = ((0, 1, 2), (1, 1, 2)), ((0, 1, 2), (1, 1, 4))
    assert list_own(make_cutter(small).cut_window(0, batches, Plan(2))) == [
        [0, 1], [4, 5]]
    assert list_own(make_cutter(mixed, 1).cut_window(0, batches,
                                                     Plan(2))) == batches
    dummy, _ = make_cutter(mixed).cut_window(0, batches, Plan(2))
    assert (dummy.count, len(dummy.own)) == (0, 2)


def test_a_later_window_adopts_lost_mini_batches_whole():
    cutter = make_cutter(((0, 1, 0), (1, 1, 0)))
    cutter.settle(cutter.cut_window(0, make_batches(4), Plan(4))[-1], [0], 4)
    cutter.announce(4, ((0, 1, 0),))
    assert list_own(cutter.cut_window(4, [[8, 9]] * 4, Plan(4)))[4:] == [
        [4, 5], [6, 7]]


def test_rows_are_cut_again_within_the_limits():
    cutter = make_cutter(((0, 1, 2),))
    again = cutter.cut_again(cutter.cut(0, range(8)), range(3, 8))
    assert list_own(again) == [[3, 4], [5, 6], [7]]


def test_after_a_collective_call_members_and_newcomers_cut():
    shares, plan = ((0, 1, 0), (1, 1, 0)), Plan(2, may_start_cutting=True)

    def is_whole(cutter, key, plan=plan):
        return cutter.cut_window(key, make_batches(2), plan)[0].is_whole

    cutter, newcomer, resumed = (make_cutter(shares) for _ in range(3))
    cutter.start_cutting(2)
    newcomer.load(cutter.save(), 0, True)
    resumed.load(cutter.save(), 0, False)
    resumed.announce(0, shares)
    for x in cutter, newcomer:
        assert [is_whole(x, key) for key in (0, 2)] == [True, False]
    assert not is_whole(resumed, 0) and is_whole(resumed, 2, Plan(2))


def test_after_a_failed_test_no_member_or_newcomer_cuts_again():
    shares, plan = ((0, 1, 0), (1, 1, 0)), Plan(1, is_whole=False)

    def is_whole(cutter, key, plan=plan._replace(may_stop_cutting=True)):
        return cutter.cut_window(key, make_batches(1), plan)[0].is_whole

    cutter, newcomer, resumed = (make_cutter(shares) for _ in range(3))
    cutter.stop_cutting(2)
    newcomer.load(cutter.save(), 0, True)
    resumed.load(cutter.save(), 0, False)
    resumed.announce(0, shares)
    for x in cutter, newcomer:
        assert [is_whole(x, key) for key in (1, 2)] == [False, True]
    assert is_whole(resumed, 1) and not is_whole(resumed, 2, plan)
