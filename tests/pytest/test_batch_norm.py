# SPDX-License-Identifier: Apache-2.0
"""What BatchNorm computes on a share, and when the run keeps it local."""
import itertools
from unittest.mock import Mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._collectives.torch import norm_cost, normalization  # noqa: E402
from ebsp._patch.batch_norm import Call  # noqa: E402


@pytest.mark.parametrize("dtype, limit", [(torch.float64, 1e-10),
                                          (torch.bfloat16, 5e-2)])
def test_a_layer_saves_only_its_input_and_keeps_its_format(dtype, limit):
    torch.manual_seed(0)
    x = torch.randn(4, 3, 5, 5).to(dtype, memory_format=torch.channels_last)
    exact, gradient = x.double().clone().requires_grad_(), torch.randn_like(x)
    torch.nn.BatchNorm2d(3).double()(exact).backward(gradient.double())
    saved = []
    with torch.autograd.graph.saved_tensors_hooks(
            lambda t: saved.append(t) or t, lambda t: t):
        y, _ = normalization.normalize(
            Call(x.requires_grad_(), None, None, None, None, 0.1, 1e-5),
            list(map(normalization.measure, x.split([1, 0, 3]))),
            lambda own: own, pytest.fail)
    y.backward(gradient)
    assert [t.data_ptr() for t in saved if t.dim() > 1] == [x.data_ptr()]
    assert (y.dtype, y.stride()) == (dtype, x.stride())
    assert (x.grad - exact.grad).abs().max() < limit


@pytest.mark.parametrize("is_near, trip_ms, pass_ms, n_exact", [
    (1, 500, 1, 9), (0, 0.1, 1, 9), (0, 1, 300, 9), (0, 1, 100, 2),
    (0, 20, 9000, 0)])
def test_auto_decides_once(monkeypatch, is_near, trip_ms, pass_ms, n_exact):
    monkeypatch.setenv("EBSP_NEAR", str(is_near))
    monkeypatch.setenv("EBSP_POLICY", "auto:gain=0.1")
    monkeypatch.setattr(norm_cost, "monotonic_ns",
                        itertools.count(1, trip_ms * 1e6).__next__)
    group = Mock(gather=lambda what, own: {0: own},
                 read_clock=itertools.count(1, pass_ms * 1e6).__next__)
    cost, found, state = norm_cost.NormCost(group, True), [], {}
    for _ in range(9):
        cost.look(50)
        found.append(cost.is_local)
        cost.on_backward(Mock(cut=Mock(fraction=0.5)), None)
    assert found == [False] * n_exact + [True] * (9 - n_exact)
    cost.on_save(state)
    newcomer = norm_cost.NormCost(None, True)  # which can make no call
    newcomer.on_load(state, True)
    newcomer.look(50)
    assert newcomer.is_local == cost.is_local


def test_a_checkpoint_with_local_statistics_goes_on_exactly(monkeypatch):
    monkeypatch.setenv("EBSP_POLICY", "balance")
    cost = norm_cost.NormCost(None, True)
    cost.on_load({"batch norm": [True, 2]}, False)
    assert not (cost.is_local or cost.may_be_local())
