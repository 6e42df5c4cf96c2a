# SPDX-License-Identifier: Apache-2.0
"""Gives BatchNorm the running statistics of the script alone.

Each call multiplies them by a factor, and adds what its mini-batch gives. So
does a whole block of mini-batches. The lead has the first block, and the others
tell what theirs would add to any statistics. A forward pass that does not count
is taken back.
"""
from __future__ import annotations

from typing import Any, NamedTuple

import torch
from torch import Tensor

from .._patch import pytorch
from .._sync.group import Group
from .._sync.torch.tensors import Tensors


class _Values(NamedTuple):
    numbers: Tensor  # the means and variances of all layers
    counts: Tensor  # the calls of each layer so far


def _join(tensors: list[Tensor]) -> Tensor:
    device = tensors[0].device
    return torch.cat([x.detach().to(device).reshape(-1) for x in tensors])


class Statistics:
    def __init__(self, group: Group, tensors: Tensors) -> None:
        self._group, self._tensors = group, tensors
        self._layers: list[Any] = []  # that change their statistics now
        self._start: _Values | None = None  # before the own block
        self._held: _Values | None = None  # before a pass that does not count
        self._first = self._n_own = 0  # mini-batches of the own block
        self._is_own = False  # the mini-batch in hand

    def _list_buffers(self) -> tuple[list[Tensor], list[Tensor]]:
        return ([y.data for x in self._layers
                 for y in (x.running_mean, x.running_var)],
                [x.num_batches_tracked.data for x in self._layers])

    def _read(self) -> _Values | None:
        return _Values(*map(_join, self._list_buffers())
                       ) if self._layers else None

    def _write(self, values: _Values) -> None:
        for buffers, joined in zip(self._list_buffers(), values):
            parts = joined.to(buffers[0].device).split(
                [x.numel() for x in buffers])
            pytorch.copy_all(buffers, [x.view(y.shape)
                                       for x, y in zip(parts, buffers)])

    # ---- the passes ----

    def begin_window(self) -> None:
        modules = dict.fromkeys(x.module for x in self._tensors.places)
        self._layers = [x for x in modules
                        if pytorch.has_running_statistics(x)
                        and getattr(x, "num_batches_tracked", None) is not None]
        self._start, self._held, self._n_own = None, None, 0

    def begin_batch(self, batch: int, is_own: bool) -> None:
        self._is_own, self._held = is_own, None if is_own else self._read()
        if not self._n_own:
            self._start, self._first = self._read() if is_own else None, batch
        self._n_own += is_own

    def take_back(self) -> None:
        """A forward pass that does not count has ended."""
        if self._held:
            self._write(self._held)

    # ---- the all-reduce ----

    def describe(self) -> Any:
        """Comes before an all-reduce, and the result goes to `compose`."""
        start, now = self._start, self._read()
        if not now or self._group.size < 2:
            return None
        end = _Values(now.numbers.cpu().double(), now.counts.cpu())
        if self._group.leads:
            return list(end)
        if not start:
            return None
        start = _Values(start.numbers.cpu().double(), start.counts.cpu())
        counts = end.counts - start.counts
        # InstanceNorm does not count its calls.
        calls = counts + self._n_own * (counts == 0) * torch.tensor(
            [x.training and not pytorch.is_batch_norm(x) for x in self._layers])
        kept, scale = self._find_factors(start.counts, calls)
        added = (end.numbers - kept * start.numbers) / scale
        return [self._first, added.float(), calls, counts]

    def compose(self, own: Any, ranks: set[int], batch: int) -> None:
        """Comes after an all-reduce that has the passes of these ranks."""
        group = self._group
        if self._layers and ranks - {group.lead} and group.size > 1:
            told = group.gather("the running statistics", own)
            of_lead = told.pop(group.lead, None) or ()
            if len(of_lead) == 2 and ranks <= {group.lead, *told}:
                self._write(self._add(_Values(*of_lead), told))
            elif group.is_active:
                group.note_other_statistics()
        self._n_own = 0
        self.begin_batch(batch, self._is_own)  # which may have further passes
        self._n_own = 0

    def _add(self, of_lead: _Values, told: dict[int, Any]) -> _Values:
        numbers, counts = of_lead
        for _, added, calls, n in sorted(filter(None, told.values()),
                                         key=lambda x: x[0]):
            kept, scale = self._find_factors(counts, calls)
            numbers, counts = kept * numbers + scale * added, counts + n
        return _Values(numbers, counts)

    def _find_factors(self, before: Tensor,
                      calls: Tensor) -> tuple[Tensor, Tensor]:
        """Those of the old statistics and of what the calls add, for each
        number. Without a momentum the statistics are a plain mean."""
        factors = []
        for layer, n_old, n in zip(self._layers, before.tolist(),
                                   calls.tolist()):
            if layer.momentum is None and n:
                factors.append((n_old / (n_old + n), 1 / (n_old + n)))
            else:
                factors.append(((1 - (layer.momentum or 0)) ** n, 1))
        sizes = torch.tensor([2 * x.running_mean.numel() for x in self._layers])
        kept, scale = torch.tensor(factors, dtype=torch.float64
                                   ).repeat_interleave(sizes, 0).unbind(1)
        return kept, scale
