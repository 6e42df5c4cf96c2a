# SPDX-License-Identifier: Apache-2.0
"""How `ebsp run --ddp` divides the samples of a step."""
from types import SimpleNamespace

import pytest

from fakes import Group, divide, draw_shares

pytest.importorskip("torch", reason="needs: torch")

from ebsp._ddp.reading import Reading  # noqa: E402
from ebsp._ddp.shares import LEAST, Divider  # noqa: E402
from ebsp._ddp.verdict import Verdict  # noqa: E402


def cut(rank, shares, rows):
    group = Group()
    group.rank, group.client = rank, SimpleNamespace(cut=divide)
    return Divider(group, shares).cut(shares, rows)


@pytest.mark.parametrize("size, limits, counts", [
    (6, (0, 0), [10, 2]), (8, (5, 0), [4, 12]), (8, (11, 5), [11, 5]),
    (4, (5, 0), [5, 3])])
def test_an_even_batch_size_gives_even_shares(size, limits, counts):
    shares = (0, 9, limits[0]), (1, 1, limits[1])
    assert [len(cut(rank, shares, list(range(2 * size))).rows)
            for rank in (0, 1)] == counts


def test_each_rank_gets_samples_and_each_sample_one_rank(trials):
    for rng in trials:
        n, size = rng.randint(1, 5), rng.randint(1, 9)
        shares, rows = draw_shares(rng, n), rng.sample(range(99), n * size)
        batches = [cut(rank, shares, rows) for rank in range(n)]
        assert [x for batch in batches for x in batch.rows] == rows
        assert min(len(batch.rows) for batch in batches) >= min(LEAST, size)
        assert sum(batch.weight for batch in batches) == pytest.approx(n)
        assert len({batch.mark for batch in batches}) == 1


def read(sizes):
    """Returns a reading, and what hands its next mini-batch to the loop."""
    reading = Reading(None, [[0] * n for n in sizes], lambda loader: None)
    issued = iter(reading)

    def deliver():
        if next(issued, None):
            reading.deliver()
        else:
            reading.ahead.exhaust()

    return reading, deliver


def test_a_loop_that_reads_ahead_computes_its_mini_batches_in_order(trials):
    for rng in trials:
        sizes = rng.choices(range(1, 5), k=9)
        reading, deliver = read(sizes)
        for _ in range(rng.randint(0, 4)):
            deliver()
        for size in sizes:
            deliver()
            assert [x.size for x in reading.compute({size})] == [size]


def test_the_inputs_of_the_model_show_skipped_mini_batches():
    reading, deliver = read([2, 3, 4])
    for _ in range(3):
        deliver()
    assert [x.size for x in reading.compute({4})] == [2, 3, 4]


def test_only_steps_that_no_rank_has_issued_are_cut():
    offers = [{"first": 1, "batches": [[1], [2], [3], [4]]},
              {"first": 2, "batches": [[5], [6, 7]]}]
    assert list(read([])[0].match(offers)) == [(2, [2, 5])]


def test_a_pass_before_the_first_mini_batch_of_an_epoch_computes_none():
    reading = Reading(None, [[0, 1]], lambda loader: None)
    batches = iter(reading)
    assert reading.compute({2}) == []
    next(batches)
    reading.deliver()
    assert [batch.rows for batch in reading.compute({2})] == [[0, 1]]


@pytest.mark.parametrize("lengths, warns", [([9, 9], False), ([9, 7], True)])
def test_padding_that_varies_is_named_with_the_counts_that_have_it(lengths,
                                                                   warns):
    group = Group()
    verdict = Verdict(group, [])
    for length in lengths:
        verdict.note_padding(length)
    assert any("total_flos" in x for x in group.warnings) == warns


@pytest.mark.parametrize("first, text, warns", [
    (3, "Batch size should be even when using this", True),
    (3, "Connection closed by peer", False),
    (1, "Batch size should be even when using this", False)])
def test_an_error_about_sizes_is_blamed_on_unequal_shares(first, text, warns):
    group, shares = Group(), ((0, first, 0), (1, 1, 0))
    group.client = SimpleNamespace(cut=divide)
    divider = Divider(group, shares)
    divider.cut(shares, list(range(12)))
    divider.explain(RuntimeError(text))
    assert any("may have failed" in x for x in group.warnings) == warns


def test_the_reading_of_a_stream_is_true_although_it_has_no_length():
    assert Reading(None, iter([[0]]), lambda loader: None)
