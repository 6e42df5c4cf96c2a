# SPDX-License-Identifier: Apache-2.0
"""BatchNorm over the samples of all ranks, for --batch-norm sync.

Only the passes of DDP span the ranks. Elsewhere one rank may run the model
while the others wait in a call of torch.distributed.
"""
from __future__ import annotations

from typing import TYPE_CHECKING, Any

from torch import Tensor

from .. import _abi
from .._collectives.torch.norm_calls import NormCalls
from .._patch import batch_norm, ddp, pytorch

if TYPE_CHECKING:
    from .rank import Rank


class BatchNorm:
    def __init__(self, rank: Rank) -> None:
        self._rank = rank
        self._model: list[Any] = []  # of the last forward pass
        self._calls = NormCalls(rank.group, self._model, self._get_factor)
        self._is_in_forward = self._is_in_backward = False

    def watch(self) -> None:
        batch_norm.replace(self._normalize, breaks_graphs=True)
        ddp.wrap_forward(self._forward)
        pytorch.wrap_backward(self._backward)

    def _forward(self, own: Any, model: Any, *args: Any, **kwargs: Any) -> Any:
        self._model[:], self._is_in_forward = [model], True
        try:
            return own(model, *args, **kwargs)
        finally:
            self._is_in_forward = False

    def _backward(self, own: Any, *args: Any, **options: Any) -> None:
        before, self._is_in_backward = self._is_in_backward, True
        try:
            own(*args, **options)
        finally:
            self._is_in_backward = before
        self._calls.report()

    def _get_factor(self) -> float | None:
        return self._rank.find_weight() if self._is_in_backward else None

    def _normalize(self, call: batch_norm.Call) -> Tensor | None:
        """An activation checkpoint runs layers in the backward pass."""
        group = self._rank.group
        if not (self._is_in_forward or self._is_in_backward and self._model
                ) or group.size == 1 or not self._calls.can_call():
            return None
        if (self._rank.is_uneven
                or self._model[0].process_group.size() != group.size):
            group.warn("--batch-norm sync has no effect under Join, or if DDP "
                       "does not span all ranks: each rank normalizes its own "
                       "samples, so keep its mini-batch large enough")
            return None
        group.judge(_abi.REPORT_DIFFERENT,
                    "BatchNorm normalizes over all ranks")
        y = self._calls.normalize(call, group.count_steps(), len(call.x))
        self._calls.take_handles()  # DDP needs a loss from every rank
        return y
