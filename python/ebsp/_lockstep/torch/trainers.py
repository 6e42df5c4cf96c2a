# SPDX-License-Identifier: Apache-2.0
"""What the Hugging Face Trainer and Lightning have in common.

A trainer counts its epochs and steps itself. So a newcomer does not skip
epochs, but takes the lead's counts with the state and begins where they are.
"""
from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Callable, Iterator, Sequence

from torch.nn import Module

from ... import _abi, _claim, _process
from ..._accumulation.window import Window
from ..._client import policy
from ..._error import Error
from ..._group.cuts import Grain, Plan
from ..._loop.loop import Loop
from ..._membership.choices import Choices
from ..._membership.rescue import Undo
from ..._patch import names
from .run import TorchRun, start

_EARLY_STEPS = 3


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
    """Whether the mini-batches of such windows are assigned whole."""
    return size > 1 and not needs_cut and _process.get_mini_batches() != "cut"


def may_split() -> bool:
    """Whether the script is unchanged, and no option asks for a cut."""
    return _claim.may_join() and not (_process.get_mini_batches() == "cut"
                                      or _process.has_limits())


@dataclass
class Task:
    """A pass that a trainer is about to make. A listener may replace its rows.
    """

    model: Module
    # Makes it on other rows. Before the backward pass it tells the second
    # argument what the loss is a mean over, or None for the samples.
    make: Callable[[Any, Callable[[float | None], None]], None]
    batch: Any
    owners: Sequence[object] = ()  # whose attributes `make` may change
    # Does with rows from the loader what the trainer has done with `batch`.
    prepare: Callable[[Any], Any] = lambda rows: rows
    # Its loss is known to depend on the whole mini-batch, if only by less than
    # 16 bits can show.
    is_coupled: bool = False
    begin: Callable[[], None] = lambda: None  # enters the mode of the pass
    is_in_last_step: bool = False  # of the training, as it is planned


class Planner:
    """Has a trainer's mini-batches cut or assigned whole, as the option of the
    run says. By default those of an accumulation stay whole, unless the script
    makes collective calls in its passes. Without an accumulation they are cut,
    unless that changes the loss."""

    def __init__(self, run: TorchRun) -> None:
        self._run = run
        self.plan = Plan(1)
        self.needs_cut = False
        self._largest = 0  # mini-batch of the present window, in samples
        self._has_cut = self._has_lost_lead = False
        run.group.call_on_taking_lead(self._take_over)
        run.group.allow_going_back(self._may_go_back, has_journal=False)

    def iterate(self, size: int, end: int, skip: int = 0,
                needs_cut: bool = False,
                count_tokens: Callable[[Any], int | None] | None = None
                ) -> Iterator[Window]:
        """Begins an epoch; see Plan and Windows.iterate."""
        run, option = self._run, _process.get_mini_batches()
        is_whole, self.needs_cut = begins_whole(size, needs_cut), needs_cut
        self.plan = Plan(
            size, end, is_whole, count_tokens=count_tokens,
            may_start_cutting=is_whole and option != "whole",
            may_stop_cutting=size == 1 and not needs_cut and option != "cut",
            may_split=(size == 1 and not needs_cut and option == "auto"
                       and may_split()))
        assert run.windowing
        return run.windowing.iterate(self.plan, skip)

    def _can_split(self) -> bool:
        return (_claim.may_join() and self._run.group.may_start_splitting()
                and _process.workers() > 1
                and self._run.group.cutter.can_hold(self._largest))

    def can_start_again(self) -> bool:
        """Whether it costs little to begin anew as a plain loop. No step is
        wrong yet, so that is not worth a risk to the script's variables."""
        return (self._run.group.count_steps() < _EARLY_STEPS
                and self._can_split() and _process.repeats_exactly())

    def _take_over(self) -> None:
        """The run's first lead has entered before there was a planner."""
        self._has_lost_lead = self._run.group.has_lost_lead

    def _may_go_back(self) -> bool:
        """From a checkpoint the run goes on without cuts, which helps only if
        it had any. What a lost lead has taken with it says nothing against the
        cut."""
        return (self._can_split() and not self._has_lost_lead
                and (self._has_cut or not self._run.group.has_checkpoint))

    def begin_pass(self, window: Window, task: Task) -> Any:
        """Comes before each pass, and returns its rows."""
        self._largest = window.largest
        self._has_cut = self._has_cut or self._run.is_divided()
        for listener in self._run.listeners:
            listener.on_trainer_pass(self, window, task)
        return task.batch


def tell_steps_left(run: TorchRun, n: int) -> None:
    """The run judges by them whether a newcomer is worth its state."""
    run.group.client.report(_abi.REPORT_LAST_STEP,
                            samples=run.group.count_steps() + max(n, 0))


def check_policy(what: str) -> None:
    if not _process.is_lockstep():
        policy.ask_for_lockstep()
        raise Error(f"{what} needs `ebsp run -p balance`; for other policies "
                    "see OTHER POLICIES in ebsp-python(7)")
    policy.confirm_lockstep()


def join(model: Any, optimizers: Any, loader: Any, record: Record,
         chosen: Choices,
         grain: Grain = Grain()) -> tuple[TorchRun, Loop, Any]:
    """Returns the run, its loop, and the loader to loop over."""
    run, joined = start(model, optimizers, loader, None, [record], "mean",
                        grain, chosen, can_catch_up=True)
    assert run.loop
    # A script that imports ebsp may add up what each worker has counted.
    run.loop.expect_trainer(
        spares_late=_claim.is_taken() and not _process.tells_workers_apart())
    run.membership.rescue.watch_trainer(record.note_counts)
    for lost, reason in names.lacking.items():
        run.group.warn(f"the training goes on without {lost.value}, because "
                       f"for that {reason}")
    return run, run.loop, joined


def note_skipped_save() -> None:
    """This worker leaves a checkpoint to the lead."""
    for listener in getattr(_process.current(), "listeners", ()):
        listener.on_skipped_save()
