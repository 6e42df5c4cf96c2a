# SPDX-License-Identifier: Apache-2.0
"""A loop that takes one mini-batch after the other, each of which is cut."""
from __future__ import annotations

from time import monotonic
from typing import Any

from .. import _advice
from .._collectives.totals import Totals
from .._data.feeds import Feed
from .._group.cuts import Cut
from .._group.group import Group
from .._group.passes import Pass, Passes
from .stored import Stored

_STORED_STEPS = 6  # more than a loop makes for its last mini-batch
_TINY_SHARE = 2  # samples, which take a device as long as more would
_LONG_SECONDS = 10  # a shorter run has not lost time worth a note


class BatchLoop:
    """See loop.Reader."""

    def __init__(self, group: Group, passes: Passes, feed: Feed,
                 totals: Totals) -> None:
        self._group, self._passes, self._ahead = group, passes, passes.ahead
        self._feed, self._totals = feed, totals
        self._stored = Stored()
        self._n_stored = 0  # steps since the loader has ended
        self._began: float | None = None  # the first pass
        self._n_accumulated = 0  # mini-batches since the last step
        # Whether the last mini-batch with several members had a tiny share.
        self._is_tiny = False
        self._gives_advice = True

    def expect_trainer(self) -> None:
        """Its user cannot rewrite its loop."""
        self._gives_advice = False

    def open(self, iteration: int, position: int) -> None:
        self._stored = Stored()
        self._feed.open(iteration, position)

    def has_next(self) -> bool:
        return self._feed.has_next()

    def take(self) -> tuple[Any] | None:
        if not (item := self._feed.take()):
            return None
        batch, cut = item
        self._passes.deliver(cut)
        self._totals.count(cut.count)
        self._stored.deliver(batch)
        return (batch,)

    def close(self) -> None:
        """Passes on stored mini-batches may still follow."""

    def find_pass(self) -> Pass:
        is_first = self._ahead.lag is None
        found = self._passes.guess()
        if is_first and self._ahead.lag:
            self._group.cutter.hold_steady()
        is_after_end = self._ahead.is_exhausted and not found.n_new
        self._watch_stored(is_after_end)
        if found.cut and self._gives_advice:
            self._watch_accumulation(found.cut, found.n_new)
        return self._stored.weigh(found, is_after_end)

    def _watch_stored(self, is_after_end: bool) -> None:
        """Notices steps on mini-batches that the loader has not just given."""
        if not is_after_end:
            self._n_stored = 0
        elif self._passes.n_unstepped == 0 and self._ahead.n_computed > 1:
            self._n_stored += 1
        if self._n_stored == _STORED_STEPS and self._group.size > 1:
            self._group.doubt(
                "the script goes on stepping after the joined loader has "
                "ended", "loop over the loader again, in place of "
                "itertools.cycle or a list of its mini-batches",
                can_check=False)

    def _watch_accumulation(self, cut: Cut, n_new: int) -> None:
        """Notices a loop that would be faster with whole mini-batches: it
        accumulates, and a share is tiny or a worker has to rest."""
        self._began = self._began or monotonic()
        if self._passes.n_unstepped == 0:
            self._n_accumulated = 0
        self._n_accumulated += n_new
        if self._n_accumulated < 2 or not self._passes.has_optimizer:
            return
        has_idle = False
        if self._group.size > 1:
            self._is_tiny = min(map(len, cut.parts.values())) <= _TINY_SHARE
            has_idle = not all(x[1] for x in self._group.cutter.latest)
        if has_idle or (self._is_tiny
                        and monotonic() - self._began > _LONG_SECONDS):
            advice = (_advice.UNCUT if _advice.is_unchanged()
                      else _advice.WINDOWS)
            self._group.warn(
                "the script accumulates gradients, and each worker pays for a "
                f"pass on every mini-batch: to be faster, {advice}")
