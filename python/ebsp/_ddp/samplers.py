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

_RANKS = "rank", "global_rank", "process_index"
_SIZES = "num_replicas", "world_size", "num_processes"


def _find_name(sampler: Any, names: tuple[str, ...]) -> str:
    """That of an attribute with a number, which may be private."""
    return next((x for name in names for x in (f"_{name}", name)
                 if isinstance(getattr(sampler, x, None), int)), "")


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
    elif (isinstance(batches, BatchSampler)
          and _find_name(batches.sampler, _RANKS)
          and (size := _find_name(batches.sampler, _SIZES))):
        ranks = getattr(batches.sampler, size)
    else:
        return ("the loader has no mini-batches from a sampler with a rank "
                "and a world_size, such as a DistributedSampler")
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
        name = _find_name(sampler, _RANKS)
        samplers = [sampler if rank == getattr(sampler, name)
                    else _change(sampler, **{name: rank}) for rank in ranks]
    return [iter(_change(batches, sampler=x)) for x in samplers]
