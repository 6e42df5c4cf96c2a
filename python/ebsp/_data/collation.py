# SPDX-License-Identifier: Apache-2.0
"""Makes a share rows of the mini-batch that the script has alone.

A row may depend on the samples that are collated with it, as with padding or
mixup. Then the whole mini-batch is loaded and *sliced*. Otherwise a share is
loaded *apart*, that is, as a small mini-batch of its own.
"""
from __future__ import annotations

from typing import Any, Callable, NamedTuple

from .. import _abi
from .._group.cuts import Cut
from .._group.group import Group


class Misfit(Exception):
    """The rows of the samples cannot be found in a mini-batch."""


def _refuse(whole: Any, size: int, rows: range) -> Any:
    raise Misfit


class Collation(NamedTuple):
    """What a loader does when it puts samples together."""

    # Copies the rows of some samples out of a mini-batch of so many.
    slice: Callable[[Any, int, range], Any] = _refuse
    is_equal: bool = False  # a sample is the same in any mini-batch
    pads: bool = False  # the shape of a row depends on the other samples
    only_pads: bool = False  # and nothing else does
    draws: bool = True  # it may give the same samples otherwise next time

    @property
    def slices(self) -> bool:
        return not self.is_equal and self.slice is not _refuse


class Slicer:
    def __init__(self, group: Group, survey: Callable[[], Collation],
                 load_apart: Callable[[Cut, range], Any]) -> None:
        """`load_apart` collates some samples of a mini-batch out of their
        turn, and leaves the generators as they were."""
        self._group, self._survey, self.load_apart = group, survey, load_apart
        self._harmless: Collation | None = None  # see allow_apart
        self._is_in_doubt = False  # about some share

    # ---- the shares of this worker ----

    def needs_whole(self, cut: Cut) -> bool:
        return len(cut.own) == cut.n_rows or self._slices()

    def _slices(self) -> bool:
        collation = self._survey()
        return collation.slices and collation is not self._harmless

    def take_own(self, cut: Cut, batch: Any, is_whole: bool) -> Any:
        """`batch` has all samples of the cut, or else the own ones."""
        if len(cut.own) == cut.n_rows:
            return batch
        collation = self._survey()
        if not is_whole:
            self._is_in_doubt |= cut.count > 0 and not collation.is_equal
            return batch
        cut.whole, cut.is_padded = batch, collation.pads
        return self.load_together(cut, cut.own)

    def load_own(self, cut: Cut) -> Any:
        if len(cut.own) == cut.n_rows and cut.whole is None:
            return self.load_apart(cut, cut.own)
        load = self.load_together if self.needs_whole(cut) else self.load_apart
        return load(cut, cut.own)

    def judge(self) -> None:
        """Is for a loop in which no gradients are compared."""
        if self._is_in_doubt:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "each share is collated by itself, "
                "which may give other rows than the whole mini-batch has")

    # ---- any samples of a mini-batch, for a comparison ----

    def load_together(self, cut: Cut, rows: range) -> Any:
        """Their rows in the whole mini-batch, if that can be sliced."""
        collation = self._survey()
        if cut.whole is None and collation.slice is not _refuse:
            cut.whole = self.load_apart(cut, range(cut.n_rows))
        try:
            return collation.slice(cut.whole, cut.n_rows, rows)
        except Misfit:
            self._is_in_doubt = True
            return self.load_apart(cut, rows)

    def load_part(self, cut: Cut, rows: range) -> Any:
        """Loads them as a share is loaded. Where both ways give equal rows, a
        slice holds their augmentation still."""
        collation = self._survey()
        if self._slices() or collation.is_equal and collation.draws:
            return self.load_together(cut, rows)
        return self.load_apart(cut, rows)

    @property
    def may_load_apart(self) -> bool:
        """Whether a comparison of gradients could show that no slice is
        needed. What a loader does only by chance would escape it."""
        collation = self._survey()
        return collation.only_pads and not collation.draws

    def allow_apart(self, is_harmless: bool) -> None:
        """Takes the result of that comparison. Both ways give a worker the
        same samples, so the workers need not agree."""
        is_allowed = is_harmless and self.may_load_apart
        self._harmless = self._survey() if is_allowed else None
