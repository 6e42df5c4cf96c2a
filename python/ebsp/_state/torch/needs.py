# SPDX-License-Identifier: Apache-2.0
"""Estimates the memory of a training before its optimizers have any state."""
from __future__ import annotations

import re
from typing import Any, Mapping

from torch import Tensor
from torch.optim import Optimizer

from ... import _abi
from ..._client.client import Client
from ..._client.needs import tell_needs
from ..._device.memory import is_main_memory
from .table import Table


def _count_bytes(x: Tensor) -> int:
    return x.numel() * x.element_size()


def _count_moments(group: Mapping[str, Any]) -> int:
    """These are the settings of Adam, RMSprop, SGD and their relatives."""
    return (2 * ("betas" in group) + ("alpha" in group)
            + sum(bool(group.get(key)) for key in ("amsgrad", "momentum")))


def guess_states(opt: Optimizer) -> dict[Tensor, int]:
    """Returns the bytes that the optimizer will keep for each parameter."""
    bits = re.search(r"(\d+)bit", type(opt).__name__)
    return {x: _count_moments(group) * (
                x.numel() * int(bits[1]) // 8 if bits else _count_bytes(x))
            for group in opt.param_groups for x in group["params"]}


def tell(client: Client, table: Table, optimizers: list[Optimizer]) -> None:
    moments = {x: n for opt in optimizers
               for x, n in guess_states(opt).items()}
    stepped = {x for opt in optimizers for x in opt.state}
    state = sum(map(_count_bytes, table.get_buffers()))
    gradient = on_host = growth = 0
    for x in table.trained:
        size, moment = _count_bytes(x), moments.get(x, 0)
        state += size + moment
        gradient += size
        if is_main_memory(x.device):
            on_host += size
            growth += size * (x.grad is None) + moment * (x not in stepped)
    tell_needs(client, state, on_host, growth)
    client.report(_abi.REPORT_GRADIENT_SIZE, samples=gradient)
