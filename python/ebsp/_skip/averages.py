# SPDX-License-Identifier: Apache-2.0
"""Loads the moving averages of a checkpoint that has no variables.

It has them under the names of their classes, each as the tensors of its
`state_dict` that are counters or have the shapes of the model's.
"""
from __future__ import annotations

import torch
from torch import Tensor

from .. import _nested
from .._follow.parts import list_outermost
from .._patch import python
from .._state.torch.tensors import Tensors


def load(stored: dict[str, list[Tensor]], model: Tensors) -> None:
    shapes = {x.shape for x in (*model.trained, *model.get_buffers())}
    trained = {0, *(x.data_ptr() for x in model.whole.parameters()),
               *(x.data_ptr() for x in model.whole.buffers())}
    for holder in list_outermost(python.find_objects(
            lambda kind: kind.__name__ in stored
            and hasattr(kind, "load_state_dict"))):
        given = stored[type(holder).__name__]
        own = [x for x in _nested.find(holder.state_dict(), torch.is_tensor)
               if (x.shape in shapes or x.numel() == 1)
               and x.data_ptr() not in trained]
        if [x.shape for x in own] == [x.shape for x in given]:
            for x, values in zip(own, given):
                x.data.copy_(values)
