# SPDX-License-Identifier: Apache-2.0
"""Warns if a backward pass reaches a parameter that only an optimizer has
which was not joined. Each worker would train it on its own shares."""
from __future__ import annotations

from typing import Any, Sequence

from torch import Tensor
from torch.optim import Optimizer
from torch.utils.hooks import unserializable_hook

from ... import _advice
from ..._group.events import Listener
from ..._group.group import Group
from ..._group.passes import Pass
from ..._patch import names
from ..._patch.python import find_instances


class Strangers(Listener):
    def __init__(self, group: Group, joined: Sequence[Tensor]) -> None:
        """`joined` grows if the script unfreezes or adds parameters."""
        self._group, self._joined = group, joined
        self._n_joined = -1  # at the last search
        self._hooks: list[Any] = []
        names.on_undo(self._forget)

    def on_backward(self, coming: Pass, losses: Any) -> None:
        """The search takes as long as a step, and all run the same script. So
        only the lead searches, which is seldom the one that the others await.
        """
        if self._n_joined != len(self._joined):
            self._forget()
            if self._group.size > 1 and self._group.leads:
                self._search()

    def _search(self) -> None:
        group, self._n_joined = self._group, len(self._joined)

        def warn(gradient: Tensor) -> None:
            group.differ(
                f"a parameter of the shape {list(gradient.shape)} is trained "
                "by an optimizer that has not joined the run",
                "create all optimizers before the training"
                if _advice.is_unchanged() else
                "pass a list of all optimizers to ebsp.join")

        known = set(self._joined)
        for opt in find_instances(Optimizer):
            for param_group in vars(opt).get("param_groups", ()):
                for tensor in param_group["params"]:
                    if tensor.requires_grad and tensor not in known:
                        self._hooks.append(
                            tensor.register_hook(unserializable_hook(warn)))

    def _forget(self) -> None:
        """Those parameters may be joined now, or in the next training."""
        while self._hooks:
            self._hooks.pop().remove()
