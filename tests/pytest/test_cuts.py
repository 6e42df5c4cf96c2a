# SPDX-License-Identifier: Apache-2.0
"""Who computes which samples of a mini-batch."""
from ebsp._group.cuts import Cutter, Grain, make_key
from fakes import divide, draw_shares

EVEN = (0, 1, 0), (1, 1, 0)
UNEVEN = (0, 3, 0), (1, 1, 0)


def make_cutter(shares=EVEN, rank=0, least=1):
    cutter = Cutter(rank, least, divide)
    cutter.announce(0, shares)
    return cutter


def test_keys_follow_the_order_of_the_mini_batches():
    assert make_key(0, 0) < make_key(0, 2**39) < make_key(1, 0)


def test_workers_that_prefetch_differently_take_each_sample_once(trials):
    for rng in trials:
        n = rng.randint(1, 4)
        shares, ahead = draw_shares(rng, n), rng.choices(range(4), k=n)
        cutters = [make_cutter(shares, rank) for rank in range(n)]
        batches = [rng.sample(range(99), rng.randint(1, 9)) for _ in range(9)]
        cuts = [[] for _ in cutters]
        for step in range(5):
            for cutter, own, lead in zip(cutters, cuts, ahead):
                own += [cutter.cut(key, batches[key])
                        for key in range(len(own), step + lead + 1)]
            first, shares = max(x.uncut for x in cutters), draw_shares(rng, n)
            for cutter, own in zip(cutters, cuts):
                cutter.announce(first, shares)
                cutter.settle(own[step], range(n), first)
            real = [own[step] for own in cuts if own[step].count]
            assert [x for c in real for x in c.take(c.rows)] == batches[step]
            assert abs(sum(cut.fraction for cut in real) - 1) < 1e-12


def test_the_samples_of_lost_workers_are_trained_once_later(trials):
    for rng in trials:
        shares = tuple((*x[:2], 12) for x in draw_shares(rng, 3))
        cutter, trained = make_cutter(shares), []
        for key in range(20):
            cut = cutter.cut(key, range(8 * key, 8 * key + 8))
            assert len(cut.rows) <= 12
            ranks = rng.sample(range(3), rng.randint(1, 3) if key < 5 else 3)
            trained += [cut.rows[i] for r in ranks for i in cut.parts[r]]
            cutter.settle(cut, ranks, key + 1)
        assert sorted(trained) == list(range(160))
        assert cutter.n_orphans == cutter.n_dropped == 0


def test_lost_samples_without_numbers_are_counted():
    cutter = make_cutter(UNEVEN)
    cutter.settle(cutter.cut(0, 8), [0], 1)
    assert (cutter.n_dropped, cutter.n_orphans) == (2, 0)


def test_a_mini_batch_grows_only_within_the_limits():
    cutter = make_cutter(((0, 1, 5), (1, 1, 4)))
    cutter.settle(cutter.cut(0, range(8)), [0], 1)
    assert cutter.cut(1, range(8, 16)).rows == [*range(8, 16), 4]


def test_no_share_grows_beyond_the_mini_batch_unless_its_limit_allows():
    for shares, counts in ((((0, 1, 0),), [8]), (((0, 1, 9),), [9]),
                           (((0, 7, 0), (1, 1, 0)), [8, 2])):
        cutter = make_cutter()
        cutter.settle(cutter.cut(0, range(8)), [0], 1)
        cutter.announce(1, shares)
        cut = cutter.cut(1, range(8, 16))
        assert list(map(len, cut.parts.values())) == counts


def test_the_only_member_takes_more_if_it_computes_in_main_memory():
    alone, newcomer = make_cutter(), make_cutter(rank=1)
    alone.allow_larger()
    alone.settle(alone.cut(0, range(8)), [0], 1)
    alone.announce(1, ((0, 1, 0),))
    newcomer.load(alone.save(), 1, has_members=True)
    for cutter in alone, newcomer:
        assert cutter.cut(1, range(8, 16)).n_rows == 12


def test_a_worker_without_a_share_gets_a_dummy_batch_without_weight():
    cutter = make_cutter(((0, 1, 0), (1, 0, 0)), rank=1, least=2)
    cut = cutter.cut(0, 8)
    assert (cut.own, cut.count, cut.fraction) == (range(2), 0, 0)
    assert cutter.is_idle()
    cutter.announce(5, EVEN)
    assert not cutter.is_idle()


def test_a_worker_stays_until_the_others_have_computed_without_it():
    cutter = make_cutter(rank=1)
    cutter.settle(cutter.cut(0, 8), [0, 1], 1)
    cutter.announce(1, ((0, 1, 0), (1, 0, 0)))
    assert not cutter.is_idle()
    cutter.settle(cutter.cut(1, 8), [0, 1], 2)
    assert cutter.is_idle()


def test_steady_shares_change_with_the_epoch_or_the_members():
    cutter = make_cutter()
    cutter.hold_steady()
    cutter.announce(1, UNEVEN)
    assert cutter.cut(1, 8).count == 4
    assert cutter.cut(make_key(1, 0), 8).count == 6
    cutter.announce(make_key(1, 1), ((0, 1, 0),))
    assert cutter.cut(make_key(1, 1), 8).count == 8


def test_a_cut_beyond_the_reserved_ones_waits_for_its_shares():
    cutter = make_cutter()
    cutter.reserve(2, lambda: cutter.announce(0, UNEVEN))
    assert [cutter.cut(key, 8).count for key in range(3)] == [4, 4, 6]


def test_a_newcomer_repeats_the_open_cuts():
    old, new = make_cutter(), Cutter(0, 1, divide)
    old.settle(old.cut(0, range(8)), [0], 1)
    old.announce(2, UNEVEN)
    cuts = [old.cut(key, range(10, 18)) for key in (1, 2)]
    new.load(old.save(), 1, has_members=True)
    assert [new.cut(key, range(10, 18)) for key in (1, 2)] == cuts


def test_abandoned_cuts_give_back_what_they_have_adopted():
    cutter = make_cutter()
    cutter.settle(cutter.cut(0, range(4)), [0], 1)
    cutter.cut(1, range(4, 8))
    cutter.abandon()
    assert cutter.cut(make_key(1, 0), range(4)).rows == [0, 1, 2, 3, 2, 3]


def test_groups_stay_whole_also_when_they_are_adopted():
    cutter = Cutter(0, 3, divide)
    cutter.keep_together(Grain(unit=3))
    cutter.announce(0, ((0, 5, 0), (1, 2, 4), (2, 9, 2)))
    cut = cutter.cut(0, range(12))
    assert list(map(len, cut.parts.values())) == [9, 3, 0]
    cutter.settle(cut, [0, 2], 1)
    assert cutter.cut(1, range(12, 24)).rows[12:] == [9, 10, 11]


def test_a_new_grain_holds_for_a_size_that_was_cut_before():
    cutter = Cutter(0, 1, divide)
    cutter.announce(0, ((0, 1, 0), (1, 1, 0)))
    assert cutter.cut(0, 12).count == 6
    cutter.keep_together(Grain(unit=4))
    assert cutter.cut(1, 12).count % 4 == 0


def test_shares_change_only_between_two_periods():
    cutter = Cutter(0, 1, divide)
    cutter.keep_together(Grain(period=4))
    cutter.announce(0, ((0, 1, 0), (1, 1, 0)))
    cutter.announce(1, ((0, 3, 0), (1, 1, 0)))
    assert [cutter.cut(key, 8).count for key in range(5)] == [4, 4, 4, 4, 6]


def test_a_window_keeps_its_members_but_heeds_a_bar_and_a_new_limit():
    solo = (0, 1, 0), (1, 0, 0)
    assert make_cutter(solo, rank=1).is_able(8, EVEN)
    assert not make_cutter(((0, 1, 0), (1, 1, 4)), rank=1).is_able(8, EVEN)
    cutter = make_cutter(rank=1)
    assert not cutter.is_able(8, solo)
    cutter.bar({1}, 8)
    assert not cutter.is_able(8, EVEN)


def test_dividing_stops_at_the_announced_mini_batch_and_after_a_resume():
    def find_leasts(state, has_members):
        """A dummy batch has the smallest size."""
        other = Cutter(1, 1, divide)
        other.load(state, 0, has_members)
        return [len(other.divide(key, shares, 8).own) for key in range(3)]

    shares, cutter = ((0, 1, 0), (1, 0, 0)), Cutter(1, 1, divide)
    cutter.announce(0, shares)
    stored = cutter.save()
    assert cutter.stop_dividing()
    cutter.announce(2, shares)
    assert not cutter.stop_dividing()
    assert find_leasts(cutter.save(), has_members=True) == [1, 1, 8]
    assert find_leasts(cutter.save(), has_members=False) == [8, 8, 8]
    no_singles = 8192  # as older checkpoints have it
    for kinds, least in (0, 1), (no_singles, 8):
        state = {**stored, "avoided": [(0, 0), (5, kinds)]}
        assert find_leasts(state, has_members=False) == [least] * 3
