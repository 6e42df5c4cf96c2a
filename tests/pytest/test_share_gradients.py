# SPDX-License-Identifier: Apache-2.0
"""The watch on hooks that get the gradient of a share."""
from unittest.mock import Mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._patch import pytorch  # noqa: E402


def test_a_hook_that_does_not_fire_is_wrapped_once() -> None:
    weight = torch.nn.Parameter(torch.ones(3))
    weight.register_hook(lambda g: g)
    wrapper = Mock(side_effect=lambda hook, g: hook(g))
    for _ in range(3):
        pytorch.wrap_hooks_once(weight, wrapper)
    weight.sum().backward()
    wrapper.assert_called_once()
