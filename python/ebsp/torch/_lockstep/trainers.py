# SPDX-License-Identifier: Apache-2.0
"""What the Hugging Face Trainer and Lightning have in common.

A trainer counts its epochs and steps itself. So a newcomer does not skip
epochs, but takes the lead's counts with the state and begins where they are.
"""
from __future__ import annotations

from typing import Any, Callable, Iterator

from ... import _abi, _policy, _process
from ..._comparison import Cause
from ..._error import Error
from ..._libraries import names
from ..._lockstep.choices import Choices
from ..._lockstep.cuts import Grain, Plan
from ..._lockstep.loop import Loop
from ..._lockstep.rescue import Undo
from ..._lockstep.way import Way
from ..._lockstep.window import Window
from . import TorchRun, exact, start
from .checks import STOPPING, Checks


class Record:
    """The counts and callbacks of a trainer, as an object for `keep=`."""

    def __init__(self, describe: Callable[[], Any],
                 note_counts: Callable[[], Undo | None] = lambda: None
                 ) -> None:
        """See Rescue.watch_trainer for `note_counts`."""
        self._describe, self.note_counts = describe, note_counts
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
        self._way: Way | None = None  # of that plan
        self._checks = Checks(run)

    def iterate(self, size: int, end: int, skip: int = 0,
                needs_cut: bool = False,
                count_tokens: Callable[[Any], int | None] | None = None
                ) -> Iterator[Window]:
        """Begins an epoch; see Plan and Windows.iterate."""
        run, option = self._run, _process.get_mini_batches()
        is_whole, self._needs_cut = begins_whole(size, needs_cut), needs_cut
        self._way = way = (self._ways.setdefault(size, Way(run.group, size))
                           if is_whole and option == "auto" else None)
        self._plan = Plan(
            size, end, is_whole, way=way, count_tokens=count_tokens,
            may_stop_cutting=size == 1 and not needs_cut and option != "cut")
        assert run.windowing
        return run.windowing.iterate(self._plan, skip)

    def test_cut(self, window: Window, own: exact.Task) -> Any:
        """Comes before each pass, and returns its rows."""
        run, checks = self._run, self._checks
        cutter = run.group.cutter
        if self._way:
            self._way.test(lambda: checks.allows_cutting(window, own))
        run.verdict.leave_to_trainer()
        run.verdict.note_step(window.ends_epoch or own.is_in_last_step)
        if self._needs_cut:
            checks.leave_untested(own.is_coupled)
            return own.batch
        may_stop = self._plan.may_stop_cutting and window.may_become_whole()
        cause = None
        if not cutter.has_stopped_cutting and checks.take_turn(
                window, own, may_stop):
            cause = checks.find_cause(window, own)
            if may_stop:
                self._agree(cause)
        if (may_stop and cutter.has_stopped_cutting
                and cutter.can_hold(window.largest)):
            return self._make_whole(window, own)
        if cause and self._way:
            self._way.forbid_cutting()
        checks.note_pass()
        return checks.choose_rows(window, own)

    def _agree(self, own: Cause | None) -> None:
        """The members hear whether any comparison has failed."""
        group = self._run.group
        told, uncut = zip(*group.gather("the test of cut mini-batches", [
            own and own.name, group.cutter.uncut]).values())
        if any(told):
            group.cutter.stop_cutting(max(uncut))
            self._checks.explain_stop(next(
                (x for x in STOPPING if x.name in told),
                Cause.COUPLED_SAMPLES))  # an older package names no cause

    def _make_whole(self, window: Window, own: exact.Task) -> Any:
        """A stand-in takes as many rows as in later steps, because the loss
        may fail on fewer."""
        rows, = window.make_whole() or [window.slicer.load_together(
            window.cut, range(self._checks.count_fitting(window.largest)))]
        return own.prepare(rows)


def tell_steps_left(run: TorchRun, n: int) -> None:
    """The run judges by them whether a newcomer is worth its state."""
    run.group.client.report(_abi.REPORT_LAST_STEP,
                            samples=run.group.count_steps() + max(n, 0))


def check_policy(what: str) -> None:
    if not _process.is_lockstep():
        _policy.ask_for_lockstep()
        raise Error(f"{what} needs `ebsp run -p balance`; for other policies "
                    "see TRAINERS in ebsp-dealt(7)")


def join(model: Any, optimizers: Any, loader: Any, record: Record,
         chosen: Choices,
         grain: Grain = Grain()) -> tuple[TorchRun, Loop, Any]:
    """Returns the run, its loop, and the loader to loop over."""
    run, joined = start(model, optimizers, loader, None, [record], "mean",
                        grain, chosen)
    assert run.loop
    run.loop.expect_trainer()
    run.membership.rescue.watch_trainer(record.note_counts)
    for lost, reason in names.lacking.items():
        run.group.warn(f"the training goes on without {lost.value}, because "
                       f"for that {reason}")
    return run, run.loop, joined
