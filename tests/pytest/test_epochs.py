# SPDX-License-Identifier: Apache-2.0
"""Where the run is, and which iterations a newcomer skips."""
import pytest

from ebsp._data.epochs import Epochs, Progress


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


class Prepared:
    def __init__(self, iteration):
        self.iteration = iteration

    def set_epoch(self, epoch):
        self.iteration = epoch


def count_of_newcomer(saved, own=0, is_final=False):
    epochs = follow(**saved)
    epochs.count_with(Prepared(own))
    epochs.set_count(is_final)
    assert epochs.loader.iteration == own  # the script has epochs to skip
    epochs.jump()
    epochs.set_count(is_final)
    return epochs.loader.iteration


@pytest.mark.parametrize("count, left_at", [(3, 0), (7, 0), (0, 0), (3, 5)])
def test_a_newcomer_gets_the_count_of_a_prepared_loader(count, left_at):
    lead = follow(peeks=0b10, left_at=left_at)
    lead.count_with(Prepared(count))
    lead.next = 5
    lead.move_run(0)
    assert count_of_newcomer(lead.describe(0).save(), own=1) == count
    lead.go_inside()
    lead.loader.iteration += 1  # by an evaluation inside the epoch
    assert count_of_newcomer(lead.describe(0).save(), own=1) == count + 1


def test_without_that_count_the_loader_counts_the_epochs_of_the_run():
    assert count_of_newcomer({"iteration": 4}) == 4
    assert count_of_newcomer({"iteration": 4}, own=9) == 9
    assert count_of_newcomer({"iteration": 4, "left_at": 5}) == 0
    assert count_of_newcomer({"iteration": 4, "surplus": 3}, 0, True) == 4


def test_samples_are_counted_only_from_the_start_of_a_run():
    old, new = follow(), follow(drawn=0)
    for epochs in old, new:
        epochs.count_drawn(5)
    assert (old.run.drawn, new.run.drawn) == (None, 5)
