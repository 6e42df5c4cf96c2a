# SPDX-License-Identifier: Apache-2.0
"""Joins a program at its first backward pass, and connects the parts of this
folder with the run."""
from __future__ import annotations

import contextlib
from typing import Any, ContextManager

from ... import _abi, _process
from ..._advice import ENDED_IN_REPLAY
from ..._client import whereabouts
from ..._client.client import Client
from ..._device import cards
from ..._error import Error, Lost, exit_now
from ..._follow import readings
from ..._patch import accelerate, fabric, loops, names, pytorch
from ..._state.torch import needs
from . import optimizers as _optimizers
from .copies import ReplicaWithCopies
from .exchange import MOST_STEPS, Exchange
from .loop import Loop
from .rates import Rates
from .results import make_results
from .table import StepTable
from .values import Values


class StepsRun:
    """Has the methods of _interface.Run that an unchanged script reaches."""

    def __init__(self, client: Client, table: StepTable,
                 optimizers: list[Any]) -> None:
        self.tensors, self._client = table, client
        self._rates = Rates(optimizers)
        self._replica = ReplicaWithCopies(client, table)
        self._exchange = Exchange(client, self._replica, self._follow_order)
        self._values = Values(self._exchange, table, optimizers)
        self._results = make_results(self._exchange, self._values.are_false)
        self._is_alone = False

    def begin(self) -> None:
        with readings.unwatched():
            self._exchange.enter_if_due()
        self._results.begin()
        self._loop = loop = Loop(self._exchange, self.tensors, self._replica,
                                 self._rates, self._values, self.go_alone)
        whereabouts.watch(self._client, lambda: self._is_alone
                          or loop.is_evaluating())
        loop.calls.watch(loop.backward)
        _optimizers.serve(loop)
        readings.serve(loop.samples)

    def evaluates(self) -> bool:
        return not self._results.is_draft()

    def no_sync(self) -> ContextManager[None]:
        """Only a step exchanges anything, so there is nothing to hold back."""
        return contextlib.nullcontext()

    def _follow_order(self) -> None:
        """A new lead hears what the last one has told."""
        notice = self._exchange.read_notice()
        if "rates" in notice and not self.evaluates():
            self._rates.hear(*notice["rates"])
        self._results.follow_order(notice.get("home"))
        if self._exchange.is_over and not self._is_alone:
            self._is_alone = True
            self._values.stop()
            raise SystemExit(0)

    def go_alone(self) -> None:
        """The script trains parameters that do not travel."""
        if self._is_alone:
            return
        if not self._exchange.leads:
            exit_now(0, "ebsp: the lead worker runs the rest of the script")
        self._warn("the lead worker goes on alone, because the script now "
                   "trains other parameters: -p balance can share that, too")
        self._is_alone = True
        self._loop.stop_skipping()
        names.undo()

    def leave(self, error: BaseException | None) -> None:
        if error is None and not self._client.is_waiting:
            self._is_alone = True
            with contextlib.suppress(Lost):
                self._values.end_step()
                self._warn_of_missing()
                self._exchange.leave()
                self._refuse_early_end()
        elif type(error) is Error:  # a replacement would break the same rule
            with contextlib.suppress(Error):
                self._client.report(_abi.REPORT_HOPELESS)

    def _warn_of_missing(self) -> None:
        """Each other worker may well have one step under way."""
        n = 0 if self._exchange.is_over else self._exchange.n_missing
        if self.evaluates() and n >= max(self._client.order.workers, 2):
            self._warn(f"the script has ended with a model that lacks {n} "
                       "steps: to save one with all, run it again with "
                       "--resume")

    def _refuse_early_end(self) -> None:
        """The lead has saved nothing, and the run would end all the same."""
        exchange = self._exchange
        if exchange.leads and not (self.evaluates() or exchange.is_over):
            self._client.report(_abi.REPORT_HOPELESS)
            exit_now(1, ENDED_IN_REPLAY)

    def _warn(self, text: str) -> None:
        self._client.report(_abi.REPORT_WARNING, text)


def _count_samples() -> int:
    """Those of an epoch, for the progress; 0 if they are not known."""
    with contextlib.suppress(TypeError, IndexError, NotImplementedError):
        return len(readings.list_new()[0].loader.dataset)
    return 0


def start(models: list[Any], optimizers: list[Any]) -> None:
    pytorch.check()
    loops.check()
    inner = list(map(fabric.unwrap_optimizer, optimizers))
    table = StepTable(models, inner)
    client = _process.connect(
        table.entries, None, **table.describe_constants(),
        batches=MOST_STEPS, samples=_count_samples(),
        flags=_abi.START_WHOLE_STEPS)
    cards.report(client, table.devices)
    needs.tell(client, table, inner)
    run: Any = StepsRun(client, table, inner)
    _process.enter(run)
    with names.for_training():
        accelerate.adapt(run, optimizers, None)
        fabric.adapt(run)
        run.begin()
