# SPDX-License-Identifier: Apache-2.0
"""Which random numbers the verdict names."""
import random
from types import SimpleNamespace

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._checks.torch.noise import Noise  # noqa: E402
from ebsp._data.torch.generators import TorchGenerators  # noqa: E402


def find_sources(draw=int, layer=torch.nn.ReLU, processes=0, epochs=(0, 0)):
    noise = Noise(TorchGenerators())
    for epoch in epochs:
        draw()
        noise.look(torch.nn.Sequential(layer()),
                   SimpleNamespace(num_workers=processes), epoch)
    return noise.sources


def test_a_script_without_noise_has_no_source():
    assert find_sources() == []


@pytest.mark.parametrize("draw", [random.random, lambda: torch.rand(1)])
def test_what_is_drawn_between_two_passes_is_noise(draw):
    assert find_sources(draw) == ["the random numbers that its steps draw"]


def test_the_shuffle_between_two_epochs_is_no_noise():
    assert find_sources(random.random, epochs=(0, 1)) == []


def test_dropout_explains_what_is_drawn():
    assert find_sources(random.random, torch.nn.Dropout) == [
        "the random numbers of dropout"]


def test_the_processes_of_a_loader_may_draw():
    assert find_sources(processes=1) == [
        "any random numbers that its loader draws"]
