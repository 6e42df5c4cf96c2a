# SPDX-License-Identifier: Apache-2.0
"""Brings a new, rested or resumed worker to the step of the run.

Its script *replays* the steps that are done: all passes are skipped, and the
optimizers get no gradient. That rebuilds its counts, its schedules and the
place of its loader. It then takes the state, like any newcomer. The members go
on meanwhile, and wait only for the last few steps.
"""
from __future__ import annotations

import base64
import contextlib
import sys
from time import monotonic
from typing import Any

from torch import Tensor
from torch.optim import Optimizer

from .. import _abi, _progress, _tree
from .._advice import ENDED_IN_REPLAY, OWN_RESUME
from .._error import exit_now
from .._follow.template import give_zeros
from .._lockstep.torch.run import TorchRun
from .._membership.metadata import read_place
from .._membership.states import NoState
from .._process import tells_workers_apart, workers
from .._state.torch.replica import Replica
from .._state.torch.table import list_parameters
from .averages import Averages

NO_OPTIMIZER = "the program has no optimizer of PyTorch"

_BEGINS = ("ebsp: the script repeats the finished steps without computing "
           "them, so the numbers that it prints now are not valid")
_ENDS = ("ebsp: the training goes on; the script's totals for this epoch "
         "still include the repeated steps")
_SHORT_SECONDS = 1.0  # the members may wait for so much replay


class Replay:
    def __init__(self, run: TorchRun, replica: Replica) -> None:
        self._run, self._replica = run, replica
        self._group, self._membership = run.group, run.membership
        self._has_lead_part = self._has_missed_lead_part = False
        self._averages = Averages(run.tensors)
        self._last_step = 0  # of the state
        self.steps = 0  # of all optimizers of this script
        self._has_evaluated = self._has_repeated_evaluation = False
        # The lead's generators before its loader drew the present order, under
        # the number of the mini-batch that came next.
        self.order: dict[int, Any] = {}
        self.goal = 0  # a mini-batch that the run has come to
        self._heard_at: float | None = None  # of that goal
        self._is_on = self._has_missed_steps = False
        self._scope = contextlib.ExitStack()
        self._zeros: dict[Tensor, Tensor] = {}  # by parameter
        run.group.call_on_taking_lead(self._judge_lead)

    # ---- the lead ----

    def note_order(self, order: dict[int, Any]) -> None:
        self.order = order

    def note_evaluation(self) -> None:
        self._has_evaluated = True
        self._has_repeated_evaluation |= self._is_on

    def write_place(self, batch: int) -> Any:
        """For the lead's note."""
        return self._group.wants_place and [batch, base64.b64encode(
            _tree.join(_tree.pack(self.order))).decode()]

    def save(self, batch: int) -> dict[str, Any]:
        return {"batch": batch, "steps": self.steps, "order": self.order}

    def note_lead_part(self, is_run: bool) -> None:
        """A script may update its moving average there."""
        if self._membership.is_live:
            self._has_lead_part = True
            self._has_missed_lead_part |= not is_run

    def save_rest(self) -> dict[str, Any]:
        """The entries of a state that no replay can rebuild."""
        group = self._group
        if not self._replica.optimizers:
            raise NoState(NO_OPTIMIZER)
        averages = self._averages.save() if self.steps else {}
        if averages and self._has_lead_part:
            group.keep_lead()
        if averages and self._has_missed_lead_part:
            group.judge(_abi.REPORT_UNCHECKED, "a moving average may lack the "
                        "updates of the lost lead worker", can_check=False)
        # Such a state is for an interruption, unless a worker comes back.
        if self._has_evaluated and group.wants_state and (
                group.size >= workers()):
            group.warn("a lead that starts again, as with --resume, forgets "
                       "the script's best score, and what an early stop or "
                       "a learning rate takes from it: if these matter, "
                       f"{OWN_RESUME}")
        return {"averages": averages}

    # ---- a worker that is not live ----

    def load(self, state: dict[str, Any]) -> None:
        """A state from a loop that has joined at its loader has only steps."""
        place = state.get("skipping", {})
        if not place:  # its generators may be from before the epoch's order
            state["generators"] = None
        self._last_step = place.get("steps", sum(state["replica"]["steps"]))
        self.goal = 0 if state["final"] else place.get("batch", 0)
        self.order = place.get("order", {})

    def find_order(self, batch: int, is_evaluation: bool) -> Any:
        """The lead's generators for the iteration that begins after this
        mini-batch. A worker that was left behind has to ask for them."""
        group = self._group
        while not (self._is_on or is_evaluation or group.is_member
                   or group.is_over or batch < self.goal):
            self._ask()
        return self.order.get(batch)

    def has_arrived(self, batch: int) -> bool:
        """The script comes to this mini-batch. If the result is true, this
        worker is a member, and its state belongs here."""
        group = self._group
        if not (self._replica.optimizers or group.is_member or group.is_over):
            group.withdraw(f"{NO_OPTIMIZER}, so no worker can enter later",
                           _abi.CHOICE_FORCED)
        while not (group.is_member or group.is_over or batch < self.goal):
            self._ask()
        state = self._membership.state
        is_there = group.is_active and (not state or (
            batch >= self.goal and self.steps >= self._last_step))
        if is_there and state and self.steps > self._last_step:
            self._refuse_overshoot(batch)
        self._switch(not (is_there or self.is_stopped()))
        if self._is_on:
            self._show(batch, self.goal)
        elif is_there and group.leads:
            self._judge_lead()
        return is_there

    def is_stopped(self) -> bool:
        """Whether the run has ended before this script's loop. One that tells
        its workers apart replays up to its last lines."""
        group, state = self._group, self._membership.state
        return group.is_over and not (group.goes_on or (
            state and state["final"] and tells_workers_apart()))

    def _ask(self) -> None:
        """Learns where the members are, or enters if it is close behind."""
        is_close = bool(self._heard_at and monotonic() - self._heard_at
                        < _SHORT_SECONDS)
        self._heard_at = None
        self._membership.note_astray()
        note = self._membership.enter(_abi.COLLECT_IF_SOON if is_close
                                      else _abi.COLLECT_PREPARES)
        if place := note and read_place(note):
            self.goal, self._heard_at = place[0], monotonic()
            self.order = _tree.unpack(memoryview(base64.b64decode(place[1])))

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
        if is_on == self._is_on:
            return
        self._is_on = is_on
        if not is_on:
            self._scope.close()
            self._zeros.clear()
        elif (self._replica.is_trained and not self._group.is_over
              and not self._run.epochs.run.began_trained):
            self._refuse("it has loaded a checkpoint of its own")
        else:
            self._has_missed_steps = True
            self._show = self._scope.enter_context(_progress.show(
                self._group.client, "it replays the steps that are done"))
        if self._group.leads and self._group.is_active:
            print(_BEGINS if is_on else _ENDS, file=sys.stderr)
        self._membership.note_replay(is_on)
        for listener in self._run.listeners:
            listener.on_replay(is_on)

    def _judge_lead(self) -> None:
        if self._has_repeated_evaluation:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "the lead's script has repeated its "
                "evaluations with another model", can_check=False)
        elif self._has_missed_steps:
            self._group.judge(
                _abi.REPORT_SAME, "what the script has noted in replayed "
                "steps (losses, or a moving average without a state_dict)")

    def end_loop(self) -> None:
        """The last lines of a finished training may follow."""
        state = self._membership.state
        if state and state["final"] and self.steps >= self._last_step:
            self._switch(False)
            self._run.epochs.jump()
            self._membership.restore()
            self.load_averages(state)

    def load_averages(self, state: dict[str, Any]) -> None:
        self._averages.load(state.get("averages", {}))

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
                   self._zeros if self._is_on else {})

    def empty_step(self, opt: Optimizer) -> None:
        self._replica.scalers.hide_gradients(list_parameters(opt))

    def count_step(self) -> None:
        self.steps += 1
