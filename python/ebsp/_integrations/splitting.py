# SPDX-License-Identifier: Apache-2.0
"""Splits the calls of a trainer that had to stop cutting within its training.

Every member then makes the pass on the whole mini-batch. To the adapter it is
the lead's, and a dummy batch in the others, so logs and counts are the lead's.
The window all-reduces as ever, and has the pass repeated if a member is lost.
"""
from __future__ import annotations

from functools import partial
from typing import Any

from .._accumulation.window import Window
from .._follow.parts import take_scaler
from .._group.events import Listener
from .._lockstep.torch.run import TorchRun
from .._patch import loops, names, pytorch
from .._split.calls import Calls


class Splitting(Listener):
    def __init__(self, run: TorchRun) -> None:
        self._run, self._group = run, run.group
        self._calls: Calls | None = None  # until then no module is wrapped
        self._window: Window | None = None  # while its calls are split
        self._n_passes = 0  # backward, in that window
        self._n_changes = -1  # of the members, when they last compared notes

    def on_trainer_pass(self, planner: Any, window: Window, task: Any) -> None:
        self._stop()
        if not window.is_split:
            return
        calls = self._calls = self._calls or self._watch()
        group, account = self._group, calls.account
        if self._n_changes != group.n_changes:
            self._n_changes = group.n_changes
            account.load(bool(group.from_lead("split calls",
                                              lambda: account.is_idle)))
        self._window, self._n_passes = window, 0
        window.follow(account)
        calls.begin_batch(window.cut.key, True)

    def on_step(self) -> None:
        self._stop()

    def _stop(self) -> None:
        """An evaluation is left to one worker."""
        if self._calls:
            self._calls.pause()
        self._window = None

    @names.for_training()
    def _watch(self) -> Calls:
        run = self._run
        calls = Calls(run, run.batch_norm.calls.can_call, lambda: False)
        calls.watch()
        loops.wrap_modules(calls)
        pytorch.wrap_backward(self._backward)
        return calls

    def _backward(self, own: Any, *args: Any, **options: Any) -> None:
        calls, window = self._calls, self._window
        if calls:
            calls.check_pass()
        if not (calls and window and window.is_split and window.is_due
                and self._run.gradients.get_pass_factor() is None):
            own(*args, **options)
            return
        self._n_passes += 1
        window.share_pass(
            calls.account.make_cut(window.cut.key, window.largest)
            if self._n_passes == 1 else None)
        scaler = take_scaler()
        with calls.computing(None):
            calls.passes.make_in_window(
                partial(own, *args, **options), scaler,
                scaler and float(scaler.get_scale()) or 1.0)
