# SPDX-License-Identifier: Apache-2.0
"""The events of a run in lockstep.

They are all that the engine tells its optional guards: the checks, and the
protection of files. A guard may read the parts of the run, and reports through
`Group`. All members have the same guards and get the same events, so a guard
may make collective calls.
"""
from __future__ import annotations

import enum
from typing import Any, Callable, NamedTuple, Sequence

from .passes import Pass


class Data(NamedTuple):
    """The data set of the joined loader."""

    find: Callable[[], object]
    # Sums up some samples in a few numbers. A stream has no such function.
    make_sketch: Callable[[], Sequence[float]] | None = None
    sketch: Sequence[float] = ()  # as it is now
    is_persistent: bool = False  # the processes of the loader keep a copy


class Epoch(enum.Enum):
    """What happens to an iteration over the joined loader."""

    BEGINS = enum.auto()
    IS_ENTERED = enum.auto()  # by a worker that has just loaded a state
    IS_SKIPPED = enum.auto()  # because the run is past it
    ENDS = enum.auto()

    @property
    def has_steps_ahead(self) -> bool:
        return self in (Epoch.BEGINS, Epoch.IS_ENTERED)


class Listener:
    """A guard overrides the events that it needs."""

    # ---- the join ----

    def on_data(self, data: Data) -> None:
        """The script joins a loader, or goes on with another one."""

    def on_join(self) -> None:
        """ebsp.join is about to return."""

    # ---- epochs ----

    def on_epoch(self, what: Epoch) -> None:
        """See Epoch."""

    def describe_epoch(self) -> Any:
        """The passes of an epoch are over. The result travels with a call that
        the members make anyway, so only one guard may return something."""

    def on_epoch_described(self, told: dict[int, Any]) -> None:
        """Gets what `describe_epoch` has returned in each member."""

    # ---- passes and steps ----

    def on_trainer_pass(self, planner: Any, window: Any, task: Any) -> None:
        """A trainer is about to make a forward pass; see
        _lockstep/torch/trainers.py."""

    def on_backward(self, coming: Pass, losses: Any) -> None:
        """A backward pass begins."""

    def on_accumulation(self, are_partial: bool) -> None:
        """A pass has left gradients that still lack those of other members, or
        the engine takes them back."""

    def on_step(self) -> None:
        """An optimizer has taken a step in a loop over the joined loader."""

    # ---- states ----

    def on_save(self, state: dict[str, Any]) -> None:
        """The lead gives a state, to which a guard may add entries."""

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        """This worker has loaded the state of the members, or a checkpoint."""

    def on_admission(self) -> None:
        """Some workers have entered. They and all members get this event."""

    def on_replay(self, is_on: bool) -> None:
        """The script begins or ceases to repeat steps that the run has made
        already. It computes nothing in these, so its model does not fit them.
        """

    def on_false_successor(self, doubt: Callable[[], None]) -> None:
        """This worker is about to take the lead, with false variables, and
        will start again. The lost lead has saved the files of the last step.
        `doubt` is to be called if the user gets a file of this worker."""

    # ---- outside of the steps ----

    def on_lead_part(self, is_run: bool) -> None:
        """The script has asked whether to run lines that only the lead runs.
        """

    def on_skipped_save(self) -> None:
        """A trainer leaves a checkpoint to the lead."""

    def on_turn(self) -> None:
        """The script begins a block such as main_process_first."""

    def watch_loop(self, tell: Callable[[bool], None]) -> bool:
        """Until the training goes on, calls `tell` at the head of the
        script's outermost loop, and with True when the script leaves that.
        Returns whether it can."""
        return False

    def is_temporary(self, path: str) -> bool:
        """Whether the script has made this file, or its folder, as such."""
        return False

    def is_after_training(self, error: BaseException) -> bool:
        """Whether this worker had finished its training, as no lead, before
        the script raised this exception."""
        return False

    def on_exit(self, error: BaseException | None) -> None:
        """The process ends with this exception of the script. With None it
        ends at once, and leaves the rest of the script to the lead."""
