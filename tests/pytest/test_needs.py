# SPDX-License-Identifier: Apache-2.0
"""The memory that the join foresees, against what the first step allocates."""
from functools import partial
from unittest import mock

import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from torch.optim import SGD, AdamW, RMSprop  # noqa: E402

from ebsp import _abi  # noqa: E402
from ebsp._client.needs import _count_private_bytes  # noqa: E402
from ebsp._patch.pytorch import measure_all  # noqa: E402
from ebsp._state.torch.needs import guess_states, tell  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
@pytest.mark.parametrize("make", [
    SGD, partial(SGD, momentum=0.9), AdamW, partial(AdamW, amsgrad=True),
    RMSprop, partial(RMSprop, momentum=0.9)])
def test_the_guess_is_the_state_of_the_first_step(make, dtype):
    x = torch.ones(100, dtype=dtype, requires_grad=True)
    opt = make([x], lr=0.1)
    guessed = guess_states(opt)[x]
    x.sum().backward()
    opt.step()
    assert guessed == sum(v.numel() * v.element_size()
                          for v in opt.state[x].values()
                          if torch.is_tensor(v) and v.dim())


def test_the_state_has_the_buffers_that_may_be_averaged():
    model = torch.nn.Linear(10, 1, bias=False)
    model.register_buffer("table", torch.ones(100))
    model.register_buffer("codes", torch.ones(1000, dtype=torch.int32))
    tell(client := mock.Mock(), Tensors(model, []), [])
    client.report.assert_any_call(_abi.REPORT_STATE_SIZE, samples=440)


@pytest.mark.parametrize("is_integrated", [0, 1])
def test_an_integrated_gpu_takes_main_memory(is_integrated):
    x = mock.Mock(device=torch.device("cuda:0"), grad=None,
                  numel=lambda: 10 ** 12, element_size=lambda: 4)
    client, card = mock.Mock(), mock.Mock(is_integrated=is_integrated)
    with mock.patch("torch.cuda.get_device_properties", return_value=card):
        tell(client, mock.Mock(trained=[x], get_buffers=list), [])
    told = {x.args[0]: x.kwargs["samples"] for x in client.report.mock_calls}
    assert told[_abi.REPORT_OWN_MEMORY] // 10 ** 12 == 8 * is_integrated


def test_measuring_gradients_of_16_bits_leaves_no_copy_in_the_heap():
    gradients = [torch.full((300_000,), -2, dtype=torch.bfloat16)
                 for _ in range(100)]
    before = _count_private_bytes()
    assert measure_all(gradients).tolist() == [600_000] * 100
    assert _count_private_bytes() - before < 30e6
