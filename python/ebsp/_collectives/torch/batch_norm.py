# SPDX-License-Identifier: Apache-2.0
"""Gives BatchNorm the statistics of the whole mini-batch where that is cut."""
from __future__ import annotations

from typing import Any

import torch
from torch import Tensor
from torch.nn import SyncBatchNorm

from ... import _abi, _process
from ..._group.events import Epoch, Listener
from ..._group.group import Group
from ..._group.meetings import Meetings
from ..._group.passes import Passes
from ..._patch import batch_norm, pytorch
from ..._state.torch.tensors import Tensors
from ..._sync.calls import Collectives
from ..._sync.torch.gradients import Gradients
from .norm_calls import NormCalls
from .norm_cost import NormCost

_BY_SHARE = "BatchNorm normalizes each share by itself"


class BatchNorm(Listener):
    def __init__(self, group: Group, collectives: Collectives, passes: Passes,
                 tensors: Tensors, gradients: Gradients,
                 meetings: Meetings) -> None:
        self._group, self._collectives = group, collectives
        self._passes, self._gradients = passes, gradients
        self.calls = NormCalls(group, [tensors.whole],
                               gradients.get_pass_factor, meetings)
        self.cost = NormCost(group, all(x.type == "cpu"
                                        for x in tensors.devices))
        self._is_explicit = False  # the layer under way is a SyncBatchNorm

    def watch(self) -> None:
        batch_norm.replace(self._normalize,
                           _process.get_batch_norm() == "sync")
        pytorch.replace_sync_batch_norm(self._run_explicit)
        pytorch.wrap_backward(self._backward)

    def _run_explicit(self, plain: Any, layer: Any, x: Tensor) -> Any:
        self._is_explicit = True
        try:
            return plain(layer, x)
        finally:
            self._is_explicit = False

    def _normalize(self, call: batch_norm.Call) -> Tensor | None:
        """The last member of a cut goes the same way as with the others, since
        an activation checkpoint has to repeat its forward pass exactly."""
        cut = self._collectives.find_in_hand()
        if cut and self._gradients.get_pass_factor() is not None:
            cut = self._passes.current.cut
        if not (cut and self.calls.can_call()):
            return None
        self.calls.note_seen(call)
        if cut.is_undivided:
            return None
        if self._collectives.needs_several_passes:
            self._group.differ(_BY_SHARE, "the workers have no room for a "
                               "whole mini-batch, so make that smaller")
        return self.normalize_share(call, cut.key, cut.count)

    def normalize_share(self, call: batch_norm.Call, key: int,
                        samples: int) -> Tensor | None:
        """See NormCalls.normalize. None leaves the share to PyTorch."""
        y = (self.calls.normalize(call, key, samples, self._confirm)
             if self._spans() else None)
        if y is None:
            self.note_local()
        return y

    def note_local(self) -> None:
        if self.cost.is_chosen:
            self._group.judge(_abi.REPORT_DIFFERENT, _BY_SHARE)
        else:
            self._group.differ(
                _BY_SHARE, "its round trips would slow the run; "
                "`--batch-norm sync` makes it exact")

    def _spans(self) -> bool:
        return self._is_explicit or not self.cost.is_local

    def _confirm(self) -> bool:
        self.cost.look(sum(x.training and not isinstance(x, SyncBatchNorm)
                           for x in self.calls.layers))
        return self._spans()

    def answer(self) -> None:
        """The share has no loss, but its samples go into the others' losses.
        """
        if handles := self.calls.take_handles():
            torch.autograd.backward(handles)

    def _backward(self, own: Any, tensors: Any, *args: Any,
                  **options: Any) -> None:
        """A constant stands for the loss of a share that has none."""
        n_reduced = self._gradients.n_reduced
        if getattr(tensors, "is_leaf", False) and tensors.requires_grad:
            with tensors.register_hook(lambda _: self.answer()):
                own(tensors, *args, **options)
        else:
            self.calls.take_handles()
            own(tensors, *args, **options)
        if self._gradients.n_reduced > n_reduced:
            self.calls.report()

    def on_step(self) -> None:
        self.calls.report()

    def on_epoch(self, what: Epoch) -> None:
        self.calls.take_handles()
