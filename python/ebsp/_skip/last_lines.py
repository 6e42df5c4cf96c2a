# SPDX-License-Identifier: Apache-2.0
"""Keeps what the script has when it leaves its loop.

The final state is taken behind the last lines. By then the variables of the
training's function are gone, and the model may be the best one in place of the
last. A script that runs these lines again, or trains on, needs both as the
loop has left them.
"""
from __future__ import annotations

from typing import Any

import torch
from torch import Tensor

from .._state.torch import dense
from .._state.torch.replica import Replica


def _copy(x: Tensor) -> Tensor:
    """The last lines may need the memory of the device."""
    return dense.copy(x, torch.device("cpu"))


class Left:
    def __init__(self, replica: Replica, variables: dict[str, Any]) -> None:
        self._replica = replica
        self._generators = replica.generators.save()
        self._values = list(map(_copy, replica.list_values()))
        self.variables = {**variables, "tensors": [
            (path, x if x is None else _copy(x))
            for path, x in variables["tensors"]]}

    def save(self) -> dict[str, Any]:
        """Has only the values that the last lines have changed."""
        pairs = enumerate(zip(self._values, self._replica.list_values()))
        return {"generators": self._generators,
                "values": {i: old for i, (old, new) in pairs
                           if old.dtype != new.dtype
                           or not old.equal(new.cpu())}}
