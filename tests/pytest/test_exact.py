# SPDX-License-Identifier: Apache-2.0
"""The test of the cut that a trainer makes, and the traces that it leaves."""
import contextlib
import itertools
import random
from collections import defaultdict
from types import SimpleNamespace
from unittest import mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")
F, nn = torch.nn.functional, torch.nn

from torch.utils.checkpoint import checkpoint  # noqa: E402

from ebsp._checks.comparison import Cause, measure_pairs  # noqa: E402
from ebsp._sync.torch.recorder import project  # noqa: E402
from ebsp._checks.torch.cut_tests import choose_parts  # noqa: E402
from ebsp._checks.torch.exact import CutTest, Outcome, Samples  # noqa: E402
from ebsp._data.torch.generators import TorchGenerators  # noqa: E402
from ebsp._lockstep.torch.trainers import Task  # noqa: E402
from ebsp._patch import losses  # noqa: E402
from ebsp._state.torch import reach, rollback  # noqa: E402
from ebsp._sync.calls import Collectives  # noqa: E402
from ebsp._sync.torch.divisors import Divisors  # noqa: E402

X = torch.randn(8, 4, generator=torch.Generator().manual_seed(0))
Y = torch.tensor([0, 0, 0, 1, 0, 1, 2, 2])
EXACT, COUPLED = Outcome(), Outcome(Cause.COUPLED_SAMPLES)


@pytest.fixture(autouse=True)
def seed():
    torch.manual_seed(0)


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
    model = model or nn.Linear(4, 3)
    collectives = Collectives(*[mock.Mock(size=1)] * 6, True)
    divisors = Divisors(mock.Mock(), collectives,
                        SimpleNamespace(is_sum=False, has_weighed=False))

    def make(batch, weigh):
        loss(model(batch[0]), batch[1], collectives.answer_alone).backward()

    def load(rows):
        return collate(list(rows))

    with watching(divisors):
        return CutTest(Task(model, make, None),
                       Samples(range(6), range(6, 8), load, load),
                       TorchGenerators(), collectives, divisors).run()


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
    (plain, EXACT), (weighted, EXACT),
    (contrastive, COUPLED), (logs, COUPLED),
    (lambda *args: weighted(*args) + contrastive(*args), COUPLED),
    (lambda x, y, gather: contrastive(gather(x), y, gather),
     Outcome(Cause.GATHERS)),
    (lambda x, y, _: x.square().sum(), Outcome(Cause.SUMMED_LOSS)),
    (lambda x, y, _: x[y > 0].square().mean(), Outcome(Cause.TOKEN_MEAN)),
    (lambda x, y, _: x.view(8, 3).mean(), Outcome(Cause.FAILED)),
    (lambda x, y, _: x.sum() / (y == 0).sum(), Outcome(Cause.FAILED)),
    (lambda x, y, _: 0 * x.mean(), Outcome(is_blank=True)),
    (mock.Mock(side_effect=MemoryError), Outcome(Cause.MEMORY))])
def test_only_a_loss_that_ebsp_cannot_make_right_fails(loss, outcome):
    assert find_outcome(loss) == outcome


@pytest.mark.parametrize("short", range(8, 31))
def test_one_part_lacks_the_longest_row(short):
    x = torch.arange(1, 7).repeat(32, 1)
    x[short:short + 2, 4:] = 0
    first, second = choose_parts(range(8, 32), 20, 32, False,
                                 measure_pairs({"ids": x[8:]}, 24))
    assert range(short, short + 2) in (first, second)
    assert 8 <= first.start and first.stop == second.start < second.stop <= 32
    assert 4 <= len(first) + len(second) <= 20


def test_the_last_parameters_may_be_unused():
    model = nn.Linear(4, 3)
    model.pooler = nn.Linear(3, 3)
    assert find_outcome(contrastive, model=model) == COUPLED


def test_a_corrected_loss_hides_no_term_of_the_earlier_layers():
    model = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 3))
    hidden = []
    model[0].register_forward_hook(lambda *args: hidden.append(args[2]))

    def loss(scores, y, gather):
        return weighted(scores, y, gather) + contrastive(hidden[-1], y, gather)

    assert find_outcome(loss, model=model).cause is Cause.COUPLED_SAMPLES


@pytest.mark.parametrize("in_training, outcome", [
    (lambda x: x - x.mean(0), COUPLED),
    (lambda x: F.dropout(x), EXACT),
    (lambda x: x * torch.randn_like(x) + torch.rand([]), EXACT),
    (lambda x: x + torch.randn(4, len(x)).T, EXACT),
    (lambda x: x + x[torch.randperm(len(x))], Outcome(Cause.NOISE)),
    (lambda x: x + x[torch.randint(len(x), [len(x)])], Outcome(Cause.NOISE))])
def test_the_layers_of_the_script_go_on_training(in_training, outcome):
    class Model(nn.Linear):
        def forward(self, x):
            if self.training:
                self.n_calls.data += 1
                x = in_training(x)
            return super().forward(x)

    model = Model(4, 3)
    model.n_calls = nn.Parameter(torch.zeros(()), requires_grad=False)
    assert find_outcome(plain, model=model) == outcome
    assert model.n_calls == 0


def test_parts_are_loaded_anew_if_a_sample_has_several_rows():
    def pairs(rows, noise=0):
        x = torch.cat([X[rows], X[rows].flip(1)])
        return x + noise * torch.randn_like(x), Y[rows].repeat(2)

    def prefers(scores, y, gather):
        chosen, rejected = scores.chunk(2)
        return F.logsigmoid(chosen - rejected).mean()

    assert find_outcome(prefers, pairs) == EXACT
    assert find_outcome(contrastive, pairs) == COUPLED
    assert find_outcome(prefers, lambda rows: pairs(rows, 1)) == (
        Outcome(Cause.LOADING))


def test_other_noise_in_the_layers_of_a_library_is_switched_off():
    model = nn.Sequential(nn.Linear(4, 3), nn.RReLU())
    assert find_outcome(plain, model=model) == EXACT
    assert model[1].training


def test_a_tiny_term_shows_in_the_parameter_that_only_it_trains():
    model = nn.Linear(4, 3)
    model.router = nn.Linear(3, 4)

    def loss(x, y, gather):
        load = model.router(x.detach()).softmax(1).mean(0)
        return plain(x, y, gather) + 2e-3 * load.square().sum()

    assert find_outcome(loss, model=model) == COUPLED


def test_a_projection_is_linear_and_keeps_the_norm():
    a, b = torch.randn(300, 256), torch.ones(256, 300).T
    assert torch.allclose(project(a + b), project(a) + project(b), atol=1e-3)
    for x in a, a[:, :1] * a[:1], a[0].bfloat16(), a.to_sparse():
        assert project(x).norm() == pytest.approx(x.norm().item(), rel=0.2)


class Narrow(nn.Linear):
    """A layer in bfloat16 whose kernel rounds by the number of rows."""

    def forward(self, x):
        n = 1 + len(x) / 11
        return (super().forward(x.float() * n).bfloat16().float()
                / n).bfloat16()


@pytest.mark.parametrize("coupling, outcome", [(0, EXACT), (1, COUPLED)])
def test_the_rounding_of_a_deep_model_is_measured(coupling, outcome):
    layers = [Narrow(n, 32, bias=False) for n in [4] + [32] * 16]
    for x in layers:
        nn.init.orthogonal_(x.weight, 1.6)
    model = nn.Sequential(*(nn.Sequential(x, nn.Tanh()) for x in layers))
    assert find_outcome(lambda x, y, _: F.cross_entropy(
        (x - coupling * x.mean(0)).float(), y), model=model) == outcome


def test_a_value_at_the_kink_of_a_relu_is_rounding():
    class Kernel(nn.Linear):
        def forward(self, x):
            y = super().forward(x)
            if x[0].equal(X[0]):
                y.data[0, 0] = 1e-8 if len(x) == 8 else -1e-8
            return y

    model = nn.Sequential(Kernel(4, 256), nn.ReLU(), nn.Linear(256, 3))
    assert find_outcome(plain, model=model) == EXACT


def test_a_scale_that_overflows_is_lowered():
    assert find_outcome(
        lambda x, y, _: x.half().float().mean() * 9 * 2.0 ** 20) == EXACT


@pytest.mark.parametrize("is_reentrant", [False, True])
def test_checkpoints_work_and_gradients_stay(is_reentrant):
    model, outside = nn.Linear(4, 3), torch.ones(3, requires_grad=True)
    model.inner = nn.Sequential(nn.Linear(3, 3), nn.Dropout())
    model.bias.grad = earlier = torch.ones(3)
    steps = mock.Mock(return_value=None)
    model.bias.register_post_accumulate_grad_hook(steps)
    for loss, outcome in (plain, EXACT), (contrastive, COUPLED):
        assert find_outcome(lambda x, *args: loss(outside * checkpoint(
            model.inner, x, use_reentrant=is_reentrant), *args),
            model=model) == outcome
    assert model.bias.grad is earlier and earlier.eq(1).all()
    assert model.inner[0].bias.grad is outside.grad is None
    assert model.inner[1].p == 0.5 and not steps.called


def test_weights_and_large_buffers_are_restored():
    model = nn.Linear(4, 3)
    model.teacher, model.train = nn.Linear(4, 3), None
    model.register_buffer("queue", torch.zeros(2, 1 << 20))
    before = {name: x.clone() for name, x in model.state_dict().items()}

    def loss(*args):
        model.teacher.weight.data.lerp_(model.weight.data, 0.5)
        model.teacher.bias.data = model.teacher.bias.data + 1
        model.queue[1][:3] = 1
        return plain(*args)

    assert find_outcome(loss, model=model) == EXACT
    assert all(x.equal(before[name]) for name, x in model.state_dict().items())


def test_state_that_cannot_be_restored_is_noticed():
    model = nn.Linear(4, 3)
    model.random, model.count = random.Random(1), itertools.count(1)
    assert find_outcome(lambda *args: plain(*args) * model.random.random(),
                        model=model) == Outcome(Cause.CARRIED_STATE)
    assert find_outcome(lambda *args: plain(*args) * next(model.count),
                        model=model).has_left_trace


def test_nothing_is_compiled_and_a_compiled_loss_is_not_corrected():
    backend = mock.Mock()
    for loss, cause in (plain, None), (weighted, Cause.TOKEN_MEAN):
        assert find_outcome(torch.compile(
            loss, backend=lambda *args: backend())).cause is cause
    assert not backend.called
    assert find_outcome(torch.compiler.disable(weighted)) == EXACT


class Meter:
    history = []

    def __init__(self):
        self.total = torch.zeros(())


LOSSES, FIGURES, METER, N_CALLS = [7], defaultdict(list), Meter(), 0


def test_the_script_does_not_notice_the_further_passes(capsys):
    class Model(nn.Linear):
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
    assert find_outcome(plain, model=model) == EXACT
    assert (LOSSES, FIGURES, Meter.history, model.sizes) == ([7], {}, [], [])
    assert N_CALLS == n_samples == METER.total == 0
    assert not hasattr(model.meter, "last") and model.training
    assert torch.get_rng_state().equal(state)
    assert capsys.readouterr().out == ""


def test_the_last_of_very_many_layers_keeps_no_trace(monkeypatch):
    monkeypatch.setattr(reach, "_MOST_OBJECTS", 100)
    layers = [nn.Linear(1, 1) for _ in range(50)]
    layers[-1].register_buffer("count", torch.zeros(1))
    with rollback.rolling_back(layers):
        layers[-1].count += 1
    assert layers[-1].count == 0
