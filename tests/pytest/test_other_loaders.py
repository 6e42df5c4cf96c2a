# SPDX-License-Identifier: Apache-2.0
"""A second loader that feeds the steps is named, unless its rows are cut."""
from itertools import cycle, islice
from types import SimpleNamespace
from typing import Any, Iterator
from unittest.mock import Mock

import pytest

from fakes import read_ahead

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._lockstep.torch.derived import OtherLoaders  # noqa: E402
from ebsp._patch import names  # noqa: E402

SECOND = torch.utils.data.DataLoader(
    [(torch.full([3], i + 0.5), i) for i in range(64)], 4)


@pytest.fixture
def run() -> Iterator[Any]:
    run = Mock(early=iter(SECOND), group=Mock(size=2),
               loop=Mock(has_trainer=False))
    run.passes.find_in_hand.return_value = SimpleNamespace(is_whole=False)
    run.others = OtherLoaders(run, None, Mock(), lambda: run.is_training)
    with names.for_training():
        run.others.watch()
    yield run
    names.undo()


def is_doubted(run: Any, batches: Any, choose: Any = list) -> bool:
    """`choose` returns what a step shares of its mini-batch."""
    for batch in batches:
        run.others.check_pass()
        for rows in choose(batch):
            run.others.note_share(rows)
        run.others.check_pass()
    return bool(run.group.doubt.called)


@pytest.mark.parametrize("choose", [
    lambda x: [], lambda x: [4], lambda x: [x[0] + 1, x[1] + 1],
    lambda x: x[:1], lambda x: [x[0], x[0]]])
def test_no_other_share_stands_for_its_tensors(run: Any, choose: Any) -> None:
    assert is_doubted(run, SECOND, choose)
    run.group.doubt.assert_called_once()


def test_a_share_in_a_whole_window_cuts_nothing(run: Any) -> None:
    run.passes.find_in_hand().is_whole = True
    assert is_doubted(run, SECOND)


def test_an_iterator_may_be_older_than_the_join(run: Any) -> None:
    assert is_doubted(run, run.early, lambda x: [])


def test_the_step_of_a_trainer_may_read_it(run: Any) -> None:
    run.has_trainer = run.loop.has_trainer = True
    assert is_doubted(run, SECOND, lambda x: [])
    assert "ebsp.share" not in run.group.doubt.call_args.args[1]


def test_its_tensors_may_be_copied_or_read_ahead(run: Any) -> None:
    assert not is_doubted(run, SECOND)
    assert not is_doubted(run, SECOND, lambda x: [y.clone() for y in x])
    ahead = read_ahead(list(SECOND), 1, lambda _: next(run.early), Mock())
    assert not is_doubted(run, ahead)


def test_zip_may_drop_a_mini_batch_in_each_epoch(run: Any) -> None:
    for _ in range(4):
        assert not is_doubted(run, (x for x, _ in zip(run.early, range(3))))


def make_loader(n_batches: int) -> Any:
    return torch.utils.data.DataLoader(SECOND.dataset[:4 * n_batches], 4)


@pytest.mark.parametrize("shares", [False, True])
@pytest.mark.parametrize("read", [
    lambda: (next(iter(SECOND)) for _ in range(6)),
    lambda: (next(iter(make_loader(3))) for _ in range(6)),
    lambda: (torch.no_grad()(lambda: next(iter(SECOND)))() for _ in range(6)),
    lambda: (x for _ in range(6) for x in make_loader(1)),
    lambda: (x for _ in range(3) for _, x in zip(range(2), SECOND)),
    lambda: islice(cycle(make_loader(1)), 6),
    lambda: islice(cycle(make_loader(2)), 6)])
def test_its_iterators_may_be_short_lived(run: Any, read: Any,
                                          shares: bool) -> None:
    assert is_doubted(run, read(), lambda x: x * shares) != shares


def test_a_look_between_the_epochs_feeds_no_step(run: Any) -> None:
    run.loop.has_trainer, run.epochs.is_inside = True, False
    assert not is_doubted(run, (next(iter(SECOND)) for _ in range(6)),
                          lambda x: [])


def test_an_evaluation_feeds_no_step(run: Any) -> None:
    run.is_training = False
    for _ in range(4):
        list(SECOND)
        with torch.no_grad():
            next(run.early)
        run.others.check_pass()
    assert not run.group.doubt.called
