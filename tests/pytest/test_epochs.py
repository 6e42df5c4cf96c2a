# SPDX-License-Identifier: Apache-2.0
"""Where the run is, and which iterations a newcomer skips."""
import pytest

from ebsp._lockstep.epochs import Epochs, Progress


def follow(**progress):
    epochs = Epochs()
    epochs.follow(Progress(**progress))
    return epochs


def test_peeks_do_not_count_as_epochs(trials):
    for rng in trials:
        peeks = rng.choices([0, 1], k=rng.randint(1, 80))
        run = Progress(peeks=sum(bit << i for i, bit in enumerate(peeks)))
        at = rng.randrange(len(peeks))
        assert run.count_epochs(at) == peeks[:at].count(0)
        assert run.is_peek(at) == peeks[at]


def test_a_script_that_asks_for_the_epoch_begins_where_the_run_is():
    epochs = follow(iteration=4, peeks=0b1)
    assert epochs.is_behind()
    epochs.jump()
    assert (epochs.epoch(), epochs.is_behind()) == (3, False)


@pytest.mark.parametrize("told, first", [(0, 0), (1, 2), (3, 4), (9, 4)])
def test_the_epoch_of_the_sampler_says_where_the_loop_is(told, first):
    epochs = follow(iteration=4, told=3)
    epochs.align(told)
    assert (epochs.next, epochs.is_aligned) == (first, told > 0)


@pytest.mark.parametrize("told, first", [(3, 3), (4, 4)])
def test_a_final_state_is_behind_the_epoch_that_was_told_last(told, first):
    epochs = follow(iteration=4, told=3)
    epochs.align(told, is_final=True)
    assert epochs.next == first


def test_samples_are_counted_only_from_the_start_of_a_run():
    old, new = follow(), follow(drawn=0)
    for epochs in old, new:
        epochs.count_drawn(5)
    assert (old.run.drawn, new.run.drawn) == (None, 5)
