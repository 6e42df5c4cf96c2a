# SPDX-License-Identifier: Apache-2.0
"""The mini-batches of a DataLoader's iterator, as drawn or as cut anew."""
from __future__ import annotations

import itertools
import operator
from collections import deque
from typing import Any, Callable, Iterator, List, NamedTuple, Sequence

from torch.distributed import get_rank

from .._group.read_ahead import ReadAhead
from . import samplers

_MOST_PENDING = 4096  # a loop that evaluates never computes any


class Batch(NamedTuple):
    """This rank's part of the samples that all ranks have for a step."""

    rows: Any
    size: int  # that each rank has under torchrun
    mark: int = 0  # equal in ranks that have made the same cut
    is_cut: bool = False  # the ranks have unequal shares

    @property
    def weight(self) -> float:
        """Its share times the ranks, because DDP divides by these."""
        return len(self.rows) / self.size


# Takes the samples of all ranks for a step.
Divide = Callable[[List[Any]], Batch]


def _join(batches: Sequence[list[Any]]) -> list[Any]:
    """The samples of all ranks; none unless all have equally many."""
    are_equal = len(set(map(len, batches))) == 1
    return [row for rows in batches for row in rows] if are_equal else []


class Reading:
    """Stands in for the sampler from which an iterator takes its mini-batches.

    A mini-batch is drawn from the script's sampler, may be cut, is issued to
    the iterator, which loads it, and is delivered to the loop."""

    def __init__(self, loader: Any, sampler: Any,
                 plan: Callable[[Any], Divide | None]) -> None:
        """`plan` says whether an epoch of the loader is cut from its start."""
        self.loader, self._sampler, self._plan = loader, sampler, plan

    def begin(self, source: Iterator[Any]) -> Iterator[Any]:
        """Begins an epoch, whose mini-batches `source` draws."""
        self._source = source
        self._drawn: deque[Any] = deque()
        self._cut: dict[int, Batch] = {}  # by position
        self._issued: deque[Batch] = deque()
        self._n_issued = 0
        self._most_issued = 0  # by any rank
        self.ahead: ReadAhead[Batch] = ReadAhead(_MOST_PENDING)
        return self._issue()

    def __len__(self) -> int:
        return len(self._sampler)

    def __bool__(self) -> bool:
        """Python would ask for the length, which a stream does not have."""
        return True

    def __iter__(self) -> Iterator[Any]:
        return self.begin(iter(self._sampler))

    def _issue(self) -> Iterator[Any]:
        if divide := self._plan(self.loader):
            self._source = self._cut_early(divide)
        while self._draw(1):
            rows = self._drawn.popleft()
            size = len(rows) if isinstance(rows, list) else 0
            batch = (self._cut.pop(self._n_issued, None)
                     or (Batch(rows, size) if size else Batch((rows,), 1)))
            self._n_issued += 1
            self._issued.append(batch)
            yield batch.rows if size else rows

    def _cut_early(self, divide: Divide) -> Iterator[Any]:
        """Draws this rank's mini-batches, and cuts each step as it goes."""
        steps = itertools.zip_longest(*samplers.draw_for_all(self._sampler),
                                      fillvalue=[])
        for position, batches in enumerate(steps):
            if rows := _join(batches):
                self.replace(position, divide(rows))
            if batches[get_rank()]:
                yield batches[get_rank()]

    def _draw(self, n: int) -> bool:
        missing = max(n - len(self._drawn), 0)
        self._drawn.extend(itertools.islice(self._source, missing))
        return bool(self._drawn)

    def deliver(self) -> None:
        if self._issued:
            self.ahead.deliver(self._issued.popleft())

    def compute(self, lengths: set[int]) -> list[Batch]:
        """Takes the mini-batches that are new in this backward pass. The
        inputs of the model have these lengths."""
        self.ahead.confirm(lambda batch: len(batch.rows) in lengths)
        return self.ahead.compute(in_bursts=True)

    def offer(self, n: int) -> dict[str, Any] | str:
        """The next n mini-batches that no rank has issued, or why not."""
        if obstacle := samplers.find_obstacle(self.loader):
            return obstacle
        if self.ahead.is_unsure:
            return ("the loop has skipped mini-batches or reads ahead, and no "
                    "input of the model has the samples on its first axis")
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
            if rows := _join(batches):
                yield position, rows

    def replace(self, position: int, batch: Batch) -> None:
        self._cut[position] = batch
