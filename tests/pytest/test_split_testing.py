# SPDX-License-Identifier: Apache-2.0
"""What the lead's test of a call finds."""
import threading
from unittest.mock import Mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from torch import nn  # noqa: E402

from ebsp._data.torch.generators import TorchGenerators  # noqa: E402
from ebsp._split import forms, plans, testing  # noqa: E402
from ebsp._state.torch import reach  # noqa: E402


class Layer(nn.Sequential):
    def __init__(self, between):
        super().__init__(nn.Linear(8, 128), nn.Linear(128, 4))
        self.between = between

    def forward(self, x):
        return self[1](self.between(self[0](x).relu()))


def find_reason(model, x=None, dtype=None):
    """It also checks that the test leaves the gradients as they were."""
    x = torch.randn(32, 8) if x is None else x
    run = Mock(generators=TorchGenerators([]))
    run.tensors.trained = list(model.parameters())
    first, *others = model.parameters()
    first.grad = torch.ones_like(first)
    test = testing.Test(model, forms.Form(x),
                        lambda tensors: forms.Form(model(*tensors)), run)
    with torch.autocast("cpu", dtype, dtype is not None):
        reason = test.make_plan(lambda _: plans.Plan(), 1).reason
    assert first.grad.eq(1).all() and all(y.grad is None for y in others)
    return reason


def hooked(change):
    def between(x):
        x.register_hook(change)
        return x
    return between


@pytest.fixture(autouse=True, params=range(3))
def seed(request):
    torch.manual_seed(request.param)


@pytest.mark.parametrize("dtype", [None, torch.bfloat16])
@pytest.mark.parametrize("between, reason", [
    (nn.LayerNorm(128), ""), (hooked(torch.neg), ""),
    (lambda x: x + 4 * torch.finfo(x.dtype).eps * x.std(0).mean(),
     "depends on the other rows"),
    (hooked(lambda x: x + 1e-6), "adds a gradient of its own"),
    (hooked(lambda x: x / len(x)), "other gradients"),
    (hooked(lambda x: x / (x.norm() + 1e-3)), "other gradients"),
    (hooked(lambda x: x - x.mean(0)), "other gradients")])
def test_it_tells_a_dependence_from_rounding(between, reason, dtype):
    found = find_reason(Layer(between), dtype=dtype)
    assert reason in found and bool(found) == bool(reason)


def test_rows_may_round_otherwise_where_the_others_choose_the_functions():
    def between(x):
        chosen = x[:, 0] > 0
        return x * (1 + 1e-6 * len(x[chosen]))

    assert not find_reason(Layer(between))


@pytest.mark.parametrize("options, reason", [
    ({}, ""), ({"sparse": True}, ""),
    ({"scale_grad_by_freq": True}, "other gradients"),
    ({"max_norm": 1e3}, "keeps something")])
def test_an_embedding_may_tie_its_rows_together(options, reason):
    found = find_reason(nn.Embedding(400, 8, **options),
                        torch.randint(400, (16, 6)))
    assert reason in found and bool(found) == bool(reason)


own, of_both, of_thread = [], [], []


@pytest.mark.parametrize("between, reason, n_left", [
    (lambda x: x, "", 0),
    (lambda x: own.append(len(x)) or x, "keeps something", 0),
    (lambda x: of_both.append(len(x)) or x, "another thread", 1)])
def test_it_takes_back_only_what_no_other_thread_reaches(
        monkeypatch, between, reason, n_left):
    def work():
        has_begun.set()
        is_due.wait()
        of_thread.append(len(of_both))

    def let_work():
        is_due.set()
        thread.join()

    monkeypatch.setattr(reach, "is_of_script", lambda name: name == __name__)
    for x in own, of_both, of_thread:
        x.clear()
    has_begun, is_due = threading.Event(), threading.Event()
    (thread := threading.Thread(target=work)).start()
    has_begun.wait()
    model = Layer(lambda x: let_work() or between(x))
    found = find_reason(model)
    assert reason in found and bool(found) == bool(reason)
    assert (own, len(of_both), of_thread) == ([], n_left, [0])
