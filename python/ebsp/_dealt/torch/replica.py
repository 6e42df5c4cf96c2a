# SPDX-License-Identifier: Apache-2.0
"""Copies between the tensors of a module and the vectors of the run."""
from __future__ import annotations

from ctypes import c_uint8

import torch
from torch import Tensor

from ..._client.client import Client
from ..._device.memory import memory_for
from ..._patch import pytorch
from ..._state.torch.table import Table, list_devices


def keep_digits(own: Tensor, given: Tensor) -> Tensor:
    """`given`, except where it is only `own` rounded to float32."""
    if own.is_floating_point() and own.dtype != torch.float64:
        return given
    given = given.to(own.device)
    other = given if own.is_floating_point() else given.round()
    return torch.where(own.float() == given, own, other.to(own.dtype))


class Replica:
    """See ebsp._dealt.worker.Replica. The outgoing vector holds the mark."""

    def __init__(self, client: Client, table: Table) -> None:
        self._client = client
        self._table = table
        self._steps_done = 0  # of the run, at the last push
        self._memory = memory_for(client, *list_devices(table.trained))
        self._trained = self._memory.outgoing[:len(table.trained)]
        self._buffers = self._memory.outgoing[len(table.trained):]
        self._absent = client.done.absent = (c_uint8 * len(table.entries))()
        # The fused kernel that copies a list serves one type.
        types = {x.dtype for x in table.trained + table.get_buffers()}
        self._copy_list = (pytorch.copy_all
                           if len(types) == 1 and torch.float64 not in types
                           else None)

    def read(self, address: int, is_in_pass: bool = False) -> None:
        """Autograd refuses a pass if it sees that its parameters change."""
        tensors = self._table.trained + self._table.get_buffers()
        tensors = [x.data for x in tensors] if is_in_pass else tensors
        values = list(self._memory.receive(address))
        for i in range(len(self._trained), len(tensors)):
            values[i] = keep_digits(tensors[i], values[i])
        self._copy(tensors, values)

    def find_change(self, address: int) -> str | None:
        for entry, tensor, view in zip(self._table.entries,
                                       self._table.trained,
                                       self._memory.receive(address)):
            given = view.to(tensor)
            if not (tensor.equal(given) or torch.allclose(
                    tensor.detach().float(), given.float(), atol=1e-6)):
                return entry.name
        return None

    def write_values(self) -> None:
        self.mark()
        self._send()

    def mark(self) -> None:
        self._copy(self._trained, self._table.trained)

    def write_movement(self, factor: float) -> None:
        for i, view in enumerate(self._trained):
            value = self._table.trained[i].detach().to(view.device)
            torch.sub(value, view, out=view)
            if factor != 1:
                view.mul_(factor)
            self._absent[i] = False
        self._send()

    def write_gradients(self) -> None:
        views, gradients = [], []
        for i, view in enumerate(self._trained):
            gradient = self._table.trained[i].grad
            self._absent[i] = gradient is None
            if gradient is None:
                continue
            if gradient.is_sparse:
                view.zero_().add_(gradient.detach().to(view))
            else:
                views.append(view)
                gradients.append(gradient)
        self._copy(views, gradients)
        self._send()

    def _send(self) -> None:
        self._table.check_step()
        self._copy(self._buffers, self._table.get_buffers())
        if n := self._table.n_kept:
            self._absent[-n:] = [self._has_lagged()] * n
        self._memory.send()

    def _has_lagged(self) -> bool:
        """Was this worker slower than the mean? Its average of weights would
        then replace one that has seen more steps."""
        order, own = self._client.order, max(self._client.done.steps, 1)
        before, self._steps_done = self._steps_done, order.steps_done
        return bool(0 < order.workers * own < order.steps_done - before)

    def _copy(self, targets: list[Tensor], sources: list[Tensor]) -> None:
        if not targets:
            return
        with torch.no_grad():
            if self._copy_list:
                self._copy_list(targets, sources)
            else:
                for target, source in zip(targets, sources):
                    target.copy_(source)
