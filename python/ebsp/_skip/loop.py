# SPDX-License-Identifier: Apache-2.0
"""What a worker does with each mini-batch of the script's loop.

A mini-batch begins when the loop takes it from its loader. If there is none,
or the loop reads ahead, it begins with the forward pass. It lasts until the
next one begins.

In a loop that accumulates gradients, all passes of a mini-batch belong to one
worker. In any other the members split the calls of each mini-batch.
"""
from __future__ import annotations

import contextlib
import enum
from collections import deque
from functools import partial
from typing import Any, Callable, Iterator

from torch import Tensor
from torch.optim import LBFGS, Optimizer

from .. import _abi, _process
from .._auto.parts import take_scaler
from .._client.whereabouts import name_error
from .._collectives.torch import nodes
from .._digest import derive_seed
from .._error import Error
from .._generators import are_equal
from .._patch import names, pytorch
from .._split import calls as split_calls
from .._state.torch.replica import Replica
from .._sync.torch.run import TorchRun
from . import readings
from .agreement import OWN_COUNTS, Agreement
from .blocks import Blocks, divide
from .calls import FIRST_SKIPPED, RENEWAL, Calls
from .replay import Replay

# A loop may begin to accumulate after a warm-up, so until then no worker rests
# for lack of something to divide.
_WARM_UP = 64
_TOLD_AT = 7  # the mini-batch at which a loop hears of an option without use
_LOOKS_APART = 17  # mini-batches; see Loop.has_drawn


class Role(enum.Enum):
    COMPUTES = enum.auto()  # the whole mini-batch, or its rows of each call
    LEARNS = enum.auto()  # from a forward pass that does not count
    SKIPS = enum.auto()


class Loop:
    """See calls.Owner."""

    def __init__(self, run: TorchRun, replica: Replica,
                 note_forward: Callable[[int], None],
                 has_loader: Callable[[], bool],
                 lose_samples: Callable[[int], None]) -> None:
        self._run, self._group, self._passes = run, run.group, run.passes
        self._membership, self._replica = run.membership, replica
        self._note_forward, self._lose_samples = note_forward, lose_samples
        self._has_loader = has_loader
        self.calls = Calls(self)
        self.split = split_calls.Calls(run, lambda: replica.seed,
                                       readings.is_of_loop)
        # L-BFGS decides by each loss, and without an optimizer of PyTorch no
        # step shows where an accumulation ends.
        self._always_splits = (
            _process.get_mini_batches() == "split" or not replica.optimizers
            or any(isinstance(x, LBFGS) for x in replica.optimizers))
        run.local.allow(False)
        # A closure has made the first pass, before its step could be watched.
        self._has_unseen_step = pytorch.is_in_step()
        self.agreement = Agreement(run.group, replica)
        self.replay = Replay(run, replica)
        self._blocks: Blocks | None = None
        self._gradient_watch = contextlib.ExitStack()
        self._is_watching = self._was_training = False
        names.on_undo(self._gradient_watch.close)

        # These describe the mini-batch in hand.
        self.batch, self.role, self.size = -1, Role.LEARNS, 1
        self.splits = False  # its calls
        self.keeps = False  # it will stand in for later ones
        self.n_passes = 0
        self._is_augmented = False  # is known only for the compared one

        self._origin = 0  # the mini-batch after the last one that was split
        self._kept = 0  # the mini-batch that stands in for others
        self._scales: dict[Any, float] = {}  # of this step, by scaler
        self._first_size = 0
        self.n_live = 0  # mini-batches that were no replay
        self._step_began = 0  # the first mini-batch since the last step
        self._lengths = deque([1], 2)  # of the last steps, in mini-batches
        self.accumulates = self.has_shared_window = False
        self.has_drawn = False  # from a seed that the script alone lacks

    # ---- from one mini-batch to the next ----

    def advance(self, may_give_state: bool) -> None:
        """Ends the mini-batch in hand, and makes the calls between two steps.
        """
        membership, passes = self._membership, self._passes
        self._end_batch()
        self.batch += 1
        if self._blocks and (self.batch >= self._blocks.end
                             or not membership.is_live):
            compares = self._blocks.find_rank(self._compared) is not None
            self.close_window()
            if compares and membership.is_live and not self._run.local.is_on:
                self.agreement.compare_losses(self._compared)
        if (membership.is_live and not self._blocks and may_give_state
                and passes.is_between_steps()):
            if not self.wants_split():
                self.agreement.check_order()
            membership.rescue.mark()
            self._run.local.between_steps()
            membership.rest_if_idle(_abi.COLLECT_IF_FIRST)
            self._tell_of_options()

    def _tell_of_options(self) -> None:
        group = self._group
        if self.batch < _TOLD_AT or group.size < 2:
            return
        if self.wants_split() and group.steps > 1:
            group.warn("workers that split calls take no local steps: for "
                       "these, run with --mini-batches cut")
        elif not (self.wants_split() or self.accumulates):
            group.warn("one worker computes all mini-batches, because the run "
                       "has --mini-batches whole: leave that out, or let the "
                       "program accumulate gradients")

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
        self.n_passes = 0

    def begin(self, size: int, n_left: int | None, may_keep: bool) -> None:
        """Follows `advance`. `n_left` counts the rest of the epoch."""
        self.size, is_live = size, self._membership.is_live
        self._first_size = self._first_size or size
        self._passes.stopwatch.come_back()
        self.n_live += is_live
        self.splits = is_live and self.wants_split()
        self.split.begin_batch(self.batch, self.splits)
        if self.splits:
            self.role, self.keeps = Role.COMPUTES, False
            self._origin = self.batch + 1
            self.calls.begin_batch()
            return
        if is_live:
            self._blocks = self._blocks or self._open_window(n_left)
        blocks = self._blocks if is_live else None
        is_own = bool(blocks and blocks.enter(self.batch, size))
        learns = (self.batch < self._origin + FIRST_SKIPPED
                  or self.batch == self._compared)
        self.role = (Role.COMPUTES if is_own
                     else Role.LEARNS if learns else Role.SKIPS)
        is_due = self.calls.has_missed or self.batch >= self._kept + RENEWAL
        self.keeps = may_keep and (
            learns or is_own and is_due and self._group.size > 1)
        self._kept = self.batch if self.keeps else self._kept
        self.calls.begin_batch(self.role is Role.SKIPS, self.keeps,
                               blocks.losses.get(self.batch) if blocks else [])

    def wants_split(self) -> bool:
        """Only the second mini-batch shows whether a loop accumulates."""
        if self._blocks or _process.get_mini_batches() == "whole":
            return False
        return self._always_splits or self.batch > 0 and not self.accumulates

    @property
    def _compared(self) -> int:
        """All compute this mini-batch, too, and compare its loss."""
        return self._origin + FIRST_SKIPPED + 1

    def save(self) -> dict[str, Any]:
        return {"origin": self._origin, "idle": self.split.account.is_idle,
                "splits": self._always_splits,
                "compared": self.agreement.has_compared_losses}

    def load(self, state: dict[str, Any]) -> None:
        """The state of an older release lacks some of these."""
        self._origin = state.get("origin", 0)
        self._always_splits |= state.get("splits", False)
        self.split.account.load(state.get("idle", False))
        self.agreement.has_compared_losses = state.get("compared", True)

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
        is_compared = self.batch == self._compared
        looks = is_compared or not self.has_drawn and (
            self.batch < self._origin + _LOOKS_APART
            or self.batch % _LOOKS_APART == 0)
        with generators.seeded(
                derive_seed(self._replica.seed, self.batch, 0, number)):
            before = looks and generators.save()
            yield
            if looks and not are_equal(before, generators.save()):
                self.has_drawn = True
                if is_compared and number:
                    self.agreement.note_draws()
                elif is_compared:
                    self._is_augmented = True

    def load_whole(self, load: Callable[[], Any]) -> Any:
        """Any worker loads a mini-batch with the same random numbers."""
        self._is_augmented = False
        with self.seeded(0):
            batch = load()
        if self._is_augmented:
            self.agreement.note_augmented(batch)
        return batch

    def may_skip(self, n_ahead: int = 0) -> bool:
        """The only worker of a run draws and loads as the script does alone,
        and so do members that split calls."""
        if self.batch + n_ahead < self._origin + FIRST_SKIPPED:
            return False
        return not self._membership.is_live or not self.splits and (
            max(_process.workers(), self._group.size) > 1)

    def _note_sharing(self) -> None:
        self.agreement.note_sharing()
        if self._run.local.is_on:  # a member may be lost before the first mean
            self._group.judge(_abi.REPORT_UNCHECKED, "the workers have taken "
                              "steps of their own", can_check=False)
        if self._group.leads:
            self._group.warn(
                "the training metrics that the script counts itself, such as "
                "an accuracy or tokens, cover only the lead worker's samples; "
                "the model and its evaluations are not affected")

    # ---- windows ----

    def _open_window(self, n_left: int | None) -> Blocks:
        """A step is expected to be as long as the last ones. If it goes on
        beyond that, the windows double."""
        group, usual = self._group, max(self._lengths)
        n_done = self.batch - self._step_began
        length = usual - n_done if n_done < usual else n_done - usual + 1
        length = min(length, n_left or length)
        n_first = self._compared + 1 - self.batch  # these are the lead's
        if n_first > 0 and not (self.replay.steps or self._run.local.is_on):
            length = n_first
        is_on_trial = n_first > 0 or length == 1 and self.batch < _WARM_UP
        ranks = ([group.lead] * length if is_on_trial
                 else divide(group, length, self.size))
        if set(ranks) != {group.lead}:
            self.has_shared_window = True
            group.judge(_abi.REPORT_WATCHED, can_check=False)
            self._note_sharing()
            self.agreement.note_skipping()
        self._run.metadata.hold_rates(True)
        return Blocks(group, self._passes, self._run.all_reduce, self._combine,
                      self.batch, ranks, self.size,
                      is_on_trial or self.replay.steps == 0,
                      self._run.local.is_on)

    def expects_own(self, batch: int) -> bool:
        """Whether this worker will probably need a later mini-batch. That is
        true for some of each step, or a loader would draw without an end."""
        if not self._membership.is_live:
            return not self._compared < batch < self.replay.goal - 1
        if batch <= self._compared or self.splits or not self.accumulates:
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
        if self._blocks and readings.is_of_loop() and not self.calls.is_inside:
            self._blocks.complete()

    def close_window(self) -> None:
        if blocks := self._blocks:
            blocks.close()
            self._run.epochs.count_drawn(blocks.n_unforeseen)
            self._blocks = None
            self._run.metadata.hold_rates(False)

    @property
    def is_in_step(self) -> bool:
        return self._step_began <= self.batch

    @property
    def is_in_window(self) -> bool:
        """Then the other members may be at other mini-batches."""
        return bool(self._blocks) and self.is_in_step

    def _combine(self) -> None:
        assert self._blocks
        self._unwatch_gradients()
        n_lost = len(self._blocks.lost)
        try:
            self._run.gradients.combine()
        except Error as error:  # the members are at different steps
            if type(error) is not Error:
                raise
            raise Error(f"{error}; {OWN_COUNTS}") from None
        if self._run.local.is_on and not self._blocks.has_computed:
            self.replay.give_zeros()
        if n_lost := len(self._blocks.lost) - n_lost:
            self._lose_samples(n_lost * self.size)

    # ---- passes ----

    def note_forward(self, rows: int) -> None:
        self._note_forward(rows)

    def note_arguments(self, tensors: list[Tensor]) -> None:
        """An adversarial training makes the input of a pass from the gradient
        of the last input. Only a loader shows which passes belong together."""
        if not (self._always_splits or self._has_loader()
                or self.batch > self._compared):
            self._always_splits = nodes.has_input_gradient(tensors)

    def is_evaluating(self) -> bool:
        return self._was_training and not self._run.tensors.is_training()

    def note_evaluation(self) -> None:
        """The members that wait for this one would evaluate only after it."""
        if self.n_passes:
            self.replay.note_evaluation()
            self.complete()
            self._passes.stopwatch.go_away()

    def backward(self, compute: partial[None], losses: Any,
                 retains_graph: bool) -> None:
        self._was_training = self._run.tensors.is_training()
        self.n_passes += 1
        scaler = take_scaler()
        self.calls.end_forward(losses, self._read_scale(scaler))
        if self.splits and self._membership.is_live:
            self._split_pass(compute, losses, retains_graph, scaler)
            return
        if (self.calls.losses and self._blocks
                and self._origin < self.batch <= self._compared):
            self.agreement.note_loss(self.batch, self.calls.losses[-1],
                                     self.calls.types)
        counts = self.role is Role.COMPUTES and self._membership.is_live
        if self._blocks:
            self._blocks.count_pass(self.calls.losses if counts else None)
        if counts:
            self._unwatch_gradients()
            with self.calls.unwatched():
                compute()
        else:
            self.calls.skip_backward(losses, retains_graph)
            if self._blocks and self._membership.is_live:
                self._passes.count_begun()
            else:
                self.replay.give_zeros()
        if not counts or self.batch == 0:  # which was scaled before the join
            self._run.scalers.assume_pass(scaler)
        if self._blocks:
            self._passes.set_unstepped(max(self._passes.n_unstepped, 1))
            self._watch_gradients(self._blocks)

    def _split_pass(self, compute: partial[None], losses: Any,
                    retains_graph: bool, scaler: Any) -> None:
        cut = (self.split.account.make_cut(self.batch, self.size)
               if self.n_passes == 1 else None)
        with self.calls.unwatched(), self.split.computing(None):
            has_run = self.split.passes.make(compute, cut, scaler,
                                             self._read_scale(scaler))
        if not has_run:
            self.calls.skip_backward(losses, retains_graph)
        if not self._passes.has_optimizer:
            self._run.stepping.count_step(0)

    def _read_scale(self, scaler: Any) -> float:
        """That waits for the device, and a scale changes only after a step."""
        if scaler and scaler not in self._scales:
            self._scales[scaler] = float(scaler.get_scale())
        return self._scales.get(scaler) or 1.0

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
                and self.batch <= self._compared + FIRST_SKIPPED + 1):
            self.agreement.leave(
                f"a skipped pass has ended in {name_error(error)}",
                "run with --mini-batches split")

    # ---- steps ----

    def begin_step(self, opt: Optimizer) -> None:
        self.complete()
        if not self._membership.is_live:
            self.replay.empty_step(opt)
        elif not self._run.local.is_on:
            self.agreement.compare_gradients(opt, self.replay.steps)

    def end_step(self) -> None:
        self.replay.count_step()
        self._scales.clear()
        if self.is_in_step:
            self._lengths.append(self.batch + 1 - self._step_began)
            self._step_began = self.batch + 1
        if self._blocks:
            self._blocks.end_early()
