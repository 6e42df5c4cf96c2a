# SPDX-License-Identifier: Apache-2.0
"""The mini-batches of a DataLoader's iterator, as drawn or as cut anew."""
from __future__ import annotations

import itertools
import operator
import sys
from collections import deque
from typing import Any, Iterator, NamedTuple, Sequence

from torch.distributed import get_world_size
from torch.utils.data import BatchSampler, DistributedSampler

_MOST_PENDING = 4096  # a loop that evaluates never computes any


class Batch(NamedTuple):
    """This rank's part of the samples that all ranks have for a step."""

    rows: Any
    size: int  # that each rank has under torchrun

    @property
    def weight(self) -> float:
        """Its share times the ranks, because DDP divides by these."""
        return len(self.rows) / self.size


def _find_obstacle(loader: Any) -> str | None:
    """Says why the ranks may not exchange the loader's numbers of samples."""
    batches = loader.batch_sampler
    accelerate = sys.modules.get("accelerate.data_loader")
    if accelerate and isinstance(batches, accelerate.BatchSamplerShard):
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


class Reading:
    """Stands in for the sampler from which an iterator takes its mini-batches.

    A mini-batch is drawn from the script's sampler, may be cut, is issued to
    the iterator, which loads it, and is delivered to the loop."""

    def __init__(self, loader: Any, sampler: Any) -> None:
        self.loader, self._sampler = loader, sampler

    def begin(self, source: Iterator[Any]) -> Iterator[Any]:
        """Begins an epoch, whose mini-batches `source` draws."""
        self._source = source
        self._drawn: deque[Any] = deque()
        self._cut: dict[int, Batch] = {}  # by position
        self._issued: deque[Batch] = deque()
        self._n_issued = 0
        self._most_issued = 0  # by any rank
        # Those that are delivered, and not computed.
        self.pending: deque[Batch] = deque(maxlen=_MOST_PENDING)
        self.lag: int | None = None  # mini-batches that the loop takes ahead
        self.is_exhausted = False
        self.n_computed = 0
        return self._issue()

    def __len__(self) -> int:
        return len(self._sampler)

    def __iter__(self) -> Iterator[Any]:
        return self.begin(iter(self._sampler))

    def _issue(self) -> Iterator[Any]:
        while self._draw(1):
            rows = self._drawn.popleft()
            size = len(rows) if isinstance(rows, list) else 0
            batch = (self._cut.pop(self._n_issued, None)
                     or (Batch(rows, size) if size else Batch((rows,), 1)))
            self._n_issued += 1
            self._issued.append(batch)
            yield batch.rows if size else rows

    def _draw(self, n: int) -> bool:
        missing = max(n - len(self._drawn), 0)
        self._drawn.extend(itertools.islice(self._source, missing))
        return bool(self._drawn)

    def deliver(self) -> None:
        if self._issued:
            self.pending.append(self._issued.popleft())

    def compute(self, lengths: set[int]) -> list[Batch]:
        """Takes the mini-batches that are new in this backward pass. A loop
        that reads several ahead computes one in each pass. The lengths of the
        model's inputs tell it from a loop that has skipped mini-batches."""
        if self.lag is None:
            self.lag = len(self.pending) - 1
        if (self.pending and len(self.pending[-1].rows) in lengths
                and len(self.pending[0].rows) not in lengths
                and len(self.pending) > self.lag):
            self.lag = 0
        n = len(self.pending) - self.lag
        if self.lag > 1 or self.is_exhausted:
            n = min(len(self.pending), 1)
        self.n_computed += max(n, 0)
        return [self.pending.popleft() for _ in range(n)]

    def offer(self, n: int) -> dict[str, Any] | str:
        """The next n mini-batches that no rank has issued, or why not."""
        if obstacle := _find_obstacle(self.loader):
            return obstacle
        self._draw(max(self._most_issued - self._n_issued, 0) + n)
        try:
            return {"first": self._n_issued,
                    "samples": len(self.loader.dataset),
                    "batches": [list(map(operator.index, rows))
                                for rows in self._drawn]}
        except TypeError:
            return "the samples of the data set have no numbers"

    def match(self, offers: Sequence[dict[str, Any]]
              ) -> Iterator[tuple[int, list[int]]]:
        """Yields position and samples of each step that all have offered."""
        first = self._most_issued = max(x["first"] for x in offers)
        columns = zip(*(x["batches"][first - x["first"]:] for x in offers))
        for position, batches in enumerate(columns, first):
            if len(set(map(len, batches))) == 1:
                yield position, [row for rows in batches for row in rows]

    def replace(self, position: int, batch: Batch) -> None:
        self._cut[position] = batch
