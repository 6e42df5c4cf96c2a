# SPDX-License-Identifier: Apache-2.0
"""Divides the samples of a step by the shares and limits of the ranks."""
from __future__ import annotations

import functools
import zlib
from typing import Any, NoReturn

from .. import _abi, _advice
from .._error import is_about_shapes
from .._group.cuts import Shares
from .._group.group import Group
from . import samplers
from .reading import Batch, Divide

LEAST = 2  # samples of a share: BatchNorm needs that many

_ASSUMPTION = ("--ddp gives the ranks unequal shares of each step's samples, "
               "and assumes that the loss is a mean over samples: run `ebsp "
               "check` once, and use -p bsp if it is not")
_UNSEEN = ("the loop has begun its loader before the model was wrapped in DDP "
           "and in training mode")


def _choose_unit(shares: Shares, size: int) -> int:
    """An even batch size gives even shares, because mixup pairs the samples.
    Pairs are too coarse for a tiny one, and may not fit the limits."""
    total = size * len(shares)
    rooms = [(most or total) // 2 * 2 for _, _, most in shares]
    fits = all(rooms) and sum(rooms) >= total
    return 2 if fits and size % 2 == 0 and size > 2 * LEAST else 1


class Divider:
    def __init__(self, group: Group, shares: Shares) -> None:
        self._group = group
        self.shares = shares  # the latest
        self.obstacle: str | None = None  # why no loader may be cut
        self.trained: Any = None  # the loader that is known to train
        self._has_planned_cut = False  # a collator may fail on it at once
        self._has_cut_early = False
        group.judge(_abi.REPORT_SAME)  # as under torchrun; see verdict.py

    @property
    def _has_limits(self) -> bool:
        return any(most for _, _, most in self.shares)

    def cut(self, shares: Shares, rows: list[Any]) -> Batch:
        """DDP needs a gradient from every rank, so none is left out."""
        size, rank = len(rows) // len(shares), self._group.rank
        unit = _choose_unit(shares, size)
        counts = [n * unit for n in self._group.client.cut(
            [(max(share, 1), most // unit) for _, share, most in shares],
            len(rows) // unit)]
        while min(counts) < min(LEAST, size, max(counts) - unit):
            counts[counts.index(max(counts))] -= unit
            counts[counts.index(min(counts))] += unit
        if max(counts) > size:
            self._has_planned_cut = True
            self._group.warn(_ASSUMPTION)
        first = sum(counts[:rank])
        return Batch(rows[first:first + counts[rank]], size,
                     zlib.crc32(repr((rows, counts)).encode()),
                     max(counts) > size)

    def plan(self, loader: Any, is_training: bool) -> Divide | None:
        """How a loader that begins cuts the mini-batches that it loads before
        the ranks have told each other of them. Only a limit is reason enough
        to guess that a loader trains, or to copy the script's own sampler."""
        if self.obstacle or samplers.find_obstacle(loader):
            return None
        is_known = loader is self.trained
        if self._has_limits:
            is_due = is_known or is_training
            self._has_cut_early |= is_due
        else:
            is_due = (is_known and is_training
                      and samplers.is_plain(loader.batch_sampler)
                      and len({share for _, share, _ in self.shares}) > 1)
        return functools.partial(self.cut, self.shares) if is_due else None

    def explain(self, error: BaseException) -> None:
        """The script has failed. It may need the batch size that it has set,
        or an even one, as mixup does."""
        if self._has_planned_cut and is_about_shapes(error):
            self._group.warn("the script may have failed because its share "
                             "differs from the batch size that it has set: "
                             f"{_advice.EQUAL_SHARES}")

    def keep_equal(self, why: str) -> None:
        self.trained = None
        if self._has_cut_early:
            self._refuse_limits(why)
        self._group.warn(f"all ranks keep equal shares: {why}")

    def check_limit(self, loader: Any, samples: int) -> None:
        """The model is about to train on so many samples of the loader."""
        if any(0 < most < samples for rank, _, most in self.shares
               if rank == self._group.rank):
            self._refuse_limits(self.obstacle or samplers.find_obstacle(loader)
                                or _UNSEEN)

    def _refuse_limits(self, why: str) -> NoReturn:
        self._group.fail("the mini-batches cannot be cut to the limits of "
                         f"--max-batch: {why}")
