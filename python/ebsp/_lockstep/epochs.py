# SPDX-License-Identifier: Apache-2.0
"""Where the run is, and which iterations a worker that comes late skips.

An iteration is one `iter(loader)`. It is an epoch, unless it has no backward
pass: then the script has only peeked at the data.
"""
from __future__ import annotations

from dataclasses import dataclass


@dataclass
class Progress:
    iteration: int = 0
    peeks: int = 0  # a bit for each iteration that was none
    told: int = 0  # the epoch that the script has told its sampler
    steps: int = 0
    left_at: int = 0  # mini-batches of the last epoch, if it was left early
    drawn: int | None = None  # samples; None: an old checkpoint lacks them
    began_trained: bool = False  # the first script had loaded an optimizer

    def count_drawn(self, samples: int) -> None:
        if self.drawn is not None:
            self.drawn += samples

    def is_peek(self, iteration: int) -> bool:
        return bool(self.peeks >> iteration & 1)

    def count_epochs(self, iteration: int) -> int:
        """The epochs before this iteration."""
        before = self.peeks & ((1 << iteration) - 1)
        return iteration - bin(before).count("1")


class Epochs:
    def __init__(self) -> None:
        self.run = Progress()  # as far as this worker knows
        self.next = 0  # the iteration that this script begins next
        self.is_inside = False  # of the one before
        self.n_skipped = 0
        self.not_before = 0  # it enters no earlier iteration
        self.is_aligned = False  # the script has said where its loop begins

    @property
    def current(self) -> int:
        return max(self.next - 1, 0)

    def epoch(self) -> int:
        return self.run.count_epochs(self.current if self.is_inside
                                     else self.next)

    def jump(self) -> None:
        """The script begins its loop where the run is."""
        self.next = max(self.next, self.run.iteration)
        self.is_aligned = True

    def align(self, told: int) -> None:
        """A script that tells its sampler the epoch says where its loop is."""
        if self.run.told > 0 and told > 0:
            behind = max(self.run.told - told, 0)
            self.next = max(self.next, self.run.iteration - behind)
            self.is_aligned = True

    def is_behind(self) -> bool:
        return self.next < self.run.iteration
