# SPDX-License-Identifier: Apache-2.0
"""Gives a script that repeats steps the variables of the lead's.

A checkpoint has only the common model. So a lead that is stopped leaves the
tensors of its variables at the end of the journal.
"""
from __future__ import annotations

from typing import Any, Sequence

from torch.optim import Optimizer

from ... import _abi
from ..._advice import OWN_RESUME
from ..._follow.calls import Calls
from ..._journal.journal import Journal
from ..._journal.steps import Steps
from ..._journal.variables import Lack, Variables
from ..._output.results.start import view
from .exchange import Exchange
from .table import StepTable


class Values:
    """See journal.Owner."""

    def __init__(self, exchange: Exchange, table: StepTable,
                 optimizers: Sequence[Optimizer]) -> None:
        self._exchange, self._journal = exchange, Journal(exchange.client)
        self._variables = Variables(table, optimizers, view.is_temporary)
        self._steps = Steps(self._journal, self.is_replaying)
        self._optimizers = optimizers
        self._has_missed = self._has_evaluated = self._has_warned = False
        self._lacks: list[Lack] = []

    def watch(self, calls: Calls) -> None:
        """Comes when the worker knows which steps are done."""
        self._is_behind = self._exchange.is_repeating  # it lacks its tensors
        self._left: Any = self._is_behind and self._journal.find_left("end")
        self._calls, calls.repeats.is_due = calls, self._journal.has_answers
        self._journal.watch(self)
        for opt in self._optimizers:
            self._steps.watch(opt)

    def are_false(self) -> bool:
        return self._has_missed or bool(self._lacks)

    # ---- the journal ----

    def is_in_script(self) -> bool:
        return self._calls.is_outside and not self._steps.is_inside

    def is_replaying(self) -> bool:
        return self._exchange.is_repeating

    def await_turn(self) -> None:
        """The lead may be behind, but nobody waits for it."""

    def note_miss(self) -> None:
        """The loss of a step may be that of another one in any case."""
        self._has_missed |= self._has_evaluated

    def note_evaluation(self) -> None:
        self._has_evaluated = True

    # ---- steps ----

    def begin_step(self) -> None:
        exchange, left = self._exchange, self._left
        if self._is_behind and (not exchange.is_repeating or left
                                and left["position"] == exchange.position):
            self._is_behind = self._left = False
            self._lacks = self._variables.load(left and left["variables"])
        if not exchange.is_repeating:
            self._calls.repeats.forget()
        self._has_evaluated = False
        self._journal.begin_turn(exchange.position)
        if exchange.leads and not (exchange.is_repeating or self._has_warned):
            self._warn_if_false()

    def end_step(self) -> None:
        exchange = self._exchange
        self._journal.end_turn(not exchange.is_repeating, exchange.leads)

    def stop(self) -> None:
        """The run has been stopped."""
        exchange = self._exchange
        if exchange.leads and not (exchange.is_repeating or self._is_behind):
            self.end_step()
            self._journal.leave_behind("end", {
                "position": exchange.position,
                "variables": self._variables.save()})

    def _warn_if_false(self) -> None:
        lost = [f'its variable "{x.variable}"' for x in self._lacks
                if x.is_model] + ["its earlier scores"] * self._has_missed
        if lost:
            self._has_warned = True
            self._exchange.client.report(
                _abi.REPORT_WARNING, "the lead's script has not got "
                f"{lost[0]} back: if that matters, {OWN_RESUME}")
