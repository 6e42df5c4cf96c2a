# SPDX-License-Identifier: Apache-2.0
"""Brings a new, rested or resumed worker to the step of the run.

Its script *replays* the steps that are done: all passes and updates are
skipped. That rebuilds its counts, its schedules and the place of its loader,
and with values.py its other variables. It then takes the state, like any
newcomer. The members go on meanwhile, and wait only for the last few steps.
"""
from __future__ import annotations

import base64
import contextlib
import math
import sys
from time import monotonic
from typing import Any, Callable

from torch import Tensor
from torch.optim import Optimizer

from .. import _abi, _progress, _tree
from .._advice import ENDED_IN_REPLAY, OWN_RESUME
from .._error import exit_now
from .._follow.template import give_zeros
from .._generators import States
from .._lockstep.torch.run import TorchRun
from .._membership.metadata import read_place
from .._process import tells_workers_apart
from .._state.torch.replica import Replica
from .._state.torch.table import list_parameters

NO_OPTIMIZER = "the program has no optimizer of PyTorch"

_BEGINS = "ebsp: the script repeats the finished steps without computing them"
_ENDS = "ebsp: the training goes on"
_SHORT_SECONDS = 1.0  # the members may wait for so much replay
_LONG_SECONDS = 60.0  # and once for so much, if a worker comes no closer
# It does not, if the steps that they have made during its last replay take it
# so many times as long. A still slower one would hold up each of their steps.
_NO_CLOSER = 0.8, 1.5


class Replay:
    def __init__(self, run: TorchRun, replica: Replica) -> None:
        self._run, self._replica = run, replica
        self._group, self._membership = run.group, run.membership
        self._last_step = 0  # of the state
        self.steps = 0  # of all optimizers of this script
        # The lead's generators before its loader drew the present order, under
        # the number of the mini-batch that came next.
        self.order: dict[int, Any] = {}
        self._loop_end: States | None = None  # its generators there
        self.goal = 0  # a mini-batch that the run has come to
        self._heard_at: float | None = None  # of that goal
        self.on_goal: Callable[[], None] = lambda: None
        self._lap = math.inf  # seconds from the goal before to that one
        self._may_hold_up = True  # until it has done so, or has caught up
        self.is_on = False
        self.scope = contextlib.ExitStack()  # ends with the replay
        self._zeros: dict[int, Tensor] = {}  # see give_zeros

    # ---- the lead ----

    def note_order(self, order: dict[int, Any]) -> None:
        self.order = order

    def write_place(self, batch: int) -> Any:
        """For the lead's note."""
        return self._group.wants_place and [batch, base64.b64encode(
            _tree.to_bytes(self.order)).decode()]

    def save(self, batch: int) -> dict[str, Any]:
        return {"batch": batch, "steps": self.steps, "order": self.order,
                "loop end": self._loop_end}

    # ---- a worker that is not live ----

    def load(self, state: dict[str, Any], batch: int) -> None:
        """The script is at this mini-batch. A state from a loop that has
        joined at its loader has only steps."""
        place = state.get("skipping", {})
        if not place:  # its generators may be from before the epoch's order
            state["generators"] = None
            state["replica"]["keep"] = []  # the replay rebuilds a trainer
        self._last_step = place.get("steps", sum(state["replica"]["steps"]))
        self._loop_end = place.get("loop end")
        self.aim_at(0 if state["final"] else place.get("batch", 0),
                    place.get("order", {}))
        if 0 < self.goal < batch and self._membership.is_resumed:
            self._group.start_again()

    def aim_at(self, goal: int, order: dict[int, Any]) -> None:
        self.goal, self.order = goal, order
        self.on_goal()

    def find_order(self, batch: int, is_evaluation: bool) -> Any:
        """The lead's generators for the iteration that begins after this
        mini-batch. A worker that was left behind has to ask for them."""
        if not (self.is_on or is_evaluation):
            self.await_goal(batch)
        return self.order.get(batch)

    def await_goal(self, batch: int) -> None:
        """Returns when the run is past this mini-batch, or has let this worker
        enter."""
        group = self._group
        while not (group.is_member or group.is_over or batch < self.goal):
            self._ask()

    def has_arrived(self, batch: int) -> bool:
        """The script comes to this mini-batch. If the result is true, this
        worker is a member, and its state belongs here."""
        group = self._group
        if not (self._replica.optimizers or group.is_member or group.is_over):
            group.withdraw(f"{NO_OPTIMIZER}, so no worker can enter later",
                           _abi.CHOICE_FORCED)
        self.await_goal(batch)
        state = self._membership.state
        is_there = group.is_active and (not state or (
            batch >= self.goal and self.steps >= self._last_step))
        if is_there and self._membership.repeats_training:
            is_there = False  # it goes live where the next training begins
            if self.steps > self._last_step:
                self._refuse("it trains on in a training that it had ended")
        if is_there and state and self.steps > self._last_step:
            self._refuse_overshoot(batch)
        self._switch(not (is_there or self.is_stopped()))
        if self.is_on:
            self._show(batch, self.goal)
        self._may_hold_up &= not is_there
        return is_there

    def is_stopped(self) -> bool:
        """Whether the run has ended before this script's loop. One that tells
        its workers apart replays up to its last lines."""
        group, state = self._group, self._membership.state
        return group.is_over and not (group.goes_on or (
            state and state["final"] and tells_workers_apart()))

    def _ask(self) -> None:
        """Learns where the members are, or enters if it is close behind. Once
        it lets them wait if it does not come closer."""
        lap = monotonic() - self._heard_at if self._heard_at else math.inf
        least, most = (x * self._lap for x in _NO_CLOSER)
        is_stuck = self._may_hold_up and (
            max(least, _SHORT_SECONDS) < lap < min(most, _LONG_SECONDS))
        self._may_hold_up &= not is_stuck
        self._heard_at, self._lap = None, lap
        self._membership.note_astray()
        note = self._membership.enter(
            0 if is_stuck else _abi.COLLECT_IF_SOON if lap < _SHORT_SECONDS
            else _abi.COLLECT_PREPARES)
        if place := note and read_place(note):
            self._heard_at = monotonic()
            self.aim_at(place[0], _tree.unpack(
                memoryview(base64.b64decode(place[1]))))

    def _refuse_overshoot(self, batch: int) -> None:
        if batch > self.goal:  # the run has gone back to a checkpoint
            self._group.start_again()
        self._refuse("it steps at other times than before")

    def _refuse(self, cause: str) -> None:
        text = f"the script cannot repeat the steps that are done, as {cause}"
        if self._group.leads:
            self._group.fail(f"{text}: {OWN_RESUME}")
        self._group.withdraw(text, _abi.CHOICE_FORCED)

    def _switch(self, is_on: bool) -> None:
        if is_on == self.is_on:
            return
        self.is_on = is_on
        if not is_on:
            self.scope.close()
            self._zeros.clear()
        elif (self._replica.is_trained and not self._group.is_over
              and not self._run.epochs.run.began_trained):
            self._refuse("it has loaded a checkpoint of its own")
        else:
            self._show = self.scope.enter_context(_progress.show(
                self._group.client, "it replays the steps that are done"))
        if self._group.leads and self._group.is_active and (
                is_on or not self._membership.repeats_training):
            print(_BEGINS if is_on else _ENDS, file=sys.stderr)
        self._membership.note_replay(is_on)
        for listener in self._run.listeners:
            listener.on_replay(is_on)

    def is_past_steps(self) -> bool:
        """Whether the script has made all steps of a finished training."""
        state = self._membership.state
        return bool(state and state["final"] and self.steps >= self._last_step)

    def end_loop(self) -> None:
        """A training that is only repeated replays its last lines, too,
        because its state has the variables of a later place."""
        membership, generators = self._membership, self._run.generators
        if membership.is_live:
            self._loop_end = generators.save()
        elif (membership.repeats_training and self.is_past_steps()
              and self._loop_end):
            generators.load(self._loop_end)

    @property
    def is_at_end(self) -> bool:
        """Whether only the last lines of a finished run are to be computed."""
        return (self.is_on and self.is_past_steps()
                and not self._membership.repeats_training)

    def end(self) -> None:
        self._switch(False)
        self._run.epochs.jump()
        self._membership.restore()

    def check_end(self) -> None:
        """The script has come to its end."""
        if (self._group.leads and self._membership.state
                and not self._group.is_over and self.steps < self._last_step):
            self._group.client.report(_abi.REPORT_HOPELESS)
            exit_now(1, ENDED_IN_REPLAY)
        self._switch(False)

    # ---- its steps ----

    def give_zeros(self) -> None:
        give_zeros(self._run.tensors.trained,
                   self._zeros if self.is_on else {})

    def empty_step(self, opt: Optimizer) -> None:
        """A replay leaves out the step itself."""
        if not self.is_on:
            self._replica.scalers.hide_gradients(list_parameters(opt))

    def count_step(self) -> None:
        self.steps += 1
