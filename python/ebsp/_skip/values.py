# SPDX-License-Identifier: Apache-2.0
"""Keeps the variables of the lead's script true: by the journal in a replay,
and by a state at its end."""
from __future__ import annotations

import contextlib
import sys
from typing import Any

import torch
from torch.optim import Optimizer

from .. import _abi
from .._digest import digest
from .._follow import first_draws, readings
from .._follow.leaves import list_tensors
from .._generators import Generators
from .._journal import steps
from .._journal.journal import NEXT_LOSSES, SAMPLES, SEEDS, Journal
from .._journal.variables import Lack, Variables
from .._lockstep.torch.run import TorchRun
from .._membership.last_lines import MODEL
from .._patch import names
from .._split import sketches
from .._state.torch.anatomy import is_dense
from .._state.torch.replica import Replica
from .._state.torch.table import fingerprint
from . import averages
from .last_lines import Left
from .loop import Loop
from .succession import Succession

_COMPARED_LOADS = 2
_MOST_LOOKS = 4  # steps may have a single mini-batch from now on
_SUMS = "what the script has added up in tensors while it skipped passes"
_MISSED = ("ebsp: the run has not kept a number that the script reads here, "
           "so what it prints of the repeated steps may be false")


class Values:
    """See journal.Owner."""

    def __init__(self, run: TorchRun, replica: Replica, loop: Loop,
                 journal: Journal, optimizer_steps: steps.Steps) -> None:
        self._run, self._group, self._replica = run, run.group, replica
        self._loop, self._replay = loop, loop.replay
        self._journal, self._steps = journal, optimizer_steps
        self._variables = Variables(
            run.tensors, replica.optimizers,
            lambda path: any(x.is_temporary(path) for x in run.listeners))
        self._n_looks = 0  # see _learn_passes
        self.is_within_step = False  # a state for the beginning of the step
        self._has_missed = False  # a read
        self._has_other_seeds = self._has_other_samples = False
        self._n_loads = 0
        self._lacks: list[Lack] = []
        self._left: Left | None = None
        self._has_later_model = False  # than that of the script's place
        self.succession = Succession(run, loop, self._has_copies)
        run.group.call_on_taking_lead(self._judge_lead)

    def watch(self) -> None:
        self._journal.watch(self)
        self._replay.on_goal = self._journal.refresh
        self._loop.calls.repeats.is_due = lambda: (
            self._journal.has_answers() and not self._replay.is_past_steps())
        group, replay = self._group, self._replay
        # The run tells a newcomer its place only with a step. So one that
        # comes while the lead replays learns the lead's goal here.
        if group.leads and replay.goal:
            self._journal.leave_behind("goal", [replay.goal, replay.order],
                                       replay.goal)
        elif not (group.is_member or group.is_over) and (
                left := self._journal.find_left("goal")):
            replay.aim_at(*left)

    def are_false(self) -> bool:
        return bool(self._has_missed or self._lacks
                    or self.succession.is_misled)

    # ---- the journal ----

    def is_in_script(self) -> bool:
        return self._loop.calls.is_outside and not self._steps.is_inside

    def is_replaying(self) -> bool:
        """A member that is left behind replays the rest of its mini-batch."""
        group = self._group
        return self._replay.is_on or not (group.is_member or group.is_over)

    def await_turn(self) -> None:
        with readings.unwatched():
            self._replay.await_goal(self._loop.batch)

    def note_miss(self) -> None:
        if not self._has_missed and self._group.leads:
            print(_MISSED, file=sys.stderr)
        self._has_missed = True

    def end_batch(self) -> None:
        """If the lead is lost, a member that splits calls has its values,
        unless the script has lines for the lead alone. Any other member goes
        back to the beginning of the step."""
        group, loop = self._group, self._loop
        self._journal.end_turn(
            self._run.membership.is_live, group.leads,
            may_wait=group.size == 1 or loop.is_in_window
            or loop.splits and not self.succession.has_lead_part)
        self.succession.end_batch()

    def send_journal(self) -> None:
        """Comes before another worker learns of the lead's place."""
        if self._run.membership.is_live and self._group.leads:
            self._journal.send()

    def begin_batch(self) -> None:
        loop = self._loop
        if loop.accumulates and self._n_looks < _MOST_LOOKS:
            self._learn_passes()
        if (loop.accumulates and loop.begins_step and not self._group.leads
                and self._run.membership.is_live and not loop.wants_split()):
            loop.outputs.trace_step(self._variables.list_of_passes())
        self._journal.begin_turn(loop.batch)
        if loop.batch == 0:
            own = digest([Generators().describe_seeds(),
                          fingerprint(torch.get_rng_state())])
            self._has_other_seeds = (own != self._journal.recall(SEEDS, own)
                                     or first_draws.has_differed)

    def _learn_passes(self) -> None:
        """Looks before the first two mini-batches of a step."""
        is_first = self._loop.begins_step
        if is_first or self._n_looks:
            with self._loop.calls.uses.flows.hidden():
                self._variables.note_pass(is_first)
            self._n_looks = self._n_looks + 1 if is_first else _MOST_LOOKS

    def note_samples(self, batch: Any) -> None:
        """A script may have made or divided its data with other random
        numbers. A replay loads its first mini-batches in any case."""
        self._n_loads += 1
        if self._n_loads <= _COMPARED_LOADS:
            is_same = self._is_as_before(SAMPLES, batch)
            self._has_other_samples |= self._has_other_seeds and not is_same

    def is_same_pass(self, losses: Any) -> bool:
        """Whether the first losses of the next training are as they were."""
        return self._is_as_before(NEXT_LOSSES, losses)

    def _is_as_before(self, key: int, value: Any) -> bool:
        own = sketches.read(sketches.sketch_inputs(
            list(filter(is_dense, list_tensors(value)))))
        return sketches.are_close(own, self._journal.recall(key, own))

    # ---- replays ----

    def note_replay(self, is_on: bool) -> None:
        """The patches end with the replay."""
        self._loop.calls.repeats.forget()
        for opt in self._replica.optimizers if is_on else ():
            self._leave_out(opt)

    def note_optimizer(self, opt: Optimizer) -> None:
        if self._replay.is_on:
            self._leave_out(opt)

    def _leave_out(self, opt: Optimizer) -> None:
        if not steps.is_opaque(opt):
            with names.until(self._replay.scope):
                self._steps.leave_out(opt)

    # ---- states ----

    def _has_copies(self) -> bool:
        with self._loop.calls.uses.flows.hidden():
            return self._variables.has_copies()

    def note_last_lines(self) -> None:
        """The script must not fail because the copies find no room."""
        with contextlib.suppress(MemoryError, RuntimeError):
            self._left = Left(self._replica, self._save_variables(False))

    def forget_last_lines(self) -> None:
        self._left = None

    def _save_variables(self, is_within_step: bool) -> dict[str, Any]:
        with self._loop.calls.uses.flows.hidden():
            return self._variables.save(is_within_step)

    def save(self) -> dict[str, Any]:
        group, left = self._group, self._left
        if left:  # the last lines may have failed
            self.end_batch()
        self.send_journal()
        saved = left.variables if left else self._save_variables(
            self._loop.accumulates and (self.is_within_step
                                        or self._journal.is_in_turn))
        # A successor has traced what is spared, but not its false numbers.
        if (saved["spared"] and not self.is_within_step
                or saved["tensors"] and self.succession.is_misled):
            group.judge(_abi.REPORT_SAME, _SUMS)
        if self.succession.has_lead_part and self._variables.has_copies(saved):
            group.keep_lead()
            if self.succession.has_missed_lead_part:
                group.judge(_abi.REPORT_UNCHECKED, "a moving average may lack "
                            "the updates of the lost lead worker",
                            can_check=False)
        return {"variables": saved, **({"left": left.save()} if left else {})}

    def load(self, state: dict[str, Any], is_at_round_end: bool = False
             ) -> None:
        """A final state has the variables of the place where the script has
        left its loop, or else of the end of the training. At another place
        only the copies of the model fit."""
        left = state.get("left")
        if left:
            self._replica.take_values(left["values"])
        if state.get("is loaded"):  # the script has gone on from there
            return
        state["is loaded"] = is_at_round_end
        if left and is_at_round_end:
            self._replica.generators.load(left["generators"])
        fits = (left and is_at_round_end or not state["final"]
                or self._run.membership.repeats_training)
        if "variables" in state:
            self._lacks = self._variables.load(state["variables"],
                                               only_models=not fits)
        else:
            averages.load(state.get("averages", {}), self._run.tensors)
            self._lacks = [Lack("", False)]
        self._has_later_model = MODEL in (state.get("changed") or ()) and not (
            fits or left and left["values"])
        self.succession.note_state()
        if self._group.leads:
            self._judge_lead()

    # ---- a new lead ----

    def admit(self) -> None:
        """The lead hands over to no newcomer that has false values."""
        is_false = self._has_missed or self._has_other_samples or any(
            x.is_model for x in self._lacks)
        if any(self._group.gather("the values of newcomers",
                                  is_false).values()):
            self._group.keep_lead()

    def _judge_lead(self) -> None:
        group = self._group
        lack = max(self._lacks, key=lambda x: x.is_model, default=None)
        if self._has_other_samples:
            group.judge(_abi.REPORT_UNCHECKED, "the lead's script has begun "
                        "with other samples than the run", can_check=False)
        if self._has_later_model:
            group.judge(_abi.REPORT_UNCHECKED, "the script goes on from a "
                        "model that its last lines have changed",
                        can_check=False)
        if self._has_missed:
            group.judge(_abi.REPORT_UNCHECKED, "the lead's script has "
                        "repeated steps without the numbers that it had read "
                        "in them", can_check=False)
        elif lack and lack.is_model:
            group.judge(_abi.REPORT_UNCHECKED, "the lead's script has not got "
                        f'its variable "{lack.variable}" back',
                        can_check=False)
        elif lack:
            group.judge(_abi.REPORT_SAME,
                        f'the script\'s variable "{lack.variable}"'
                        if lack.variable else "the script's own tensors")
