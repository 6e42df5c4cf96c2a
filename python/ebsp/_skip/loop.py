# SPDX-License-Identifier: Apache-2.0
"""What a worker does with each mini-batch of the script's loop.

A mini-batch begins when the loop takes it from its loader. If there is none,
or the loop reads ahead, it begins with the forward pass. It lasts until the
next one begins.

In a loop that accumulates gradients, all passes of a mini-batch belong to one
worker. In any other the members split the calls of each mini-batch. They also
do so if the loop uses its gradients so often that they would take turns, or if
it changes a buffer.
"""
from __future__ import annotations

import contextlib
from collections import deque
from typing import Any, Callable, ContextManager, Iterator

from torch import Tensor
from torch.nn import Module
from torch.optim import LBFGS, Optimizer

from .. import _abi, _process
from .._client.whereabouts import name_error
from .._digest import derive_seed
from .._error import Error
from .._follow import loop, readings
from .._follow.loop import FIRST_SKIPPED, Backward, Role
from .._generators import are_equal
from .._lockstep.torch.run import TorchRun
from .._patch import names, pytorch
from .._split import calls as split_calls
from .._state.torch.replica import Replica
from .._sync.torch import nodes
from .agreement import OWN_COUNTS, Agreement
from .blocks import Blocks, divide
from .buffers import Buffers
from .outputs import Outputs
from .replay import Replay
from .roll_call import RollCall

# A loop may begin to accumulate after a warm-up, so until then no worker rests
# for lack of something to divide.
_WARM_UP = 64
_TOLD_AT = 7  # the mini-batch at which a loop hears of an option without use
_LONG_EVALUATION = 4  # calls; fewer do not pay for the tests of a split
_MOST_OBSTRUCTED = 4  # see Calls.n_obstructed
_MOST_SERIAL = 3  # windows in a row; a single one may have had a validation
_LOOKS_APART = 17  # mini-batches; see Loop.has_drawn


class Loop(loop.Loop):
    def __init__(self, run: TorchRun, replica: Replica,
                 note_forward: Callable[[int], None],
                 has_loader: Callable[[], bool],
                 lose_samples: Callable[[int], None]) -> None:
        super().__init__(run.tensors.is_training)
        self._run, self._group, self._passes = run, run.group, run.passes
        self._membership, self._replica = run.membership, replica
        self._note_forward, self._lose_samples = note_forward, lose_samples
        self._has_loader = has_loader
        self.split = split_calls.Calls(run, readings.is_of_loop,
                                       lambda: self.accumulates)
        # L-BFGS decides by each loss, and without an optimizer of PyTorch no
        # step shows where an accumulation ends.
        self._always_splits = (
            _process.get_mini_batches() == "split" or not replica.optimizers
            or any(isinstance(x, LBFGS) for x in replica.optimizers))
        run.local.allow(False)
        # A closure has made the first pass, before its step could be watched.
        self._has_unseen_step = pytorch.is_in_step()
        self.agreement = Agreement(
            run.group, replica,
            lambda: run.membership.enter(_abi.COLLECT_IF_FIRST))
        self._statistics = run.statistics
        self.roll_call = RollCall(run.group, bool(replica.optimizers))
        self.replay = Replay(run, replica)
        self.outputs = Outputs(run, replica, self.calls.uses,
                               self.split.channel)
        self.buffers = Buffers(run)
        self._blocks: Blocks | None = None
        self._gradient_watch = contextlib.ExitStack()
        self._is_watching = False
        names.on_undo(self._gradient_watch.close)

        # These describe the mini-batch in hand.
        self.batch, self.size = -1, 1
        self.splits = False  # its calls
        self.has_lead_part = False  # lines behind it that only the lead runs
        self._n_evaluated = 0  # outermost calls of an evaluation behind it
        self._is_augmented = False  # is known only for the compared one

        self._origin = 0  # the mini-batch after the last one that was split
        self._first_size = 0
        self.n_live = 0  # mini-batches that were no replay
        self._step_began = 0  # the first mini-batch since the last step
        self._lengths = deque([1], 2)  # of the last steps, in mini-batches
        self._n_serial = 0  # windows since the last parallel one
        self.accumulates = self.has_shared_window = False
        self._evaluates_long = True  # unless the last evaluation was short
        self.has_drawn = False  # from a seed that the script alone lacks

    # ---- from one mini-batch to the next ----

    def advance(self, may_give_state: bool) -> None:
        """Ends the mini-batch in hand, and makes the calls between two steps.
        """
        membership, passes = self._membership, self._passes
        self.outputs.pause()
        self._end_batch()
        self.batch += 1
        if self._blocks and (self.batch >= self._blocks.end
                             or not membership.is_live):
            batches = range(self._blocks.first, self.batch)
            self.close_window()
            if membership.is_live and not self._run.local.is_on:
                self.agreement.end_window(batches)
                self._always_splits |= self.buffers.end_window()
            self.buffers.pause()
        self._always_splits |= self.agreement.has_failed or self._takes_turns()
        if (membership.is_live and not self._blocks and may_give_state
                and passes.is_between_steps()):
            if not self.wants_split():
                self.agreement.check_order()
            membership.rescue.mark()
            self._run.local.between_steps()
            self._rest_if_idle()
            self._tell_of_options()

    def _takes_turns(self) -> bool:
        return (self._n_serial >= _MOST_SERIAL
                and _process.get_mini_batches() != "whole")

    def _rest_if_idle(self) -> None:
        """A worker that cannot skip could not replay either, so each try to
        take it back would hold up the run."""
        group = self._group
        if (self.calls.n_obstructed >= _MOST_OBSTRUCTED and not group.leads
                and group.cutter.is_idle()):
            group.withdraw("it gains nothing, because "
                           f"{self.calls.explain_delay()}", _abi.CHOICE_FORCED)
        self._membership.rest_if_idle(_abi.COLLECT_IF_FIRST)

    def _tell_of_options(self) -> None:
        group = self._group
        if self.batch < _TOLD_AT or group.size < 2:
            return
        if self.wants_split() and group.steps > 1:
            group.warn("workers that split calls take no local steps: for "
                       "these, run with --mini-batches cut")
        elif not (self.wants_split() or self.accumulates):
            group.warn_of_obstacle(
                "one worker computes all mini-batches, because the run has "
                "--mini-batches whole: leave that out, or let the program "
                "accumulate gradients")

    def _end_batch(self) -> None:
        if self._has_unseen_step and self.n_passes:
            self._has_unseen_step = False
            self.complete()
            self._run.stepping.count_step(0)
        if self.n_passes and self.is_in_step:
            self.accumulates = True
            self._run.local.allow(not self._always_splits)
        elif not self.n_passes and self._step_began == self.batch:
            self._step_began += 1
        if self._n_evaluated:
            self._evaluates_long = self._n_evaluated >= _LONG_EVALUATION
        self.n_passes, self.has_lead_part, self._n_evaluated = 0, False, 0

    def begin(self, size: int, n_left: int | None, may_keep: bool) -> None:
        """Follows `advance`. `n_left` counts the rest of the epoch."""
        self.size, is_live = size, self._membership.is_live
        self._first_size = self._first_size or size
        self._passes.stopwatch.come_back()
        self.n_live += is_live
        self.splits = is_live and self.wants_split()
        # The policy gives whole mini-batches only to a lead that has had one.
        is_first = self.n_live == 1 and self._group.leads
        self.split.begin_batch(self.batch, self.splits and not is_first)
        self.calls.notes_losses = not self.splits
        if self.splits:
            self._origin = self.batch + 1
            self.agreement.begin_trial(self._origin)
            self._begin_turn(self.batch, Role.COMPUTES, None, False, False)
            self.roll_call.begin_work(is_due=False)
            return
        if is_live:
            self._blocks = self._blocks or self._open_window(n_left)
            self.roll_call.begin_work(is_due=not self._run.local.is_on)
        blocks = self._blocks if self._membership.is_live else None
        is_own = bool(blocks and blocks.enter(self.batch, size))
        if blocks:
            self._statistics.begin_batch(self.batch, is_own)
            self._watch_buffers()
        learns = self.agreement.needs_forward(self.batch)
        self._begin_turn(
            self.batch, Role.COMPUTES if is_own
            else Role.LEARNS if learns else Role.SKIPS,
            blocks.losses.get(self.batch) if blocks else [], learns,
            may_keep and (learns or self._group.size > 1))

    def _may_split(self) -> bool:
        return not (self._run.local.is_on
                    or _process.get_mini_batches() == "whole")

    def watching(self, model: Module) -> ContextManager[None]:
        if (self._blocks and self.batch in self.agreement.trial
                and self._group.leads and self._may_split()):
            return self.buffers.watching_call(model)
        return contextlib.nullcontext()

    def _watch_buffers(self) -> None:
        if self._may_split():
            self.buffers.watch(
                self.batch < self.agreement.trial.stop
                or self.replay.steps < len(self._replica.optimizers))

    def _begin_turn(self, number: int, role: Role, losses: list[Any] | None,
                    learns: bool, may_keep: bool) -> None:
        role = self.outputs.choose(
            number, role, self._membership.is_live and self.may_skip(),
            losses is not None)
        super()._begin_turn(number, role, losses, learns, may_keep)
        self.outputs.begin(self.keeps)

    def learn(self) -> None:
        """The values that have arrived do not fit the mini-batch in hand, so
        this worker computes the forward pass after all."""
        self.role = Role.LEARNS
        self.calls.begin_batch()
        self.calls.uses.forget_given()

    @property
    def has_made_up_values(self) -> bool:
        """Whether this worker, while it was live, has given its script a loss,
        an output or a mini-batch that was not true and that it may use."""
        return self.outputs.has_made_up_values or self.calls.uses.has_misled

    def wants_split(self) -> bool:
        """Only the second mini-batch shows whether a loop accumulates."""
        if self._blocks or _process.get_mini_batches() == "whole":
            return False
        return self._always_splits or self.batch > 0 and not self.accumulates

    def save(self) -> dict[str, Any]:
        return {"origin": self._origin, "idle": self.split.account.is_idle,
                "evaluations": self.split.splits_evaluations,
                "splits": self._always_splits, "serial": self._n_serial,
                **self.agreement.save(), **self.outputs.save()}

    def load(self, state: dict[str, Any]) -> None:
        """The state of an older release lacks some of these."""
        self._origin = state.get("origin", 0)
        self._always_splits |= state.get("splits", False)
        self._n_serial = state.get("serial", 0)
        self.split.splits_evaluations = state.get("evaluations", True)
        self.split.account.load(state.get("idle", False))
        self.agreement.load(state)
        self.outputs.load(state)

    def correct_size(self, size: int) -> None:
        """Only the loaded mini-batch has shown it. The first one may have come
        and gone before the join, and is taken to be like the second."""
        n_unseen = size - 1 if self.batch == self._first_size == 1 else 0
        if self._blocks:
            self._blocks.add_samples(size - self.size + n_unseen)
        elif self.splits:
            self._run.epochs.count_drawn(n_unseen)
            self._passes.add_samples(n_unseen if self._group.leads else 0)
        self.size = size

    @contextlib.contextmanager
    def seeded(self, number: int) -> Iterator[None]:
        """What a worker may skip draws from a seed of its own. So all other
        lines of the script get the same random numbers in all workers."""
        if not self.may_skip():
            yield
            return
        generators = self._run.generators
        is_compared = self.agreement.is_compared(self.batch)
        looks = is_compared or not self.has_drawn and (
            self.batch < self._origin + _LOOKS_APART
            or self.batch % _LOOKS_APART == 0)
        with generators.seeded(
                derive_seed(self._replica.seed, self.batch, 0, number)):
            before = looks and generators.save()
            yield
            if looks and not are_equal(before, generators.save()):
                self.has_drawn |= self._membership.is_live
                if is_compared and number:
                    self.agreement.note_draws()
                elif is_compared:
                    self._is_augmented = True

    def load_whole(self, load: Callable[[], Any]) -> Any:
        """Any worker loads a mini-batch with the same random numbers."""
        self._is_augmented = False
        with self.seeded(0):
            batch = load()
        if self.agreement.is_compared(self.batch):
            self.agreement.note_loaded(batch, self._is_augmented)
        return batch

    def loads_anew(self) -> bool:
        """Whether the members compare this mini-batch, although the processes
        of their loaders have drawn other random numbers so far."""
        trial = self.agreement.trial
        return self._membership.is_live and self._group.size > 1 and (
            trial.start > self._origin if self.batch in trial
            else self.agreement.is_compared(self.batch)
            and self.role is not Role.SKIPS)

    def may_skip(self, n_ahead: int = 0) -> bool:
        """The only worker of a run draws and loads as the script does alone,
        and so do members that split calls."""
        if self.batch + n_ahead < self._origin + FIRST_SKIPPED:
            return False
        return not self._membership.is_live or not self.splits and (
            max(_process.workers(), self._group.size) > 1)

    @property
    def is_alone(self) -> bool:
        """Whether no call of the mini-batch in hand needs to be seen. If a
        resting worker may skip it, it needs its seed."""
        return (self._membership.is_live and self._group.size == 1
                and self.batch >= FIRST_SKIPPED and not self.may_skip())

    def _note_sharing(self) -> None:
        self.has_shared_window = True
        self._group.judge(_abi.REPORT_WATCHED, can_check=False)
        if self._run.local.is_on:  # a member may be lost before the first mean
            self._group.judge(_abi.REPORT_UNCHECKED, "the workers have taken "
                              "steps of their own", can_check=False)

    # ---- windows ----

    def _open_window(self, n_left: int | None) -> Blocks:
        """A step is expected to be as long as the last ones. If it goes on
        beyond that, the windows double."""
        group, usual = self._group, max(self._lengths)
        n_done = self.batch - self._step_began
        length = usual - n_done if n_done < usual else n_done - usual + 1
        length = min(length, n_left or length)
        n_first = self.agreement.trial.stop - self.batch  # the lead's
        if n_first > 0 and not (self.replay.steps or self._run.local.is_on):
            length = n_first
        is_on_trial = n_first > 0 or length == 1 and self.batch < _WARM_UP
        ranks = ([group.lead] * length if is_on_trial
                 else divide(group, length, self.size))
        if set(ranks) != {group.lead}:
            self._note_sharing()
            self.agreement.note_sharing(self.batch, ranks)
        self._statistics.begin_window()
        self._run.metadata.hold_rates(True)
        return Blocks(group, self._passes, self._run.all_reduce, self._combine,
                      self.batch, ranks, self.size,
                      is_on_trial or self.replay.steps == 0,
                      self._run.local.is_on, self.outputs, self.buffers)

    def expects_own(self, batch: int) -> bool:
        """Whether this worker will probably need a later mini-batch. That is
        true for some of each step, or a loader would draw without an end."""
        trial = self.agreement.trial
        if not self._membership.is_live:
            return not trial.stop <= batch < self.replay.goal - 1
        if batch < trial.stop or self.splits or not self.accumulates:
            return True
        rank = self._blocks.find_rank(batch) if self._blocks else None
        if rank is not None:
            return rank == self._group.rank
        ranks = divide(self._group, max(self._lengths), self.size)
        index = (batch - self._step_began) % len(ranks)
        return ranks[index] == self._group.rank or (
            index == 0 and self._group.rank not in ranks)

    def complete(self) -> None:
        """The script is about to use its gradients, or to leave its loop."""
        if self._blocks and self.calls.is_outside:
            self._blocks.complete()

    def close_window(self) -> None:
        if blocks := self._blocks:
            blocks.close()
            self._n_serial = (0 if blocks.was_parallel
                              else self._n_serial + blocks.was_serial)
            self._run.epochs.count_drawn(blocks.n_unforeseen)
            self._blocks = None
            self._run.metadata.hold_rates(False)
        self.outputs.close_window()

    @property
    def is_in_step(self) -> bool:
        return self._step_began <= self.batch

    @property
    def begins_step(self) -> bool:
        return self._step_began == self.batch

    @property
    def is_in_window(self) -> bool:
        """Then the other members may be at other mini-batches."""
        return bool(self._blocks) and self.is_in_step

    def _combine(self) -> None:
        assert self._blocks
        self._unwatch_gradients()
        n_lost, is_local = len(self._blocks.lost), self._run.local.is_on
        statistics = None if is_local else self._statistics.describe()
        try:
            self._run.gradients.combine()
        except Error as error:  # the members are at different steps
            if type(error) is not Error:
                raise
            raise Error(f"{error}; {OWN_COUNTS}") from None
        if not is_local:
            self._statistics.compose(statistics, self._blocks.computers)
        elif not self._blocks.has_computed:
            self.replay.give_zeros()
        if n_lost := len(self._blocks.lost) - n_lost:
            self._lose_samples(n_lost * self.size)
            self.replay.give_zeros()  # nobody else may have had a pass

    # ---- passes ----

    def note_forward(self, rows: int) -> None:
        self._note_forward(rows)

    def note_arguments(self, tensors: list[Tensor]) -> None:
        """An adversarial training makes the input of a pass from the gradient
        of the last input. Only a loader shows which passes belong together."""
        if not (self._always_splits or self._has_loader()
                or self.batch >= self._origin + len(self.agreement.trial)):
            self._always_splits = nodes.has_input_gradient(tensors)

    def note_evaluation(self) -> None:
        """The members that wait for this one would evaluate only after it."""
        if not self.n_passes:
            return
        self.go_away()
        self._n_evaluated += 1
        if (self._blocks and self._membership.is_live and self._evaluates_long
                and self.split.splits_evaluations and self._may_split()
                and not self.has_lead_part):
            self.split.begin_evaluation()

    def go_away(self) -> None:
        """The script leaves its steps, to evaluate or to end an epoch."""
        self.complete()
        self.buffers.pause()
        self._passes.stopwatch.go_away()
        if not self._run.local.is_on:
            self.roll_call.end_work(is_away=True)

    def _make_pass(self, backward: Backward) -> None:
        if self.splits or self._passes.current.is_last:
            self._group.catch_up()
        is_live = self._membership.is_live
        if self.splits and is_live:
            self._split_pass(backward)
            return
        self.split.channel.begin_pass()
        if self.calls.losses and self._blocks and self.role is not Role.SKIPS:
            self.agreement.note_pass(self.batch, self.calls.losses[-1],
                                     self.calls.types)
        counts = self.role is Role.COMPUTES and is_live
        if self._blocks:
            self._blocks.count_pass(self.calls.losses if counts else None)
        if counts:
            self._unwatch_gradients()
            self._compute(backward)
        else:
            self._skip(backward)
            if self._blocks and is_live:
                self._passes.count_begun()
                self._statistics.take_back()
            else:
                self.replay.give_zeros()
        if not counts or self.batch == 0:  # which was scaled before the join
            self._run.scalers.assume_pass(backward.scaler)
        if self._blocks:
            self._passes.set_unstepped(max(self._passes.n_unstepped, 1))
            self._watch_gradients(self._blocks)

    def _split_pass(self, backward: Backward) -> None:
        cut = (self.split.account.make_cut(self.batch, self.size)
               if self.n_passes == 1 else None)
        with self.calls.unwatched(), self.split.computing(None):
            has_run = self.split.passes.make(backward.compute, cut,
                                             backward.scaler, backward.scale)
        if not has_run:
            self._skip(backward)
        if not self._passes.has_optimizer:
            self._run.stepping.count_step(0)

    def _watch_gradients(self, blocks: Blocks) -> None:
        if not (self._is_watching or blocks.is_complete):
            self._is_watching = True
            with names.until(self._gradient_watch):
                pytorch.watch_gradient_reads(lambda *_: self.complete(),
                                             self.complete)

    def _unwatch_gradients(self) -> None:
        """The watch would slow down each of the engine's own reads."""
        self._gradient_watch.close()
        self._is_watching = False

    def blame(self, error: BaseException) -> None:
        """The process ends with this exception in the middle of an epoch."""
        if (self.role is not Role.COMPUTES and isinstance(error, Exception)
                and self._membership.is_live and not self._group.leads
                and self.batch <= self.agreement.trial.stop + FIRST_SKIPPED):
            self.agreement.leave(
                f"a skipped pass has ended in {name_error(error)}",
                "run with --mini-batches split")

    # ---- steps ----

    def begin_step(self, opt: Optimizer) -> None:
        self.complete()
        if not self._membership.is_live:
            self.replay.empty_step(opt)
        elif not self._run.local.is_on:
            self.agreement.compare_gradients(opt, self.replay.steps,
                                             self._step_began, self.splits)
            if self._blocks:
                self._always_splits |= self.outputs.begin_step()

    def end_step(self) -> None:
        self.replay.count_step()
        self._forget_scales()
        self.outputs.end_step()
        if not self._run.local.is_on:
            self.roll_call.end_work(is_away=False)
        if self.is_in_step:
            self._lengths.append(self.batch + 1 - self._step_began)
            self._step_began = self.batch + 1
        if self._blocks:
            self._blocks.end_early()
