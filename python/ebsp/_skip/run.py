# SPDX-License-Identifier: Apache-2.0
"""Joins a loop at its first backward pass, and connects the parts of this
folder with the run."""
from __future__ import annotations

import contextlib
from functools import partial
from typing import Any, ContextManager, NoReturn

from torch.optim import Optimizer

from .. import _abi, _process
from .._client.client import Client
from .._error import Lost
from .._follow import readings
from .._group.events import Listener
from .._group.passes import Pass
from .._journal import steps
from .._journal.draws import Draws
from .._journal.journal import Journal
from .._lockstep.torch import run as _run
from .._lockstep.torch.run import TorchRun
from .._membership.states import NoState, warn_of_no_checkpoint
from .._patch import loops, names, pytorch
from .._state.torch.tensors import Tensors
from .._sync.steps import Batches
from .loop import Loop
from .replay import NO_OPTIMIZER
from .samples import Samples
from .values import Values

_MOST_LATE_EPOCHS = 10_000


class Joined(Listener):
    """See steps.Batches. An unchanged script cannot call its first two."""

    def __init__(self, run: SkippingRun) -> None:
        self._run = run

    def share(self, rows: Any) -> Any:
        return rows

    def position(self) -> int:
        return 0

    def prepare_pass(self) -> None:
        """The loop has made all calls."""

    def find_pass(self) -> Pass:
        passes = self._run.passes
        return (passes.current if passes.is_in_window
                else self._run.skipping.split.passes.find_pass())

    def end_step(self) -> None:
        self._run.skipping.end_step()
        if self._run.membership.is_live:
            for listener in self._run.listeners:
                listener.on_step()
        if not self._run.samples.has_loader:
            self._run.end_loop()

    def on_save(self, state: dict[str, Any]) -> None:
        state["skipping"] = self._run.describe_place()

    def on_lead_part(self, is_run: bool) -> None:
        self._run.skipping.has_lead_part = True
        self._run.values.succession.note_lead_part(is_run)

    def on_replay(self, is_on: bool) -> None:
        self._run.values.note_replay(is_on)

    def on_admission(self) -> None:
        self._run.skipping.agreement.admit(self._run.skipping.batch)
        self._run.values.admit()

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        self._run.skipping.replay.load(state, self._run.skipping.batch)
        self._run.skipping.buffers.forget()


class SkippingRun(TorchRun):
    def __init__(self, client: Client, tensors: Tensors,
                 optimizers: list[Optimizer], loader: Any, *rest: Any,
                 ends_loader: bool) -> None:
        """With `ends_loader` a stop leaves the script its last lines."""
        self._joined_loop = Joined(self)
        journal = Journal(client)
        self._steps = steps.Steps(journal, lambda: self.values.is_replaying())
        super().__init__(client, tensors, optimizers, None, *rest)
        self.loader = loader
        self._step_start: dict[str, Any] = {}  # see describe_place
        self.listeners.append(self._joined_loop)
        self._ends_loader = ends_loader
        self._is_closing = False
        self._n_late = 0  # mini-batches that it has asked for since a stop
        self.skipping: Loop = Loop(self, self._replica,
                                   lambda x: self.samples.note_forward(x),
                                   lambda: self.samples.has_loader,
                                   self._lose_samples)
        self.values: Values = Values(self, self._replica, self.skipping,
                                     journal, self._steps)
        self.samples: Samples = Samples(
            self, self.skipping, self.values, self._advance, self._end_epoch,
            Draws(journal, self.values.is_replaying))
        self.membership.expect_replay(self._save_rest, self.values.are_false)
        self.stepping.reduce_on_use()
        self.passes.ahead.set_lag(0, is_fixed=True)
        self.group.allow_handover()
        self.group.allow_going_back(self._may_go_back)
        self.collectives.require(lambda: False)  # the script has all rows

    def _make_batches(self) -> Batches:
        return self._joined_loop

    def watch(self) -> None:
        self.skipping.split.watch()
        self.skipping.calls.watch(self._backward, self.skipping.split)
        pytorch.watch_clipping(self.skipping.complete)
        pytorch.watch_new_optimizers(self._note_optimizer)
        readings.serve(self.samples)
        self.values.watch()
        if not self._replica.optimizers:
            self.group.keep_lead()
            if self.group.leads:
                warn_of_no_checkpoint(self.group, NO_OPTIMIZER)
        if _process.has_limits() or _process.get_mini_batches() == "cut":
            self.group.warn(
                "every worker gets whole mini-batches in spite of --max-batch "
                "or --mini-batches cut, because ebsp has not found the "
                "DataLoader of the training: let it shuffle, and create the "
                "optimizer before the loop")

    def _backward(self, *described: Any) -> None:
        self.skipping.split.check_pass()
        self.samples.note_backward()
        self.skipping.backward(*described)

    def _note_optimizer(self, opt: Optimizer) -> None:
        if opt not in self._replica.optimizers:
            self.samples.forget()
        else:
            self.values.note_optimizer(opt)

    # ---- entering and leaving ----

    def describe_place(self) -> dict[str, Any]:
        loop = self.skipping
        return {**loop.replay.save(loop.batch), **loop.save(),
                "samples": self.samples.last_digest}

    def _save_rest(self) -> dict[str, Any]:
        """The entries of a state that no replay can rebuild."""
        if not self._replica.optimizers:
            raise NoState(NO_OPTIMIZER)
        return self.values.save()

    def _advance(self, may_give_state: bool, is_in_loader: bool) -> None:
        loop = self.skipping
        self.values.end_batch()
        self.values.forget_last_lines()
        loop.advance(may_give_state)
        if not self.membership.is_live and loop.replay.has_arrived(loop.batch):
            self._go_live()
        if loop.replay.is_stopped():
            self._stop(is_in_loader)
        if self.passes.is_between_steps():
            self._step_start = self.describe_place()
            if self._needs_replay():
                self._start_again()
        self.values.begin_batch()

    def _end_epoch(self) -> None:
        self.end_loop()
        if self.membership.is_live:
            self._watch_loop()

    def end_loop(self) -> None:
        """Comes after each epoch, or each step of a loop without a loader.
        The replay of a finished run lasts to the end of this round of the
        outermost loop, if the journal reaches so far."""
        replay, state = self.skipping.replay, self.membership.state or {}
        replay.end_loop()
        reaches = "left" in state or ("variables" in state
                                      and "failed" not in state)
        if replay.is_at_end and not (reaches and self._watch_loop()):
            self._end_replay(is_at_round_end=False)

    def _watch_loop(self) -> bool:
        return any(x.watch_loop(self._end_round) for x in self.listeners)

    def _end_round(self, has_left: bool) -> None:
        with readings.unwatched():
            if self.skipping.replay.is_at_end:
                self._end_replay(is_at_round_end=True)
            if (has_left and self.group.leads and self.group.is_active
                    and not self.local.is_on):
                self.values.note_last_lines()

    def _end_replay(self, is_at_round_end: bool) -> None:
        self.skipping.replay.end()
        self.values.load(self.membership.state or {}, is_at_round_end)

    def _go_live(self) -> None:
        state = self.membership.state
        self.samples.loading.reset()
        self.stopwatch.come_back()  # from before the replay
        if state:
            self.stopwatch.reset()
        self.stopwatch.spoil()
        self.epochs.jump()
        self.local.go_live()
        self.passes.ahead.set_lag(0)
        if not state:
            return
        self.skipping.load(saved := state.get("skipping", {}))
        self.values.load(state)
        if not (saved and (state["final"]
                           or saved["samples"] == self.samples.last_digest)):
            self._doubt_order()
        with readings.unwatched():
            self.membership.admit()

    def _doubt_order(self) -> None:
        """Where calls are split, only the lead's samples count."""
        if self.membership.is_resumed:
            self.group.judge(_abi.REPORT_UNCHECKED, "the resumed script may "
                             "draw its samples in another order",
                             can_check=False)
        elif not self.skipping.wants_split():
            self.group.withdraw("its loader draws other samples than the lead "
                                "worker's", _abi.CHOICE_FORCED)

    def _stop(self, is_in_loader: bool) -> None:
        if not self.group.leads:
            self.ending.leave_to_lead()
        self._n_late += 1
        if (self._ends_loader and is_in_loader
                and self._n_late < _MOST_LATE_EPOCHS):
            raise StopIteration
        raise SystemExit(0)

    def _lose_samples(self, n: int) -> None:
        """All members have skipped what a lost one had to compute."""
        if self._can_repeat_step():
            self._repeat_step()
        self.group.cutter.count_dropped(n)
        self.group.count_affected()

    def _needs_replay(self) -> bool:
        return (self.membership.is_live
                and self.values.succession.needs_replay())

    def _can_repeat_step(self) -> bool:
        return (self._step_start.get("steps") == self.skipping.replay.steps
                and self.group.can_go_back)

    def _repeat_step(self) -> NoReturn:
        """A script cannot go back, so all start again from the beginning of
        the step. The running statistics keep what its passes have added."""
        if self._replica.has_statistics():
            self.group.note_other_statistics()
        self.values.is_within_step = True
        self._start_again()

    def _may_go_back(self) -> bool:
        return (self.skipping.has_shared_window and not self.local.is_on
                and not self._is_closing and self.group.may_start_splitting())

    def _start_again(self) -> NoReturn:
        self.membership.give_step_back({"skipping": self._step_start})
        self.group.start_again()

    def _close(self) -> None:
        self._is_closing = True
        self.values.end_batch()
        self.values.succession.end()
        self.skipping.close_window()
        self.skipping.replay.check_end()
        self.skipping.split.account.report(self.skipping.n_live)

    def end_training(self) -> None:
        """The state of a repeated training was taken at this very place."""
        self.skipping.outputs.pause()
        self._close()
        self.values.forget_last_lines()
        if self.membership.repeats_training and (
                state := self.membership.state):
            self.epochs.jump()
            self.local.go_live()
            self.values.load(state)
        super().end_training()

    def leave(self, error: BaseException | None) -> None:
        self.skipping.outputs.pause()
        with contextlib.suppress(Lost):
            if error is None and not self.group.client.is_waiting:
                self._close()
            if self.samples.is_exhausted:
                self.passes.ahead.exhaust()
            elif error is not None:
                self.skipping.blame(error)
        super().leave(error)

    # ---- what the other parts of a run ask ----

    def evaluates(self) -> bool:
        """A lead repeats its own parts, too, if it has their numbers."""
        if (self.group.leads and self.skipping.replay.is_on
                and "variables" in (self.membership.state or ())):
            self.values.succession.note_lead_part(is_run=True)
            return True
        return super().evaluates()

    def no_sync(self) -> ContextManager[None]:
        """The loop decides itself when it all-reduces."""
        return contextlib.nullcontext()

    def _take_optimizer(self, opt: Optimizer) -> None:
        self._steps.watch(opt)
        if steps.is_opaque(opt):
            self._steps.leave_out(opt)

    def _begin_step(self, opt: Optimizer) -> None:
        self.skipping.begin_step(opt)
        if (self.skipping.is_in_window and self._can_repeat_step()
                and self._needs_replay()):
            self._repeat_step()

    def _write_place(self) -> Any:
        if self.group.wants_place:
            self.values.send_journal()
        return self.skipping.replay.write_place(self.skipping.batch)

    def _is_in_whole_pass(self) -> bool:
        return self.skipping.is_in_window


def is_same_pass(losses: Any) -> bool:
    """Comes before a further training begins with these losses. False if a
    repeated training has led to other ones than the first time."""
    run = _process.current()
    return not isinstance(run, SkippingRun) or run.values.is_same_pass(losses)


def start(models: list[Any], optimizers: list[Any], ends_loader: bool,
          is_same: bool) -> None:
    """Only a training without a checkpoint needs a first pass that `is_same`.
    """
    loops.check()
    loaders = [x.loader for x in readings.list_new()]
    with readings.unwatched():
        run, _ = _run.start(
            models[0] if len(models) == 1 else models, optimizers,
            loaders[-1] if loaders else None, None, (), "mean",
            make_run=partial(SkippingRun, ends_loader=ends_loader),
            least=None if _process.get_batch_norm() == "local" else 1,
            can_catch_up=bool(optimizers))
    assert isinstance(run, SkippingRun)
    if run.group.leads and run.membership.is_founder and not is_same:
        run.group.judge(_abi.REPORT_UNCHECKED, "the resumed script has begun "
                        "a training with another loss than before",
                        can_check=False)
    with names.for_training():
        run.watch()
