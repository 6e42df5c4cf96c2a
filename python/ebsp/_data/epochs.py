# SPDX-License-Identifier: Apache-2.0
"""Where the run is, and which iterations a worker that comes late skips.

An iteration is one `iter(loader)`. It is an epoch, unless it has no backward
pass: then the script has only peeked at the data.
"""
from __future__ import annotations

import contextlib
from dataclasses import dataclass
from typing import Any, Iterator, Protocol


@dataclass
class Progress:
    iteration: int = 0
    peeks: int = 0  # a bit for each iteration that was none
    told: int = 0  # the epoch that the script has told its sampler
    steps: int = 0
    left_at: int = 0  # mini-batches of the last epoch, if it was left early
    drawn: int | None = None  # samples; None: an old checkpoint lacks them
    began_trained: bool = False  # the first script had loaded an optimizer
    data_vary: bool = False  # the script changes them between iterations
    # What a CountingLoader has counted beyond the run's epochs. It counts an
    # evaluation, but no epoch that the loop leaves early.
    surplus: int | None = None

    def save(self) -> dict[str, Any]:
        return dict(vars(self))

    def is_peek(self, iteration: int) -> bool:
        return bool(self.peeks >> iteration & 1)

    def count_epochs(self, iteration: int) -> int:
        """The epochs before this iteration."""
        before = self.peeks & ((1 << iteration) - 1)
        return iteration - before.bit_count()


class CountingLoader(Protocol):
    """It counts its epochs, and tells the count to its sampler or data set. A
    loader that accelerate has prepared does so."""

    iteration: int

    def set_epoch(self, epoch: int) -> None: ...


class Epochs:
    def __init__(self) -> None:
        self.run = Progress()  # as far as this worker knows
        self.next = 0  # the iteration that this script begins next
        self.is_inside = False  # of the one before
        self.n_skipped = 0
        self.loader: CountingLoader | None = None
        self.not_before = 0  # it enters no earlier iteration
        self.is_aligned = False  # the script has said where its loop begins

    def count_with(self, loader: CountingLoader | None) -> None:
        self.loader = loader

    @property
    def current(self) -> int:
        return max(self.next - 1, 0)

    def epoch(self) -> int:
        return self.run.count_epochs(self.current if self.is_inside
                                     else self.next)

    def is_behind(self) -> bool:
        return self.next < self.run.iteration

    # ---- the run ----

    def follow(self, run: Progress) -> None:
        self.run = run

    def describe(self, steps: int) -> Progress:
        """The progress of the run, which has taken so many steps."""
        self.run.steps = steps
        if self.is_inside:
            self._note_count()
        return self.run

    def count_drawn(self, samples: int) -> None:
        if self.run.drawn is not None:
            self.run.drawn += samples

    def move_run(self, told: int) -> None:
        """The run is in the iteration that this script has begun."""
        self.run.iteration, self.run.told = self.current, told
        self._note_count()

    def _note_count(self) -> None:
        if self.loader is not None:
            self.run.surplus = (self.loader.iteration
                                - self.run.count_epochs(self.current))

    def note_peek(self) -> None:
        self.run.peeks |= 1 << self.current

    def note_new_data(self) -> None:
        self.run.data_vary = True

    def note_end(self, left_at: int) -> None:
        self.run.left_at = left_at

    def end_run(self) -> None:
        self.run.iteration = self.next

    # ---- this script ----

    def begin(self) -> None:
        self.next += 1

    def skip(self) -> None:
        """The iteration that has begun is empty."""
        self.n_skipped += 1

    def go_inside(self) -> None:
        self.is_inside = True

    def go_outside(self) -> None:
        self.is_inside = False

    @contextlib.contextmanager
    def repeating(self) -> Iterator[None]:
        """In this context the current iteration has not begun yet."""
        self.next -= 1
        yield
        self.next += 1

    def wait_for_next(self) -> None:
        """The script does not enter the iteration that the run is in."""
        self.not_before = self.run.iteration + 1

    def rewind(self) -> None:
        """The script can begin its loop again, at any iteration."""
        self.next = self.not_before = 0

    def jump(self) -> None:
        """The script begins its loop where the run is."""
        self.next = max(self.next, self.run.iteration)
        self.is_aligned = True

    def align(self, told: int, is_final: bool = False) -> None:
        """A script that tells its sampler the epoch says where its loop is. A
        final state is behind the epoch that was told last."""
        if self.run.told > 0 and told > 0:
            behind = max(self.run.told + is_final - told, 0)
            self.next = max(self.next, self.run.iteration - behind)
            self.is_aligned = True

    def set_count(self, is_final: bool = False) -> None:
        """Gives the loader the lead's count, if the script has come to the
        run's iteration. An older state lacks that count, and so does the epoch
        behind a final state. Then the loader counts at least the run's epochs,
        unless the loop leaves them early."""
        run, loader = self.run, self.loader
        if loader is None or self.next != run.iteration:
            return
        n_epochs = run.count_epochs(run.iteration)
        if run.surplus is not None and not is_final:
            loader.set_epoch(n_epochs + run.surplus)
        elif n_epochs > loader.iteration and not run.left_at:
            loader.set_epoch(n_epochs)

    def take_count(self, lead: Progress) -> None:
        """This worker takes over the lead, which alone may have evaluated."""
        if lead.surplus:
            self.run.surplus = lead.surplus
            with self.repeating():
                self.set_count()
