# SPDX-License-Identifier: Apache-2.0
"""The tensors that travel where whole steps are dealt."""
from __future__ import annotations

from typing import Any, Sequence

import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from ... import _nested
from ..._state.torch.table import Table, list_parameters
from ..torch.table import describe_constants


def _list_trained(opt: Optimizer) -> list[Tensor]:
    """An adversarial training freezes each model during the other's pass."""
    parameters = list_parameters(opt)
    return [x for x in parameters if x.requires_grad] or parameters


class StepTable(Table):
    def __init__(self, models: Sequence[nn.Module],
                 optimizers: Sequence[Optimizer]) -> None:
        self._stepped = {x for opt in optimizers for x in _list_trained(opt)}
        super().__init__(
            models[0] if len(models) == 1 else nn.ModuleList(models),
            optimizers)
        self._models = models
        self._held_back = [x for x in self._list_optimized()
                           if x not in self._stepped]

    def describe_constants(self) -> dict[str, Any]:
        """A script that has loaded another checkpoint of its own counts its
        steps from there. The state of one parameter shows that."""
        states = [opt.state.get(x, {}) for opt in self._optimizers
                  for x in _list_trained(opt)[:1]]
        return describe_constants(list(self.frozen.values()),
                                  list(_nested.find(states, torch.is_tensor)))

    def is_training(self) -> bool:
        return any(model.training for model in self._models)

    def has(self, parameter: Tensor) -> bool:
        return parameter in self._stepped

    def adopt(self, opt: Optimizer) -> bool:
        """Returns whether a new optimizer trains only what travels."""
        return self._stepped.issuperset(_list_trained(opt))

    def has_grown(self) -> bool:
        """Whether the script has unfrozen or added a parameter."""
        return any(x.requires_grad for x in self._held_back) or (
            self._count_optimized() != self._n_optimized
            and not all(map(self.adopt, self._optimizers)))

    def _add_parameter(self, name: str, tensor: Tensor) -> None:
        if tensor not in self._stepped:
            self.frozen[name] = tensor
        elif tensor.is_complex():
            self._refuse(tensor, "is not a dense tensor of real numbers")
        else:
            self._add_trained(name, tensor)
