# SPDX-License-Identifier: Apache-2.0
"""How a worker that does not lead follows the lead through the script.

Outside of its loop it lets the lead go first. It then finds the lead's files,
and knows whether the lead has ended, so that nothing is left to do.
"""
from __future__ import annotations

import contextlib
import threading
from types import FrameType

from .. import _advice
from .._data.epochs import Epochs
from .._error import Lost
from .._group.events import Epoch
from .._group.group import Group
from .._group.passes import Passes
from .._lockstep.ending import Ending
from .._membership.membership import Membership
from .._process import tells_workers_apart
from .._turns import holds_lock
from . import tracing
from .extent import Extent, LoopOwner, find_loops, is_within, list_frames
from .files import Files


class Following:
    def __init__(self, group: Group, epochs: Epochs, passes: Passes,
                 membership: Membership, files: Files, ending: Ending,
                 loop: LoopOwner | None) -> None:
        self._group, self._epochs, self._passes = group, epochs, passes
        self._membership, self._files = membership, files
        self._ending, self._loop = ending, loop
        self._is_watching = False
        self._seen: set[str] = set()  # what the script has wanted to change
        self._loops: list[Extent] = []
        self._left_at = self._skipped_at = -1  # steps; see the next methods
        self._n_answers = -1  # of the client, after the last wait
        self._lead_ends = False
        self._neighbour: int | None = None  # a lead that was in this folder
        files.claims.claim(".", str(group.rank))

    def watch(self) -> None:
        self._is_watching = not tells_workers_apart() and (
            self._group.size > 1 or not self._group.leads)

    def note_epoch(self, what: Epoch) -> None:
        """Lines are traced only between two iterations, so no step is slower.
        """
        if not self._is_watching:
            return
        tracing.unwatch_lines(self._before_line)
        self.is_beside_lead()
        if self._loop and not self._loop.has_trainer:
            if what is not Epoch.ENDS:
                self._loops, self._left_at = find_loops(), -1
            if self._loops and not what.has_steps_ahead and self._follows():
                tracing.watch_lines(list_frames(), self._before_line)

    def _before_line(self, frame: FrameType, returns: bool) -> None:
        """A script that has stored its mini-batches trains behind that loop.
        """
        if returns or self._is_in_loop():
            return
        if self._left_at < 0:
            self._left_at = self._group.count_steps()
        if not (self._follows() and self.is_after_training()):
            tracing.unwatch_lines(self._before_line)
            return
        with contextlib.suppress(Lost):  # the line may be handling that
            self._give_way()

    def _is_in_loop(self) -> bool:
        return (is_within(*self._loops[-1]) if self._loops
                else bool(self._loop))

    def is_after_training(self) -> bool:
        return self._left_at == self._group.count_steps()

    def note_skipped(self) -> None:
        """The script leaves out lines that only the lead runs."""
        self._skipped_at = self._group.count_steps()

    def await_lead(self) -> bool:
        """Lets the lead come to its next call, where this worker can wait.
        Returns whether the lead's script has come to its end."""
        group = self._group
        if group.leads or tells_workers_apart() or group.client.is_waiting:
            return False
        if group.is_over:
            return not group.goes_on
        if self._n_answers != group.client.n_answers and self._can_wait():
            self._lead_ends = group.await_lead()
            self._n_answers = group.client.n_answers
            if group.leads and self._skipped_at == group.count_steps():
                group.note_unsaved()
        return self._lead_ends and not group.leads

    def _is_between_epochs(self) -> bool:
        return bool(self._loop) and not self._epochs.is_inside

    def _can_wait(self) -> bool:
        """Inside the loop a wait would slow the steps down."""
        membership = self._membership
        is_finished = bool(membership.state) and membership.has_arrived()
        return (membership.is_live or is_finished) and (
            self._is_between_epochs() or self._passes.is_between_steps()
            and not (self._group.overlap or self._is_in_loop())
        ) and not holds_lock()

    def is_beside(self, rank: int) -> bool:
        """Whether that worker has joined in the same folder of this machine.
        """
        return self._files.claims.is_claimed(".", str(rank))

    def is_beside_lead(self) -> bool:
        """Remembers that, because the lead's claim ends with its process."""
        lead = self._group.lead
        if self._neighbour != lead and self.is_beside(lead):
            self._neighbour = lead
        return self._neighbour == lead

    def _give_way(self) -> None:
        """A script that imports ebsp goes on in a folder of its own."""
        if self.await_lead() and (_advice.is_unchanged()
                                  or self.is_beside_lead()):
            self._ending.leave_to_lead()

    def has_seen(self, path: str) -> bool:
        return path in self._seen

    def let_lead_go_first(self, path: str) -> None:
        """Comes before a change to the path, and does nothing inside a step.
        Without a loader, only a repetition shows where the loop is."""
        is_in_step = not self._is_between_epochs() and (
            self._is_in_loop() or path in self._seen)
        self._seen.add(path)
        if not is_in_step and self._follows():
            self._give_way()

    def _follows(self) -> bool:
        return (not self._group.leads and self._files.is_watching()
                and threading.main_thread().is_alive())  # not so in atexit
