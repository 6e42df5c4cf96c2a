# SPDX-License-Identifier: Apache-2.0
"""Which labels make a cross entropy divide by another number than theirs."""
import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._patch.losses import Labels  # noqa: E402


@pytest.mark.parametrize("shape", [(), (4,), (2000,), (3, 5)])
def test_an_ignored_label_is_found_in_any_shape(shape):
    target = torch.zeros(shape, dtype=torch.long)
    assert not Labels(target, None, -100).is_special()
    target.view(-1)[-1] = -100
    assert Labels(target, None, -100).is_special()


@pytest.mark.parametrize("shape", [(0,), (0, 5)])
def test_no_labels_have_no_ignored_one(shape):
    target = torch.zeros(shape, dtype=torch.long)
    assert not Labels(target, None, -100).is_special()


def test_weights_and_another_ignored_class_always_count():
    target = torch.ones(4, dtype=torch.long)
    assert Labels(target, torch.ones(2), -100).is_special()
    assert Labels(target, None, 0).is_special()
