# SPDX-License-Identifier: Apache-2.0
"""Gives BatchNorm the running statistics of the script alone.

Each call multiplies them by a factor, and adds what its mini-batch gives. So
does a whole *block* of neighbouring mini-batches. Each member tells what its
blocks would add to any statistics, and all apply them in their order. A
forward pass that does not count is taken back.
"""
from __future__ import annotations

from dataclasses import dataclass
from operator import itemgetter
from typing import Any, Collection, NamedTuple

import torch
from torch import Tensor

from ..._group.group import Group
from ..._patch import pytorch
from ..._state.torch.tensors import Tensors


class _Values(NamedTuple):
    numbers: Tensor  # the means and variances of all layers
    counts: Tensor  # the calls of each layer so far

    def on_cpu(self) -> _Values:
        return _Values(self.numbers.cpu().double(), self.counts.cpu())


@dataclass
class _Block:
    batches: range
    start: _Values
    end: _Values


def _join(tensors: list[Tensor]) -> Tensor:
    device = tensors[0].device
    return torch.cat([x.detach().to(device).reshape(-1) for x in tensors])


class Statistics:
    def __init__(self, group: Group, tensors: Tensors) -> None:
        self._group, self._tensors = group, tensors
        self._layers: list[Any] = []  # that change their statistics now
        self._blocks: list[_Block] = []  # own ones, since the last all-reduce
        self._is_open = False  # the last of these has the mini-batch in hand
        self._held: _Values | None = None  # before a pass that does not count

    def _list_buffers(self) -> tuple[list[Tensor], list[Tensor]]:
        return ([y.data for x in self._layers
                 for y in (x.running_mean, x.running_var)],
                [x.num_batches_tracked.data for x in self._layers])

    def _read(self) -> _Values | None:
        return _Values(*map(_join, self._list_buffers())
                       ) if self._layers else None

    def _write(self, values: _Values) -> None:
        for buffers, joined in zip(self._list_buffers(), values):
            parts = joined.to(buffers[0].device).split_with_sizes(
                [x.numel() for x in buffers])
            pytorch.copy_all(buffers, [x.view(y.shape)
                                       for x, y in zip(parts, buffers)])

    # ---- the passes ----

    def begin_window(self) -> None:
        modules = dict.fromkeys(x.module for x in self._tensors.places)
        self._layers = [
            x for x in modules if pytorch.has_running_statistics(x)
            and getattr(x, "num_batches_tracked", None) is not None]
        self._blocks, self._held, self._is_open = [], None, False

    def begin_batch(self, batch: int, is_own: bool) -> None:
        last = self._blocks[-1] if self._is_open else None
        if is_own and last and batch == last.batches.stop:
            last.batches = range(last.batches.start, batch + 1)
        elif now := self._end_block():
            self._held = None if is_own else now
            self._is_open = is_own
            if is_own:
                self._blocks.append(_Block(range(batch, batch + 1), now, now))

    def _end_block(self) -> _Values | None:
        if (now := self._read()) and self._is_open:
            self._blocks[-1].end = now
        return now

    def take_back(self) -> None:
        """A forward pass that does not count has ended."""
        if self._held:
            self._write(self._held)

    def note_repetition(self) -> None:
        """Another member will repeat a pass that has changed them here."""
        if self._layers:
            self._group.note_other_statistics()

    # ---- the all-reduce ----

    def describe(self) -> Any:
        """Comes before an all-reduce, and the result goes to `compose`."""
        if self._group.size < 2 or not (now := self._end_block()):
            return None
        first = (self._blocks[0].start if self._blocks else now).on_cpu()
        return [list(first) if self._group.leads else None,
                list(map(self._describe_block, self._blocks))]

    def _describe_block(self, block: _Block) -> list[Any]:
        start, end = block.start.on_cpu(), block.end.on_cpu()
        counts = end.counts - start.counts
        # InstanceNorm does not count its calls.
        calls = counts + len(block.batches) * (counts == 0) * torch.tensor([
            x.training and not pytorch.is_batch_norm(x) for x in self._layers])
        kept, scale = self._find_factors(start.counts, calls)
        added = (end.numbers - kept * start.numbers) / scale
        return [block.batches.start, added.float(), calls, counts]

    def compose(self, own: Any, ranks: Collection[int | None]) -> None:
        """Comes after an all-reduce that has the passes of these ranks. The
        mini-batch in hand may have further passes."""
        group = self._group
        if self._layers and {*ranks} - {group.lead} and group.size > 1:
            told = {rank: x for rank, x in group.gather(
                "the running statistics", own).items() if x}
            first, _ = told.get(group.lead, (None, None))
            if first and told.keys() >= {*ranks}:
                self._write(self._add(_Values(*first), [
                    x for _, blocks in told.values() for x in blocks]))
            elif group.is_active:
                group.note_other_statistics()
        if now := self._read():
            self._held = self._held and now
            self._blocks = [_Block(range(x.batches.stop, x.batches.stop), now,
                                   now) for x in self._blocks[-1:]
                            if self._is_open]

    def _add(self, first: _Values, blocks: list[Any]) -> _Values:
        numbers, counts = first
        for _, added, calls, n in sorted(blocks, key=itemgetter(0)):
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
        sizes = torch.tensor([2 * len(x.running_mean) for x in self._layers])
        kept, scale = torch.tensor(factors, dtype=torch.float64
                                   ).repeat_interleave(sizes, 0).unbind(1)
        return kept, scale
