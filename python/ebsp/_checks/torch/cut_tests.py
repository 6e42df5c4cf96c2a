# SPDX-License-Identifier: Apache-2.0
"""When a trainer tests the cut, on which samples, and what the run then says.
"""
from __future__ import annotations

from collections import Counter
from functools import partial
from typing import Any

from ... import _abi, _advice
from ..._accumulation.window import Window
from ..._data.torch.survey import list_shapes
from ..._group.events import Listener
from ..._lockstep.torch.run import TorchRun
from ..._lockstep.torch.trainers import Planner, Task, may_split
from ..comparison import CERTAIN, REMEDIES, Cause, measure_pairs
from ..datasets import Datasets
from . import exact
from .exact import Outcome
from .norms import has_batch_norm

_FIRST_TESTS = 3  # because one share may hide a cause by chance
# The first steps may show nothing, as behind a matrix that begins at zero. The
# count of steps grows by these factors from one late comparison to the next.
_GROWTH, _GROWTH_AT_EPOCHS, _FIRST_LATE = 4, 1.5, 16
_LEAST_SAMPLES = 4  # two for each part
# Whole mini-batches are right for these.
_STOPPING = (*CERTAIN, Cause.CARRIED_STATE, Cause.NOISE, Cause.FAILED,
             Cause.SECOND_DERIVATIVE)
# With these no test can tell, so a cut goes on only if the user has chosen it.
_UNTESTABLE = Cause.GATHERS, Cause.LOADING


def choose_parts(own: range, n: int, n_rows: int, is_shifted: bool,
                 lacks: list[int]) -> tuple[range, range]:
    """Divides `n` of the rows of a mini-batch, near the share `own`. Shifted
    ones reach into the next share. A script may fail on a single sample, so a
    part has only one if the share has, or if there are too few. If the share
    has two short rows, these are a part; see measure_pairs for `lacks`."""
    if any(lacks) and not is_shifted:
        i = lacks.index(max(lacks))
        before, pair, after = own[:i], own[i:i + 2], own[i + 2:]
        if min(n - 2, max(len(before), len(after))) >= 2:
            return ((before[2 - n:], pair) if len(before) > len(after)
                    else (pair, after[:n - 2]))
    start = min(own.start + is_shifted * n // 2, n_rows - n)
    n_second = max(n // 4, 1 + (len(own) > 1 and n >= _LEAST_SAMPLES))
    rows = range(start, start + n)
    return rows[:-n_second], rows[-n_second:]


class CutTests(Listener):
    def __init__(self, run: TorchRun, datasets: Datasets) -> None:
        self._run, self._group, self._datasets = run, run.group, datasets
        self._turns: Counter[tuple[int, bool]] = Counter()  # see _take_turn
        self._last_late: Counter[tuple[int, bool]] = Counter()  # a turn
        self._is_late = False
        self._n_made = 0
        self._untested: tuple[int, int] | None = None  # see _may_save
        self._is_awaited = False  # the next test, by a checkpoint
        run.group.put_off_checkpoints(self._may_save)
        self._has_cut = False
        self._cause: Cause | None = None  # why a cut changes the gradient
        self._doubt: Cause | None = None  # about the pass under way
        # Of a share that is collated by itself, with its own padding.
        self._padding_matters = self._has_padding_differed = False
        self._loads_apart = False
        # As pad_packed_sequence does, which needs a row of the full length.
        self._fails_on_slices = False

    def on_trainer_pass(self, planner: Planner, window: Window,
                        task: Task) -> None:
        cutter = self._group.cutter
        if planner.plan.is_whole and window.is_whole:
            self._seek_carried_state(window, task)
        if planner.needs_cut:
            self._leave_untested(task.is_coupled)
            return
        may_stop = planner.plan.may_stop_cutting and window.may_become_whole()
        may_start_again = (planner.plan.may_stop_cutting
                           and planner.can_start_again())
        is_turn = not cutter.has_stopped_cutting and self._take_turn(
            window, task, may_stop)
        if may_stop and not is_turn and self._run.is_divided():
            self._untested = self._group.n_changes, self._group.count_steps()
        if is_turn:
            cause = self._find_cause(window, task, may_start_again)
            if may_stop:
                self._agree(cause, planner.plan.may_split)
        elif may_start_again and window.largest >= _LEAST_SAMPLES:
            # The other workers may come when that is too late.
            self._find_cause(window, task, may_start_again)
        if (may_stop and cutter.has_stopped_cutting
                and cutter.can_hold(window.largest)):
            task.batch = self._make_whole(window, task)
            return
        self._note_pass()
        task.batch = self._choose_rows(window, task)

    def _may_save(self) -> bool:
        """The run goes back to its last checkpoint if a test fails. So that
        follows a tested step, which shows any term that has begun and stayed.
        A newcomer does not know of the last step, so it ends the wait."""
        group = self._group
        self._is_awaited = (
            self._untested == (group.n_changes, group.count_steps() - 1)
            and may_split() and not self._run.stepping.are_local)
        return not self._is_awaited

    def _agree(self, own: Cause | None, splits: bool) -> None:
        """The members hear whether any comparison has failed."""
        group = self._group
        told, uncut = zip(*group.gather("the test of cut mini-batches", [
            own and own.name, group.cutter.uncut]).values())
        if any(told):
            group.cutter.stop_cutting(max(uncut))
            self._explain_stop(next(x for x in Cause if x.name in told),
                               splits)

    def _make_whole(self, window: Window, own: Task) -> Any:
        """A dummy batch takes as many rows as in later steps, because the loss
        may fail on fewer."""
        rows, = window.make_whole() or [window.slicer.load_together(
            window.cut, range(self._count_fitting(window.largest)))]
        return own.prepare(rows)

    def _take_turn(self, window: Window, own: Task,
                   is_common: bool) -> bool:
        """Whether a member may compare before the pass under way. The count
        begins anew with each newcomer, so all members answer alike for passes
        that are common to them. The last step shows any term that has begun
        late and stayed."""
        if not self._run.is_divided():
            return False
        key = self._group.n_changes, is_common
        self._turns[key] += 1
        turn = self._turns[key]
        growth = _GROWTH_AT_EPOCHS if window.ends_epoch else _GROWTH
        self._is_late = (own.is_in_last_step and window.index == 0 or turn
                         >= max(_FIRST_LATE, growth * self._last_late[key]))
        if self._is_late:
            self._last_late[key] = turn
        if is_common and self._is_awaited:
            self._is_late, self._is_awaited = True, False
        return self._is_late or turn <= _FIRST_TESTS

    def _find_cause(self, window: Window, own: Task,
                    may_start_again: bool) -> Cause | None:
        """Returns a cause only if whole mini-batches are the answer to it."""
        cut = self._run.passes.current.cut
        if not self._cause and cut and cut.count and (
                self._is_late or self._n_made < _FIRST_TESTS):
            own.begin()
            outcome = self._compare(window, own)
            cause = outcome.cause
            if may_start_again and cause and cause is not Cause.MEMORY:
                self._group.start_splitting(cause.value)
            if (outcome.has_second_derivative and not may_start_again
                    and may_split()
                    and not self._run.batch_norm.cost.is_local):
                cause = Cause.SECOND_DERIVATIVE
            is_untested = cause in _UNTESTABLE or (cause is Cause.SLIGHT
                                                   and not self._has_cut)
            if cause in _STOPPING or is_untested and may_split():
                self._cause = cause
            else:
                self._doubt = cause
        return self._cause

    def _seek_carried_state(self, window: Window, own: Task) -> None:
        """Whole mini-batches are right for any loss, but each worker has such
        state only from its own ones. So the lead tests its first passes."""
        group, cut = self._group, self._run.passes.current.cut
        if (group.leads and group.size > 1 and self._n_made < _FIRST_TESTS
                and cut and cut.count >= _LEAST_SAMPLES):
            own.begin()
            cause = self._compare(window, own).cause
            if cause is Cause.CARRIED_STATE:
                group.doubt(cause.value, REMEDIES[cause].for_trainer)

    def _count_fitting(self, n: int) -> int:
        """How many of so many samples this worker may compute at once."""
        return min([n, *(most for rank, _, most in self._group.cutter.latest
                         if most and rank == self._group.rank)])

    def _compare(self, window: Window, own: Task) -> Outcome:
        """It takes about as many samples as the share has. Leaving out a
        quarter of the mini-batch makes room for the rows in hand."""
        cut = self._run.passes.current.cut
        assert cut
        self._run.stopwatch.spoil()
        self._n_made += 1
        n = max(min(len(cut.own), cut.n_rows * 3 // 4), _LEAST_SAMPLES)
        n = self._count_fitting(min(n, cut.n_rows))
        if n < 2 and self._group.cutter.can_hold(2):
            return Outcome(is_blank=True)  # another member compares
        outcome = Outcome(Cause.MEMORY)
        while outcome.cause is Cause.MEMORY and n > 1:
            outcome = self._compare_parts(window, own, choose_parts(
                cut.own, n, cut.n_rows, self._n_made % 2 == 0,
                measure_pairs(own.batch, len(cut.own))))
            n = (n + 1) // 2
        if outcome.has_passed:
            self._group.count_compared()
        elif outcome.is_blank:  # "no difference found" until one has passed
            self._group.judge(_abi.REPORT_SAME)
        return outcome

    def _compare_parts(self, window: Window, own: Task,
                       parts: tuple[range, range]) -> Outcome:
        """Where the run slices only because of padding, this also finds out
        whether that is needed."""
        run, slicer = self._run, window.slicer
        together, apart, as_share = (partial(x, window.cut) for x in (
            slicer.load_together, slicer.load_apart, slicer.load_part))

        def test(load: exact.Load) -> Outcome:
            whole: Any = load if self._fails_on_slices else together
            outcome = exact.CutTest(
                own, exact.Samples(*parts, whole, load),
                run.generators, run.collectives, run.divisors).run()
            if outcome.has_left_trace:
                self._group.doubt(
                    "the test of cut mini-batches has changed state that it "
                    "cannot restore",
                    "if the step reads from an iterator, let the "
                    "training loader deliver these samples")
            return outcome

        if self._padding_matters or not slicer.may_load_apart:
            return test(as_share)
        # The padding goes into statistics that the test holds still.
        if has_batch_norm(own.model) and not run.batch_norm.cost.is_local:
            return test(as_share)
        outcome = test(apart)
        if outcome.cause is Cause.FAILED:
            self._fails_on_slices = True
            outcome = test(apart)
        if outcome.has_passed:
            self._has_padding_differed = self._has_padding_differed or any(
                list_shapes(apart(x)) != list_shapes(together(x))
                for x in parts)
            if self._has_padding_differed and self._n_made >= _FIRST_TESTS:
                self._loads_apart = True
                slicer.allow_apart(True)
        elif outcome.cause not in (None, Cause.MEMORY):
            self._padding_matters, self._fails_on_slices = True, False
            slicer.allow_apart(False)
            if self._loads_apart:
                self._doubt_earlier_steps()
            return test(as_share)
        return outcome

    def _choose_rows(self, window: Window, own: Task) -> Any:
        """Those in hand, unless they are a slice that the loss fails on."""
        cut = self._run.passes.current.cut
        if self._fails_on_slices and cut and cut.whole is not None:
            self._datasets.note_reload()
            return own.prepare(window.slicer.load_apart(window.cut, cut.own))
        return own.batch

    # ---- the verdict ----

    def _note_pass(self) -> None:
        """The pass under way stays as it is, whatever has been found."""
        doubt, self._doubt = self._doubt, None
        if not self._run.is_divided():
            return
        self._has_cut = True
        cause = self._cause or doubt
        if not cause and self._group.cutter.has_stopped_cutting:
            cause = Cause.COUPLED_SAMPLES  # a newcomer has not heard which
        if cause in CERTAIN:
            self._group.differ(cause.value, REMEDIES[cause].for_trainer)
        elif cause:
            self._group.judge(_abi.REPORT_UNCHECKED, cause.value)

    def _leave_untested(self, is_coupled: bool) -> None:
        """The trainer keeps state between its passes, so it cannot take whole
        mini-batches either. See Task for `is_coupled`."""
        if self._run.is_whole():
            return
        if is_coupled:
            cause = Cause.COUPLED_SAMPLES
            self._group.differ(cause.value, _advice.UNCOUPLE)
        else:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "the trainer keeps state between its "
                "passes, which a test of cut mini-batches would disturb")

    def _explain_stop(self, cause: Cause, splits: bool) -> None:
        """Mini-batches are whole from the one in hand on."""
        self._cause = cause
        if self._has_cut:
            self._doubt_earlier_steps()
        if splits:
            self._group.tell_of_splitting(cause.value)
        else:
            self._group.warn_of_obstacle(
                f"one worker computes each mini-batch, because {cause.value}: "
                f"{REMEDIES[cause].for_trainer}")
        if cause is Cause.CARRIED_STATE:  # which a worker that rests misses
            self._group.count_watched()

    def _doubt_earlier_steps(self) -> None:
        self._group.avoid("the first mini-batches were cut before a test has "
                          "shown that this changes the gradient")
