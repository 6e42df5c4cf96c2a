# SPDX-License-Identifier: Apache-2.0
"""The test of the cut that a trainer makes, and the traces that it leaves."""
import contextlib
from collections import defaultdict
from types import SimpleNamespace
from unittest import mock

import pytest

torch = pytest.importorskip("torch")
F = torch.nn.functional

from ebsp._libraries import losses  # noqa: E402
from ebsp._lockstep.collectives import Collectives  # noqa: E402
from ebsp.torch._generators import TorchGenerators  # noqa: E402
from ebsp.torch._lockstep.divisors import Divisors  # noqa: E402
from ebsp.torch._lockstep.exact import CutTest, Outcome, Pass  # noqa: E402

X = torch.randn(8, 4, generator=torch.Generator().manual_seed(0))
Y = torch.tensor([0, 0, 0, 1, 0, 1, 2, 2])


@contextlib.contextmanager
def watching(divisors):
    functions = {name: getattr(torch._C._nn, name)
                 for name in ("cross_entropy_loss", "nll_loss_nd")}
    with mock.patch.multiple(torch._C._nn, **functions), mock.patch.object(
            losses, "sys", SimpleNamespace(modules={})):
        divisors.watch()
        yield


def find_outcome(loss, collate=lambda rows: (X[rows], Y[rows]), model=None):
    """`loss` gets the scores, the labels, and a collective."""
    model = model or torch.nn.Linear(4, 3)
    collectives = Collectives(*[mock.Mock(size=1)] * 6, True)
    divisors = Divisors(mock.Mock(), collectives,
                        SimpleNamespace(is_sum=False, has_weighed=False))

    def compute(batch):
        return loss(model(batch[0]), batch[1], collectives.answer_alone), None

    with watching(divisors):
        return CutTest(Pass(model, compute, collate(list(range(8))), False), 8,
                       lambda rows: collate(list(rows)), TorchGenerators(),
                       collectives, divisors).run()


def plain(scores, y, gather):
    return F.cross_entropy(scores, y)


def weighted(scores, y, gather):
    return F.cross_entropy(scores, y, torch.tensor([1.0, 2, 5]))


def contrastive(scores, y, gather):
    return (scores @ scores.T).logsumexp(1).mean()


def logs(scores, y, gather):
    gather({"scores": scores.detach()})
    return contrastive(scores, y, gather)


@pytest.mark.parametrize("loss, outcome", [
    (plain, Outcome.EXACT), (weighted, Outcome.CORRECTED),
    (contrastive, Outcome.CHANGED), (logs, Outcome.CHANGED),
    (lambda *args: weighted(*args) + contrastive(*args), Outcome.CHANGED),
    (lambda x, y, gather: contrastive(gather(x), y, gather), Outcome.GATHERS),
    (lambda x, y, gather: x.view(8, 3).mean(), Outcome.UNTESTABLE)])
def test_only_a_loss_that_ebsp_cannot_make_right_fails(loss, outcome):
    assert find_outcome(loss) is outcome


def test_the_last_parameters_may_be_unused():
    model = torch.nn.Linear(4, 3)
    model.pooler = torch.nn.Linear(3, 3)
    assert find_outcome(contrastive, model=model) is Outcome.CHANGED


def test_a_corrected_loss_hides_no_term_of_the_earlier_layers():
    model = torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.Linear(4, 3))
    hidden = []
    model[0].register_forward_hook(lambda *args: hidden.append(args[2]))

    def loss(scores, y, gather):
        return weighted(scores, y, gather) + contrastive(hidden[-1], y, gather)

    assert find_outcome(loss, model=model) is Outcome.CHANGED


@pytest.mark.parametrize("in_training, outcome", [
    (lambda x: x - x.mean(0), Outcome.CHANGED),
    (lambda x: F.dropout(x), Outcome.EXACT)])
def test_the_layers_of_the_script_go_on_training(in_training, outcome):
    class Model(torch.nn.Linear):
        def forward(self, x):
            if self.training:
                self.n_calls.data += 1
                x = in_training(x)
            return super().forward(x)

    model = Model(4, 3)
    model.n_calls = torch.nn.Parameter(torch.zeros(()), requires_grad=False)
    assert find_outcome(plain, model=model) is outcome
    assert model.n_calls == 0


def test_parts_are_loaded_anew_if_a_sample_has_several_rows():
    def pairs(rows, noise=0):
        x = torch.cat([X[rows], X[rows].flip(1)])
        return x + noise * torch.randn_like(x), Y[rows].repeat(2)

    def prefers(scores, y, gather):
        chosen, rejected = scores.chunk(2)
        return F.logsigmoid(chosen - rejected).mean()

    assert find_outcome(prefers, pairs) is Outcome.EXACT
    assert find_outcome(contrastive, pairs) is Outcome.CHANGED
    assert find_outcome(prefers, lambda rows: pairs(rows, 1)) is (
        Outcome.UNTESTABLE)


class Meter:
    history = []

    def __init__(self):
        self.total = torch.zeros(())


LOSSES, FIGURES, METER, N_CALLS = [7], defaultdict(list), Meter(), 0


def test_the_script_does_not_notice_the_further_passes(capsys):
    class Model(torch.nn.Linear):
        def forward(self, x):
            global N_CALLS
            nonlocal n_samples
            N_CALLS, n_samples = N_CALLS + 1, n_samples + len(x)
            for items in LOSSES, FIGURES["x"], Meter.history, self.sizes:
                items.append(len(x))
            METER.total += 1
            self.meter.last = len(x)
            print("a pass")
            return super().forward(x + 0 * torch.rand(1))

    model, n_samples = Model(4, 3), 0
    model.sizes, model.meter = [], Meter()
    state = torch.get_rng_state()
    assert find_outcome(plain, model=model) is Outcome.EXACT
    assert (LOSSES, FIGURES, Meter.history, model.sizes) == ([7], {}, [], [])
    assert N_CALLS == n_samples == METER.total == 0
    assert not hasattr(model.meter, "last") and model.training
    assert torch.get_rng_state().equal(state)
    assert capsys.readouterr().out == ""
