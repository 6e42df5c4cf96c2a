# SPDX-License-Identifier: Apache-2.0
"""How a worker that skips passes is compared with the lead."""
import pytest

from ebsp._skip.losses import Finding, Loss, compare

AGREES, IS_MISLED, IS_UNKNOWN = Finding


def find(first, last, noisy=(), arithmetic="", size=1.0):
    """The lead's losses are 1, and then `size`. The worker's differ from them
    by `first`, and then by `last`."""
    of_lead = {1: 1.0, 2: 1.0, 4: size}
    own = {1: 1 + first, 2: 1.0, 4: size + last}
    return compare(
        {i: Loss(x, 1e-4, i in noisy, arithmetic) for i, x in own.items()},
        {i: Loss(x, 1e-4, False, "") for i, x in of_lead.items()}, 4)


@pytest.mark.parametrize("first, last, options, finding", [
    (0, 1e-6, {}, AGREES),
    (0, 1e-3, {}, IS_MISLED),
    (0.2, 0, {}, IS_UNKNOWN),
    (0, float("nan"), {}, IS_UNKNOWN),
    # Unlike cards round differently, unless the first outputs are zeros.
    (1e-3, 5e-3, {"arithmetic": "other"}, AGREES),
    (0, 5e-3, {"arithmetic": "other"}, IS_UNKNOWN),
    (1e-3, 0.1, {"arithmetic": "other"}, IS_MISLED),
    (1e-3, 2e-3, {"arithmetic": "other", "size": 1e-3}, AGREES),
    # Other noise excuses a difference, unless it has had no effect before.
    (0, 0, {"noisy": [1, 2, 4]}, AGREES),
    (1e-2, 1e-2, {"noisy": [1, 2, 4]}, IS_UNKNOWN),
    (0, 0.1, {"noisy": [4]}, IS_UNKNOWN),
    (0, 0.1, {"noisy": [1, 2, 4]}, IS_MISLED)])
def test_only_a_difference_without_another_cause_is_blamed_on_a_skip(
        first, last, options, finding):
    assert find(first, last, **options) is finding


def test_gradients_agree_however_a_processor_adds_them_up():
    torch = pytest.importorskip("torch", reason="needs: torch")
    from ebsp._skip.agreement import _measure_gradients
    x = torch.randn(20_000_000, generator=torch.Generator().manual_seed(0))
    exact = float(x.abs().sum(dtype=torch.float64))
    assert _measure_gradients([x])[0] == pytest.approx(exact, rel=1e-6)
    clipped_exactly = exact / float(x.square().sum(dtype=torch.float64)) ** 0.5
    size, rounding = _measure_gradients([x / x.norm()])
    assert size == pytest.approx(clipped_exactly, rel=rounding)
    assert rounding < 1e-2
