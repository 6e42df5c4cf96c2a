# SPDX-License-Identifier: Apache-2.0
"""The samplers whose mini-batches can be cut anew, and what they give to the
other ranks."""
from __future__ import annotations

import copy
import itertools
import sys
from typing import Any, Iterator

from torch.distributed import get_world_size
from torch.utils.data import BatchSampler, DistributedSampler


def _is_shard(batches: Any) -> bool:
    accelerate = sys.modules.get("accelerate.data_loader")
    return isinstance(batches, getattr(accelerate, "BatchSamplerShard", ()))


def _change(x: Any, **changes: object) -> Any:
    changed = copy.copy(x)
    vars(changed).update(changes)
    return changed


def find_obstacle(loader: Any) -> str | None:
    """Says why the ranks may not exchange the loader's numbers of samples."""
    batches = loader.batch_sampler
    if _is_shard(batches):
        ranks = batches.num_processes
    elif isinstance(batches, BatchSampler) and isinstance(batches.sampler,
                                                          DistributedSampler):
        ranks = getattr(batches.sampler, "num_replicas", 0)
    else:
        return "the loader has no mini-batches from a DistributedSampler"
    if ranks != get_world_size():
        return "the sampler does not divide the samples among all ranks"
    if not getattr(loader, "in_order", True):
        return "the loader has in_order=False"
    return None


def is_plain(batches: Any) -> bool:
    """Whether drawing for other ranks is sure to have no side effect."""
    return _is_shard(batches) or (
        type(batches).__iter__ is BatchSampler.__iter__
        and type(batches.sampler).__iter__ is DistributedSampler.__iter__)


class _Drawn:
    """Stands in for a sampler, and gives what that one has drawn."""

    def __init__(self, sampler: Any, lists: Iterator[Any]) -> None:
        self._lists = lists
        self.batch_size = getattr(sampler, "batch_size", None)

    def __iter__(self) -> Iterator[list[Any]]:
        return map(list, self._lists)


def draw_for_all(batches: Any) -> list[Iterator[Any]]:
    """Begins an epoch of a batch sampler, as each rank in turn would."""
    ranks = range(get_world_size())
    if _is_shard(batches):
        whole = batches.batch_sampler
        return [iter(_change(batches, process_index=rank,
                             batch_sampler=_Drawn(whole, lists)))
                for rank, lists in enumerate(itertools.tee(whole, len(ranks)))]
    sampler = batches.sampler
    if is_plain(batches):  # one shuffle serves for all ranks
        order = list(_change(sampler, rank=0, num_replicas=1,
                             num_samples=sampler.total_size))
        samplers = [order[rank::len(ranks)] for rank in ranks]
    else:
        samplers = [sampler if rank == sampler.rank
                    else _change(sampler, rank=rank) for rank in ranks]
    return [iter(_change(batches, sampler=x)) for x in samplers]
