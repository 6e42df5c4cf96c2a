# SPDX-License-Identifier: Apache-2.0
"""What the Hugging Face Trainer and Lightning have in common.

A trainer counts its epochs and steps itself. So a newcomer does not skip
epochs, but takes the lead's counts with the state and begins where they are.
"""
from __future__ import annotations

from typing import Any, Callable, Iterator

from ... import _policy, _process
from ..._error import Error
from ..._libraries import names
from ..._lockstep.cuts import Grain, Plan
from ..._lockstep.loop import Loop
from ..._lockstep.way import Way
from ..._lockstep.window import Window
from . import TorchRun, exact, start
from .exact import Outcome
from .graph import EXAMINED_PASSES


class Record:
    """The counts and callbacks of a trainer, as an object for `keep=`."""

    def __init__(self, describe: Callable[[], Any]) -> None:
        self._describe = describe
        self.taken: Any = None  # from the run; the trainer restores it

    def freeze(self) -> None:
        """The training has ended, and what follows is not recorded."""
        last = self._describe()
        self._describe = lambda: last

    def state_dict(self) -> Any:
        return self._describe()

    def load_state_dict(self, state: Any) -> None:
        self.taken = state


def begins_whole(size: int, needs_cut: bool = False) -> bool:
    """Whether windows of this size are assigned whole, and are cut only after
    the run has tested that."""
    return size > 1 and not needs_cut and _process.get_mini_batches() != "cut"


class Planner:
    """Has a trainer's mini-batches cut or assigned whole, as the option of the
    run says, or else as way.py finds best. Without an accumulation they are
    cut, unless that changes the loss."""

    def __init__(self, run: TorchRun) -> None:
        self._run = run
        self._ways: dict[int, Way] = {}  # by the size of a window
        self._plan = Plan(1)
        self._needs_cut = False
        # Of the passes since the members have changed; see Group.n_changes.
        self._n_agreed, self._n_changes = 0, -1

    def iterate(self, size: int, end: int, skip: int = 0,
                needs_cut: bool = False,
                count_tokens: Callable[[Any], int | None] | None = None
                ) -> Iterator[Window]:
        """Begins an epoch; see Plan and Windows.iterate."""
        run, option = self._run, _process.get_mini_batches()
        is_whole, self._needs_cut = begins_whole(size, needs_cut), needs_cut
        way = (self._ways.setdefault(size, Way(run.group, size))
               if is_whole and option == "auto" else None)
        self._plan = Plan(
            size, end, is_whole, way=way, count_tokens=count_tokens,
            may_stop_cutting=size == 1 and not needs_cut and option != "cut")
        assert run.windowing
        return run.windowing.iterate(self._plan, skip)

    def test_cut(self, window: Window, own: exact.Pass) -> Any:
        """Comes before each pass, and returns its rows."""
        run, verdict = self._run, self._run.verdict

        def test() -> Outcome:
            cut = run.passes.current.cut
            assert cut
            run.stopwatch.spoil()
            return exact.CutTest(own, len(cut.own), lambda rows:
                                 window.load_part(cut.own[rows.start:rows.stop]),
                                 run.generators, run.collectives,
                                 run.divisors).run()

        if self._plan.way:
            self._plan.way.test(lambda: not exact.find_batch_norm(own.model)
                                and test() is Outcome.EXACT)
        verdict.leave_to_trainer()
        if self._needs_cut:
            verdict.leave_untested(own.is_coupled)
            return own.batch
        outcome = test() if verdict.is_due() else None
        if self._stops_cutting(window, outcome):
            verdict.explain_stop()
            rows = window.make_whole()
            return own.prepare(*rows) if rows else own.batch
        if run.group.cutter.has_stopped_cutting and not run.is_whole():
            outcome = Outcome.CHANGED  # and no member has room for all rows
        if outcome:
            verdict.take_outcome(outcome)
        return own.batch

    def _stops_cutting(self, window: Window, outcome: Outcome | None) -> bool:
        """In their first passes the members hear whether any test has failed.
        """
        group = self._run.group
        if not (self._plan.may_stop_cutting and window.may_become_whole()):
            return False
        if self._n_changes != group.n_changes:
            self._n_agreed, self._n_changes = 0, group.n_changes
        if (self._n_agreed < EXAMINED_PASSES
                and not group.cutter.has_stopped_cutting):
            self._n_agreed += 1
            failures, uncut = zip(*group.gather("the test of the cut", [
                outcome is Outcome.CHANGED, group.cutter.uncut]).values())
            if any(failures):
                group.cutter.stop_cutting(max(uncut))
        return (group.cutter.has_stopped_cutting
                and group.cutter.can_hold(window.largest))


def check_policy(what: str) -> None:
    if not _process.is_lockstep():
        _policy.ask_for_lockstep()
        raise Error(f"{what} needs `ebsp run -p balance`; for other policies "
                    "see TRAINERS in ebsp-dealt(7)")


def join(model: Any, optimizers: Any, loader: Any, record: Record,
         grain: Grain = Grain()) -> tuple[TorchRun, Loop, Any]:
    """Returns the run, its loop, and the loader to loop over."""
    run, joined = start(model, optimizers, loader, None, [record], "mean",
                        grain)
    assert run.loop
    run.loop.expect_trainer()
    for lost, reason in names.lacking.items():
        run.group.warn(f"the training goes on without {lost.value}, because "
                       f"for that {reason}")
    return run, run.loop, joined
