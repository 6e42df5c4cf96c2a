# SPDX-License-Identifier: Apache-2.0
"""Which uses of the gradient of a share leave the result in doubt."""
import pickle
from typing import Any, Iterator
from unittest.mock import Mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._libraries import names, pytorch  # noqa: E402
from ebsp.torch._lockstep.partial import ShareGradients  # noqa: E402

MASK = torch.tensor([True, False, True])


@pytest.fixture
def run() -> Iterator[Any]:
    run = Mock(has_trainer=False, w=torch.nn.Parameter(torch.ones(3)))
    with names.for_training():
        run.shares = ShareGradients(run)
    yield run
    names.undo()


def make_pass(run: Any, loss: Any) -> None:
    run.shares.examine(run.passes.find_in_hand(), loss, [run.w])
    loss.backward()


def scale_rows(g: Any) -> Any:
    g = g.clone()
    g[0] = 0
    g[1:] *= 0.1
    return g


@pytest.mark.parametrize("hook, is_right", [
    (lambda g: g * MASK.to(g.device), True), (lambda g: MASK * g / 2, True),
    (lambda g: -0.1 * g, True), (lambda g: g.data.mul_(MASK), True),
    (lambda g: g.masked_fill(MASK, 0), True), (scale_rows, True),
    (lambda g: print(g.norm()), True),
    (lambda g: g.clamp(-9, 9) * MASK, False), (lambda g: g * g, False),
    (lambda g: g / g.norm().item(), False), (lambda g: MASK / g, False),
    (lambda g: g * (g > 0), False), (lambda g: 1 / g, False),
    (lambda g: g * torch.rand(3), False), (lambda g: torch.rand(3), False),
    (lambda g: g.masked_fill(MASK, 1), False),
    (lambda g: g.div(2, rounding_mode="floor"), False)])
def test_a_hook_may_be_a_fixed_linear_map(run: Any, hook: Any,
                                          is_right: bool) -> None:
    run.w.register_hook(hook)
    for i in 1, 2:
        make_pass(run, i * run.w.square().sum())
    assert run.group.doubt.called != is_right
    assert type(run.w.grad) is torch.Tensor


def test_a_hook_that_does_not_fire_is_wrapped_once(run: Any) -> None:
    run.w.register_hook(lambda g: g)
    wrapper = Mock(side_effect=lambda hook, g: hook(g))
    for _ in range(3):
        pytorch.wrap_hooks_once(run.w, wrapper)
    run.w.sum().backward()
    wrapper.assert_called_once()


@pytest.mark.parametrize("use", ["log", "weight", "total", "later total"])
def test_a_gradient_may_be_logged(run: Any, use: str) -> None:
    loss, total = run.w.square().sum(), torch.zeros(3)
    can_tell = hasattr(loss.grad_fn, "_sequence_nr")
    g, = torch.autograd.grad(loss, run.w, retain_graph=True)
    norm = torch.stack([g.norm(), g.max()]).sum().item()
    assert repr(g) == "tensor([2., 2., 2.])"
    assert type(pickle.loads(pickle.dumps(g))) is torch.Tensor
    if use == "total":
        total += g ** 2
    make_pass(run, loss / norm if use == "weight" else loss)
    if use == "later total":
        total += g ** 2
    assert run.group.doubt.called != (use == "log" and can_tell)
