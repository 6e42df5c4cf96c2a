# SPDX-License-Identifier: Apache-2.0
"""Gathers of a row for each sample, for which PyTorch needs equal shares.

The gather of accelerate returns one tensor, so its rows can be padded on the
way. A script that calls torch.distributed itself may go on to find its own
rows by its rank, so its mini-batches are not cut.
"""
from __future__ import annotations

from typing import TYPE_CHECKING, Any, Callable

import torch
import torch.distributed as dist
from torch import Tensor

if TYPE_CHECKING:
    from .rank import Rank

_OBSTACLE = "the script gathers rows of equal size with torch.distributed"


class Gathers:
    def __init__(self, rank: Rank) -> None:
        self._rank = rank
        self._is_inside = False  # of a gather that is looked after already

    def pad(self, gather: Callable[[Tensor], Tensor], x: Tensor) -> Tensor:
        """Takes the place of accelerate's gather of one tensor."""
        self._is_inside = True
        try:
            if not (self._rank.has_cut and x.dim()):
                return gather(x)
            counts = gather(torch.tensor([len(x)], device=x.device)).tolist()
            most = max(counts)
            filler = x.new_zeros(most - len(x), *x.shape[1:])
            rows = gather(torch.cat([x.detach(), filler]))
            return torch.cat([rows[i * most:i * most + n]
                              for i, n in enumerate(counts)])
        finally:
            self._is_inside = False

    def watch(self, x: Any, group: Any) -> None:
        """Comes before each gather of torch.distributed."""
        if (self._is_inside or not isinstance(x, Tensor) or not x.dim()
                or dist.get_world_size(group) != self._rank.group.size):
            return
        batch, divider = self._rank.find_in_hand(), self._rank.divider
        if not batch:
            return
        if batch.is_cut:
            shapes = self._rank.group.gather("a gather", str(x.shape))
            if len(set(shapes.values())) > 1:
                self._rank.group.fail(
                    f"{_OBSTACLE}, but the ranks have unequal shares: use "
                    "-p bsp without --max-batch, or the gather of accelerate")
        elif batch.size > 1 and any(n and n % batch.size == 0
                                    for n in x.shape):
            divider.obstacle = _OBSTACLE
