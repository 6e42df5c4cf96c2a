# SPDX-License-Identifier: Apache-2.0
"""A worker that comes late to a stream gets the mini-batches of the lead."""
import itertools
import random
from unittest import mock

import pytest

from ebsp._checks.datasets import Datasets
from ebsp._data import bookmarks
from ebsp._data.epochs import Epochs
from ebsp._data.stream_feed import StreamFeed
from ebsp._generators import Generators
from fakes import send

LENGTH, PLACE = 40, 30


class Plain:
    def __init__(self):
        self.decoded, self.start, self.next = [], 0, 0

    def decode(self, i):
        self.decoded.append(i)
        return [i, random.random()]

    def __iter__(self):
        for i in range(self.start, LENGTH):
            self.next = i + 1
            yield self.decode(i)


class Sticky(Plain):
    """A loaded state holds for all later epochs, as in `datasets`."""

    def state_dict(self):
        return {"next": self.next}

    def load_state_dict(self, state):
        self.start = state["next"]


class Offset(Sticky):
    def decode(self, i):
        self.next -= self.start
        return super().decode(i)[:1]

    def state_dict(self):
        return {"next": self.start + self.next}


class Wrapped:
    def __init__(self):
        self.dataset = Sticky()
        self.decoded = self.dataset.decoded

    def __iter__(self):
        return iter(self.dataset)


class Buffered(Sticky):
    """Its state lacks its shuffle buffer."""

    def __iter__(self):
        buffer = []
        for x in super().__iter__():
            buffer.append(x)
            if len(buffer) == 5:
                yield buffer.pop(random.randrange(5))
        yield from buffer


class Unloadable(Sticky):
    def load_state_dict(self, state):
        super().load_state_dict(state)
        raise NotImplementedError


class Unsavable(Sticky):
    def state_dict(self):
        raise NotImplementedError


class Seeded(Plain):
    epoch = 0

    def set_epoch(self, epoch):
        self.epoch, self.rng = epoch, random.Random(epoch)

    def decode(self, i):
        return [*super().decode(i), self.epoch and self.rng.random()]


class InPlace:
    """Its second epoch begins with the shard that a late worker has first."""

    def __init__(self):
        self.shards, self.epoch = list(range(5)), 0

    def __iter__(self):
        random.Random(42 + self.epoch).shuffle(self.shards)
        return ([shard, i] for shard in self.shards for i in range(8))


class Drawn:
    """Only its state leads to a later epoch: each draw moves its generator."""

    def __init__(self):
        self.rng, self.left = random.Random(0), []

    def __iter__(self):
        self.left = self.left or list(range(LENGTH))
        while self.left:
            yield [self.left.pop(self.rng.randrange(len(self.left)))]

    def state_dict(self):
        return {"rng": self.rng.getstate(), "left": list(self.left)}

    def load_state_dict(self, state):
        self.rng.setstate(state["rng"])
        self.left = list(state["left"])


class Counting:
    def __init__(self):
        self.count = 0

    def __iter__(self):
        self.count += 1
        return ([self.count, i] for i in range(LENGTH))


class Staged:
    """`undo` does not reach the count."""

    def __init__(self):
        self.stages = [Counting()]

    def __iter__(self):
        return iter(self.stages[0])


class Stage(Counting):
    """A part of a library's pipeline. Its epochs begin alike, as shuffled
    shards may by chance."""

    __module__ = "torch"

    def __iter__(self):
        return ([i >= PLACE and count, i] for count, i in super().__iter__())


class Persistent:
    """Its count lies where no walk finds it, as in another process."""

    persistent_workers = True

    def __init__(self):
        self.begins = map(iter, itertools.repeat(Stage()))

    def __iter__(self):
        return next(self.begins)


@pytest.fixture(autouse=True)
def frequent_bookmarks(monkeypatch):
    monkeypatch.setattr(bookmarks, "_TIME_PER_BOOKMARK", 0)


def make_feed(stream):
    group = mock.Mock(size=2, rank=0, is_over=False,
                      from_lead=lambda _, make: make(),
                      gather=lambda _, value: {0: value},
                      differ=lambda cause, _: pytest.fail(cause))
    group.start_again.side_effect = SystemExit
    return StreamFeed(group, Generators(), stream)


def read(feed, n=LENGTH):
    return [x for _ in range(n) for x in feed.cursor.read()]


def begin(feed, iteration):
    feed.close()
    feed.reset()
    random.seed(iteration)
    feed.open(iteration, 0)


def lead_to_place(stream):
    """Returns the feed, its state at PLACE, and the rest of its epoch. It has
    read ahead when it gives the state."""
    lead = make_feed(stream)
    begin(lead, 0)
    ahead = read(lead, PLACE + 2)[-3:]
    return lead, send(lead.save(PLACE)), ahead + read(lead)


@pytest.mark.parametrize("kind, jumps", [
    (Plain, False), (Sticky, True), (Offset, True), (Wrapped, True),
    (Buffered, False), (Unloadable, False), (Unsavable, False)])
def test_this_epoch_and_the_next_are_those_of_the_lead(kind, jumps):
    lead, state, rest = lead_to_place(kind())
    late = make_feed(stream := kind())
    late.load(state)
    late.open(0, PLACE)
    assert read(late) == rest
    assert (PLACE // 2 not in stream.decoded) == jumps
    begin(lead, 1)
    begin(late, 1)
    assert read(late) == read(lead)


@pytest.mark.parametrize("n_read, n_again", [(PLACE - 1, 1), (PLACE, 0),
                                             (PLACE + 1, PLACE)])
def test_a_prepared_worker_goes_on_from_its_place(n_read, n_again):
    _, state, rest = lead_to_place(Plain())
    late = make_feed(stream := Plain())
    late.load(state)
    assert late.prepare(0, None)
    late.cursor.skip(n_read, lambda: True)
    late.load(state)
    late.open(0, PLACE)
    assert len(stream.decoded) == n_read + n_again
    assert read(late) == rest


@pytest.mark.parametrize("kind, leads, doubts", [
    (Sticky, True, True), (Sticky, False, False), (Buffered, True, False)])
def test_a_lead_that_has_jumped_is_not_checked(kind, leads, doubts):
    late = make_feed(kind())
    late._group.leads = leads
    late.load(lead_to_place(kind())[1])
    late.open(0, PLACE)
    assert late.has_next()
    assert doubts == ("state_dict" in str(late._group.judge.mock_calls))


@pytest.mark.parametrize("wrap", [iter, lambda x: map(list, x)])
def test_an_iterator_cannot_go_back(wrap):
    lead, state, _ = lead_to_place(wrap(Plain()))
    lead.load(state)
    with pytest.raises(SystemExit):
        lead.open(0, PLACE)


def test_the_script_may_set_the_epoch_after_the_preparation():
    (stream := Seeded()).set_epoch(3)
    _, state, rest = lead_to_place(stream)
    late = make_feed(stream := Seeded())
    late.load(state)
    assert not late.prepare(0, None) and late.prepare(0, 3)
    late.cursor.watch()
    stream.set_epoch(3)
    late.open(0, PLACE)
    assert read(late) == rest


def lead_to_epoch(kind, epoch, place=PLACE):
    """Returns a late feed with the state there, and the lead's rest."""
    lead = make_feed(stream := kind())
    for stream.epoch in range(epoch + 1):
        begin(lead, stream.epoch)
    read(lead, place - 1)
    late = make_feed(stream := kind())
    stream.epoch = epoch
    late.load(send(lead.save(place)))
    return late, read(lead)


@pytest.mark.parametrize("prepares", [False, True])
@pytest.mark.parametrize("epoch", [1, 3])
@pytest.mark.parametrize("kind", [Counting, Staged, Stage, Persistent])
def test_a_stream_may_count_the_missed_epochs(kind, epoch, prepares):
    late, rest = lead_to_epoch(kind, epoch)
    assert not prepares or late.prepare(epoch, None)
    late.open(epoch, PLACE)
    assert read(late) == rest


@pytest.mark.parametrize("kind", [Stage, Persistent])
def test_a_worker_that_enters_between_two_epochs_counts_too(kind):
    lead, late = make_feed(kind()), make_feed(kind())
    for epoch in range(2):
        begin(lead, epoch)
    lead.reset()
    late.load(send(lead.save(0)))
    for feed in lead, late:
        feed.open(2, 0)
    assert read(late) == read(lead)


def test_an_idle_count_does_not_spoil_a_stream_that_the_script_seeds():
    class Both(Counting):
        rng = None

        def __iter__(self):
            return ([self.rng.random()] for _ in super().__iter__())

    lead, late = make_feed(first := Both()), make_feed(second := Both())
    for epoch in range(3):
        first.rng, second.rng = random.Random(epoch), random.Random(epoch)
        begin(lead, epoch)
    late.load(send(lead.save(1)))
    late.open(2, 1)
    assert read(late) == read(lead)


def test_a_vain_repetition_leaves_the_stream_as_it_was():
    class Saved(Staged):
        def state_dict(self):
            return {"count": self.stages[0].count}

        def load_state_dict(self, state):
            self.stages[0].count = state["count"]

    late = make_feed(stream := Saved())
    late.load(lead_to_place(Plain())[1])
    assert not late.prepare(2, 2)
    assert stream.state_dict() == {"count": 0}


def test_a_bookmark_leads_into_an_epoch_that_no_repetition_finds():
    lead, late = make_feed(Drawn()), make_feed(Drawn())
    begin(lead, 0)
    read(lead)
    begin(lead, 1)
    read(lead, PLACE - 1)
    late.load(send(lead.save(PLACE)))
    late.open(1, PLACE)
    assert read(late) == read(lead)


def test_a_resume_compares_more_than_the_first_mini_batch():
    late, _ = lead_to_epoch(InPlace, 1)
    assert late.compare_resumed(tell := mock.Mock())
    late.open(1, PLACE)
    assert late._is_same()
    tell.assert_called_once_with(False)


@pytest.mark.parametrize("kind, epoch, peeks, leads, doubts", [
    (InPlace, 1, 0, True, True), (Counting, 1, 0, True, True),
    (Counting, 1, 0, False, False), (Counting, 0, 0, True, False),
    (Plain, 1, 1, True, False)])
def test_a_lead_that_has_missed_an_epoch_is_not_checked(kind, epoch, peeks,
                                                        leads, doubts):
    late, _ = lead_to_epoch(kind, epoch, place=4)
    group, epochs = late._group, Epochs()
    epochs.run.peeks, epochs.next, group.leads = peeks, epoch + 1, leads
    (datasets := Datasets(group, epochs, late)).on_admission()
    late.open(epoch, 4)
    datasets.on_step()
    assert doubts == ("missed epochs" in str(group.judge.mock_calls))


@pytest.mark.parametrize("varies", [False, True])
def test_a_plain_list_is_doubted_only_if_the_script_changes_it(varies):
    late, epochs = make_feed([[0], [1]]), Epochs()
    epochs.next, epochs.run.data_vary = 2, varies
    (datasets := Datasets(late._group, epochs, late)).on_admission()
    datasets.on_step()
    assert varies == ("missed epochs" in str(late._group.judge.mock_calls))


@pytest.mark.parametrize("kind", [InPlace, Counting])
def test_a_resume_finds_equal_mini_batches_up_to_its_place(kind):
    late, _ = lead_to_epoch(kind, 1, place=4)
    late.compare_resumed(tell := mock.Mock())
    late.open(1, 4)
    tell.assert_called_once_with(True)


def test_a_newcomer_that_has_entered_with_another_stream_leaves():
    late, _ = lead_to_epoch(InPlace, 1)
    late._group.leads, late._group.withdraw.side_effect = False, SystemExit
    with pytest.raises(SystemExit):
        late.open(1, PLACE)


def test_a_seed_at_the_start_does_not_disturb_the_numbers_of_a_late_loop():
    class Drawing:
        def __iter__(self):
            return iter([[random.random()]] * LENGTH)

    late, _ = lead_to_epoch(Drawing, 0)
    before = random.getstate()
    late.open(0, PLACE)
    assert late.has_next() and random.getstate() == before


def test_the_digests_of_a_long_epoch_are_few():
    begin(lead := make_feed(([i] for i in range(1 << 14))), 0)
    read(lead, 1 << 14)
    assert 40 < len(lead.save(0)["digests"]) < 60


def test_the_state_of_a_numbered_loader_gives_the_seeds():
    _, state, rest = lead_to_place(Plain())
    seeds = {name: state[name] for name in Generators().save()}
    late = make_feed(Plain())
    late.load({"lists": {}, "known": PLACE, "seeds": [seeds, {}]})
    late.open(0, PLACE)
    assert read(late) == rest
