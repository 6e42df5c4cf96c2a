# SPDX-License-Identifier: Apache-2.0
"""What one worker's evaluation has changed, repeated in another."""
from collections import defaultdict
from types import SimpleNamespace

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp._state.torch import changes  # noqa: E402
from fakes import send  # noqa: E402


def make_module(own):
    module = torch.nn.Sequential(torch.nn.Linear(1, 1))
    module[0].register_buffer("total", torch.zeros(()))
    module.outputs, module.helper = [], SimpleNamespace(n=0, parent=module)
    module.logs = defaultdict(lambda: defaultdict(list), train={"x": [own]})
    return module


def test_only_what_has_changed_is_repeated():
    one, other = make_module(1), make_module(2)
    outputs, watch = other.outputs, changes.Changes([one])
    one[0].total += 3
    one.outputs.append({"y": torch.ones(2)})
    one.helper.n = 4
    one.logs["eval"]["x"].append(5)
    changes.repeat(send(watch.collect()), [other], torch.device("cpu"))
    assert (other[0].total, other.helper.n) == (3, 4)
    assert other.outputs is outputs and outputs[0]["y"].tolist() == [1, 1]
    assert other.logs == {"train": {"x": [2]}, "eval": {"x": [5]}}
    assert isinstance(other.logs["eval"], defaultdict)
    assert not one[0].weight.equal(other[0].weight)


@pytest.mark.parametrize("change", [
    lambda x: x.outputs.append(object()), lambda x: x.logs.clear(),
    lambda x: setattr(x, "helper", SimpleNamespace(n=0, parent=x))])
def test_a_change_that_cannot_travel_is_noticed(change):
    module = make_module(1)
    watch = changes.Changes([module])
    assert watch.collect() == []
    change(module)
    assert watch.collect() is None
