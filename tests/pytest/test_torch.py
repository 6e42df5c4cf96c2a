# SPDX-License-Identifier: Apache-2.0
"""The table of tensors, the stand-in loader and the watch of steps."""

import pytest

from ebsp import Error, _abi

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._data.torch.generators import TorchGenerators  # noqa: E402
from ebsp._data.torch.loaders import substitute  # noqa: E402
from ebsp._dealt.torch.table import DealtTable  # noqa: E402
from ebsp._patch import pytorch  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402

nn = torch.nn


def test_both_tables_sort_a_plain_model_alike():
    model = nn.Sequential(nn.Linear(2, 3), nn.BatchNorm1d(3))
    model[0].bias.requires_grad = False
    model.register_buffer("mask", torch.ones(2), persistent=False)
    entries = Tensors(model, []).entries
    assert entries == DealtTable(model, None).entries
    assert [(x.name, x.kind) for x in entries] == [
        ("0.weight", 0), ("1.weight", 0), ("1.bias", 0),
        ("1.running_mean", 1), ("1.running_var", 1)]


def test_only_lockstep_takes_complex_parameters_and_those_of_no_model():
    model, other = nn.Linear(2, 3, False, dtype=torch.cfloat), nn.Linear(1, 1)
    opt = torch.optim.SGD([other.bias], 1)
    assert [(x.name, x.shape) for x in Tensors(model, [opt]).entries] == [
        ("weight", (3, 2, 2)), ("parameter.1", (1,))]
    with pytest.raises(Error, match='"weight" is not a dense tensor of real'):
        DealtTable(model, None)
    with pytest.raises(Error, match=r"shape \[1\] is in the optimizer, but"):
        DealtTable(model, opt)


def test_a_lazy_buffer_is_named_in_lockstep():
    with pytest.raises(Error, match='buffer "running_mean" has no shape yet'):
        Tensors(nn.LazyBatchNorm1d(affine=False), [])


def test_a_substitute_is_the_loader_itself_without_gradients():
    loader, calls = torch.utils.data.DataLoader(range(2), None), []
    joined = substitute(
        loader, lambda caller: iter([caller.f_code.co_filename]),
        lambda caller, *flags: calls.append((caller.f_code.co_filename,
                                             *flags)))
    assert isinstance(joined, type(loader))
    assert (next(iter(joined)), len(joined)) == (__file__, 2)
    assert joined.dataset == range(2)
    with torch.no_grad():
        assert (next(iter(joined)), joined.dataset) == (0, range(2))
    assert calls == [(__file__, False), (__file__, True)]


def test_a_substitute_passes_a_setting_on_to_an_iterable():
    class Prefetcher(list):
        has_mixup = True

    loader = Prefetcher()
    substitute(loader, lambda caller: iter(loader)).has_mixup = False
    assert not loader.has_mixup


def test_seeded_generators_go_on_as_before():
    own = torch.Generator()
    generators, draws = TorchGenerators([own]), []
    states = [x.get_state() for x in (own, torch.default_generator)]
    for _ in range(2):
        with generators.seeded(3):
            draws.append([torch.rand(1), torch.rand(1, generator=own)])
    assert draws[0] == draws[1] == [torch.rand(
        1, generator=torch.Generator().manual_seed(3))] * 2
    assert own.get_state().equal(states[0])
    assert torch.default_generator.get_state().equal(states[1])


class Nested(torch.optim.SGD):
    def step(self, closure=None):
        return super().step(closure)


def test_a_step_is_counted_after_the_hooks_of_the_script():
    opt, other = (torch.optim.SGD(nn.Linear(1, 1).parameters(), 1)
                  for _ in range(2))
    calls = []
    pytorch.watch_steps(opt, lambda: None, lambda: calls.append("ebsp"), None)
    opt.register_step_post_hook(lambda *_: calls.append("script"))
    for stepped in opt, other, opt:
        stepped.step()
    assert calls == 2 * ["script", "ebsp"]


@pytest.mark.parametrize("kind", [torch.optim.SGD, Nested])
def test_each_step_is_counted_once(kind):
    opt, steps = kind(nn.Linear(1, 1).parameters(), 1), []
    pytorch.watch_steps(opt, lambda: None, lambda: steps.append(1), None)
    schedule = torch.optim.lr_scheduler.StepLR(opt, 1)
    opt.load_state_dict(opt.state_dict())
    opt.step()
    schedule.step()
    assert len(steps) == 1


def test_dense_trained_tensors_declare_their_precision():
    model = nn.Sequential(nn.Linear(2, 2, bias=False).half(),
                          nn.Linear(2, 2, bias=False),
                          nn.Embedding(2, 2, sparse=True).bfloat16(),
                          nn.BatchNorm1d(2).bfloat16())
    model[3].bias.requires_grad_(False)
    tensors = Tensors(model, [])

    def declared():
        return {x.name: x.precision for x in tensors.entries if x.precision}

    first = {"0.weight": _abi.PRECISION_FLOAT16,
             "3.weight": _abi.PRECISION_BFLOAT16}
    assert declared() == first
    model.requires_grad_(True)
    tensors.grow()
    assert declared() == {**first, "3.bias": _abi.PRECISION_BFLOAT16}
