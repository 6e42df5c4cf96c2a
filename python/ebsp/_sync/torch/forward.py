# SPDX-License-Identifier: Apache-2.0
"""Tells ReadAhead where the forward pass is among the calls of ebsp.share."""
from __future__ import annotations

from typing import Any, Sequence

import torch
from torch.nn import Module

from ..._group.passes import Passes


class ForwardWatch:
    """A script that calls share between the forward and the backward pass
    reads ahead. Earlier calls are of one mini-batch, or were a peek."""

    def __init__(self, models: Sequence[Module], passes: Passes) -> None:
        self._models, self._passes = models, passes
        self._hooks: list[Any] = []
        self._n_before_forward = 0  # calls of share

    def begin(self) -> None:
        """The script calls share. Only the first pass is watched."""
        if not (self._hooks or self._passes.current.cut):
            self._hooks = [model.register_forward_pre_hook(self._note_forward)
                           for model in self._models]

    def end(self) -> None:
        """A backward pass begins."""
        if self._hooks:
            ahead = self._passes.ahead
            ahead.guess_lag(self._n_before_forward or len(ahead.pending))
        while self._hooks:
            self._hooks.pop().remove()

    def _note_forward(self, module: Module, inputs: Any) -> None:
        if torch.is_grad_enabled():
            self._n_before_forward = len(self._passes.ahead.pending)
