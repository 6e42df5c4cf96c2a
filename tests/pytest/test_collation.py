# SPDX-License-Identifier: Apache-2.0
"""What a survey finds out about a loader, and the slices that follow."""
import dataclasses
import random

import numpy as np
import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from torch.nn.utils.rnn import pad_sequence  # noqa: E402
from torch.utils.data import DataLoader  # noqa: E402

from ebsp._data.collation import Misfit  # noqa: E402
from ebsp._data.torch.source import Source  # noqa: E402
from ebsp._data.torch.survey import Experiment  # noqa: E402

# The longest row is as long as the mini-batch, so shapes do not tell the axes.
RAGGED = [torch.arange(n) + 10.0 * n for n in (3, 8, 1, 5, 2, 7, 4, 6)]
EVEN = [torch.arange(8) + 10.0 * n for n in range(8)]
SHARE = range(2, 5)


def survey(collate, samples):
    return Experiment(collate, collate, samples).run()


def take(collate, samples):
    return survey(collate, samples).slice(collate(samples), 8, SHARE)


def pad(samples):
    return pad_sequence(samples, batch_first=True)


def mix_rarely(draw):
    def collate(samples):
        x = torch.stack(samples)
        return x + x.flip(0) if draw() < 1e-9 else x
    return collate


def stack_even_counts(samples):
    assert len(samples) % 2 == 0
    return torch.stack(samples)


def join_with_offsets(samples):
    return torch.cat(samples), torch.tensor(list(map(len, samples))).cumsum(0)


OWN = np.random.default_rng(0)


@pytest.mark.parametrize("collate, samples, way", [
    (torch.stack, EVEN, "apart"),
    (tuple, RAGGED, "apart"),
    (lambda s: torch.stack([x + random.random() for x in s]), EVEN, "apart"),
    (lambda s: torch.stack([x.pop("x") for x in s]),
     [{"x": x} for x in EVEN], "apart"),
    (join_with_offsets, RAGGED, "apart"),
    (join_with_offsets, EVEN, "apart"),
    (pad, RAGGED, "padded"),
    (pad, EVEN, "padded"),
    (lambda s: pad([x.flip(0) for x in s]).flip(1), RAGGED, "padded"),
    (lambda s: pad(sorted(s, key=len)), RAGGED, "sliced"),
    (lambda s: pad(sorted(s, key=len)), sorted(RAGGED, key=len), "sliced"),
    (lambda s: torch.stack(s) - torch.stack(s).mean(0), EVEN, "sliced"),
    (mix_rarely(random.random), EVEN, "sliced"),
    (mix_rarely(lambda: OWN.random()), EVEN, "sliced"),
    (lambda s: pad(s)[:, :min(map(len, s))], EVEN, "sliced"),
    (stack_even_counts, EVEN, "sliced"),
    (lambda s: (pad(s), sum(map(len, s))), RAGGED, "unknown"),
    (lambda s: (pad(s), torch.arange(len(s))), RAGGED, "unknown"),
    (lambda s: (pad(s), torch.randperm(len(s))), RAGGED, "unknown"),
    (lambda s: torch.cat(s) / torch.cat(s).max(), RAGGED, "unknown")])
def test_a_share_is_loaded_apart_only_if_its_rows_are_equal(collate, samples,
                                                            way):
    found = survey(collate, samples)
    assert way == ("apart" if found.is_equal else "padded" if found.only_pads
                   else "sliced" if found.slices else "unknown")


@dataclasses.dataclass(frozen=True)
class Batch:
    time_major: object
    others: dict


def test_a_slice_takes_the_axis_of_the_samples_and_keeps_the_rest():
    def collate(samples):
        x = pad_sequence(samples)
        return Batch(x, {"mask": torch.eye(len(x)), "n": len(samples),
                         "longest": len(x), "lam": 0.3, "rows": samples,
                         "lengths": np.array(list(map(len, samples)))})

    assert repr(take(collate, RAGGED)) == repr(Batch(
        pad_sequence(RAGGED)[:, 2:5],
        {"mask": torch.eye(8), "n": 3, "longest": 8, "lam": 0.3,
         "rows": RAGGED[2:5], "lengths": np.array([1, 5, 2])}))


@pytest.mark.parametrize("arrange", [
    lambda x: torch.cat([x, -x]), lambda x: x.repeat_interleave(3, 0)])
def test_a_sample_may_have_several_rows(arrange):
    assert torch.equal(take(lambda s: arrange(pad(s)), RAGGED),
                       arrange(pad(RAGGED)[2:5]))


def test_a_mini_batch_that_lacks_a_sample_is_not_sliced():
    with pytest.raises(Misfit):
        survey(pad, RAGGED).slice(pad(RAGGED[1:]), 8, SHARE)


class Centred(DataLoader):
    def __iter__(self):
        return (x - x.mean() for x in super().__iter__())


class PadsLists(list):
    def __getitems__(self, keys):
        return list(pad([self[key] for key in keys]))


def test_a_subclass_and_a_data_set_may_make_the_rows_differ():
    assert Source(Centred(EVEN, 4)).survey().slices
    assert Source(DataLoader(PadsLists(RAGGED), 4)).survey().only_pads


def test_a_survey_leaves_no_trace_and_follows_the_collator():
    class Collator:
        mixes, n_mixed = False, 0

        def __call__(self, samples):
            if self.mixes:
                self.n_mixed += 1
            return torch.stack(samples)

    collator, before = Collator(), torch.get_rng_state()
    source = Source(DataLoader(EVEN, 4, True, collate_fn=collator))
    assert source.survey().is_equal
    collator.mixes = True
    source.survey.begin_iteration()
    assert source.survey().slices
    assert collator.n_mixed == 0 and torch.equal(before, torch.get_rng_state())
