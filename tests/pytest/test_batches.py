# SPDX-License-Identifier: Apache-2.0
"""The samples of a mini-batch that is a nested value."""
from collections import OrderedDict, namedtuple

import numpy as np
import pytest

from ebsp import Error
from ebsp._data.feeds import Samples, count_rows, take_rows
from ebsp._dealt.sources import count_indices, count_samples
from ebsp._group.cuts import Cut
from ebsp._group.passes import Pass
from ebsp._loop.stored import Stored

Pair = namedtuple("Pair", "x y")


def make_batch(rows):
    x = np.array(rows)
    return OrderedDict(z=Pair(x, [x[:, None], None]), scale=2,
                       texts=tuple(map(str, rows)))


def test_a_share_has_its_rows_of_each_array_and_the_same_classes(trials):
    for rng in trials:
        n = rng.randint(1, 9)
        own = range(*sorted(rng.sample(range(n + 1), 2)))
        batch, cut = make_batch(range(n)), Cut(0, (), n, {}, own, len(own))
        assert count_rows(batch) == count_samples(batch) == n
        assert repr(take_rows(batch, cut)) == repr(make_batch(own))


def test_samples_that_are_not_collated_are_rows():
    assert count_rows(Samples([np.ones(5), np.ones(7)])) == 2


@pytest.mark.parametrize("batch, text", [
    ([np.ones(2), np.ones(3)], r"lengths \[2, 3\]"),
    ({"a": None}, "a dict has no arrays")])
def test_what_cannot_be_cut_is_refused(batch, text):
    with pytest.raises(Error, match=text):
        count_rows(batch)


def test_a_dealt_mini_batch_has_the_length_of_its_first_array():
    assert count_samples({"a": [np.ones(0), np.ones(3)], "b": np.ones(4)}) == 3
    assert count_samples(["text"]) == 0
    assert list(map(count_indices, [[4, 5], np.ones(3), 7])) == [2, 3, 1]


@pytest.mark.parametrize("stores, weights", [(True, [1, 2, 3, 1]),
                                             (False, [3, 3, 3, 3])])
def test_stored_mini_batches_keep_their_weights(stores, weights):
    stored, kept = Stored(), []
    for weight in 1, 2, 3:
        kept = [*kept * stores, np.ones(2)]
        stored.deliver(kept[-1])
        last = Pass(None, weight)
        assert stored.weigh(last, is_after_end=False) == last
    assert [stored.weigh(last, True).weight for _ in weights] == weights
