# SPDX-License-Identifier: Apache-2.0
"""Leaves the files of a script to the lead, which tells the others with each
push where it has them. See _output/results/."""
from __future__ import annotations

from typing import Any, Callable

from ... import _abi, _guards, _process
from ..._error import warn
from ..._output.earlier import EarlierModels
from ..._output.results.drafting import Drafting
from ..._output.results.start import view
from ..._output.results.view import Rule
from ..._patch import names
from .exchange import Exchange

_MOST_NAMES = 20  # the shortest ones, which are those of the folders


class Unprotected:
    """Only knows from which step on this worker saves for the run."""

    def __init__(self, exchange: Exchange) -> None:
        self._exchange = exchange
        self._first_real: int | None = None  # a step, once this worker leads

    def begin(self) -> None:
        """The files stay as the script writes them."""

    def is_draft(self, path: str = "") -> bool:
        """The lead's script repeats the changes of the steps that are done."""
        return (self._first_real is None
                or self._exchange.position < self._first_real)

    def follow_order(self, home: dict[str, Any] | None) -> None:
        if self._exchange.leads and self._first_real is None:
            self._take_lead()

    def _take_lead(self) -> None:
        self._first_real = min(self._exchange.goal, self._count_done())

    def _count_done(self) -> int:
        return self._exchange.position - self._exchange.n_missing


class Results(Unprotected, Drafting, Rule):
    def __init__(self, exchange: Exchange,
                 is_misled: Callable[[], bool]) -> None:
        Unprotected.__init__(self, exchange)
        Drafting.__init__(self)
        self._is_misled = is_misled
        self._has_followed = False  # an order
        self._earlier: EarlierModels | None = None

    def begin(self) -> None:
        view.drafts.reveal()
        view.follow(self)
        self._begin_drafting()

    def follow_order(self, home: dict[str, Any] | None) -> None:
        if home and not self._home:
            self._adopt(home)
        super().follow_order(home)
        self._has_followed = True
        self._switch()

    def _take_lead(self) -> None:
        super()._take_lead()
        exchange, n_done = self._exchange, self._count_done()
        is_after_loss = self._has_followed or _process.is_replacement()
        if self._home and is_after_loss:
            self._tell_gap("what the lost lead had not saved by step "
                           f"{self._first_real}")
        if self._home:
            self._tell_places(is_after_loss)
        elif not n_done:
            self._publish(view.drafts.list_paths())  # it repeats nothing
        if n_done and (_process.is_resumed() or _process.is_replacement()):
            self._earlier = EarlierModels(
                True, warn, "compare the two when the run has ended",
                self._is_misled)
            with names.for_training():
                self._earlier.watch_events()
        self._home = self._home or self._own
        first = list(self._home["names"].items())[:_MOST_NAMES]
        exchange.tell_notice("home", {**self._home, "names": dict(first)})

    def _count_steps(self) -> int:
        return self._exchange.position

    def _warn(self, text: str) -> None:
        self._exchange.client.report(_abi.REPORT_WARNING, text)


def make_results(exchange: Exchange,
                 is_misled: Callable[[], bool]) -> Unprotected:
    return (Results(exchange, is_misled) if _guards.is_on("_output")
            else Unprotected(exchange))
