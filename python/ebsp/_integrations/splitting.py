# SPDX-License-Identifier: Apache-2.0
"""Splits the calls of a trainer that had to stop cutting within its training.

Every member then makes the pass on the whole mini-batch. To the adapter it is
the lead's, and a dummy batch in the others, so logs and counts are the lead's.
Each backward pass all-reduces at once, because the step may use its gradient.
"""
from __future__ import annotations

from functools import partial
from typing import Any

from torch.nn import Parameter

from .._accumulation.window import Window
from .._follow.parts import list_reached, take_scaler
from .._follow.template import give_zeros
from .._group.events import Listener
from .._lockstep.torch.run import TorchRun
from .._patch import loops, names, pytorch
from .._split.calls import Calls


class Splitting(Listener):
    def __init__(self, run: TorchRun) -> None:
        self._run, self._group = run, run.group
        self._calls: Calls | None = None  # until then no module is wrapped
        self._window: Window | None = None  # while its calls are split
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
        self._window = window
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
        run, calls, window = self._run, self._calls, self._window
        if calls:
            calls.check_pass()
        if not (calls and window and run.gradients.get_pass_factor() is None):
            own(*args, **options)
            return
        if run.passes.new:
            run.passes.restate(calls.account.make_cut(window.cut.key,
                                                      window.largest))
        scaler = take_scaler()
        with window.splitting(calls.passes.find_pass), calls.computing(None):
            has_run = calls.passes.make(
                partial(own, *args, **options), None, scaler,
                scaler and float(scaler.get_scale()) or 1.0)
        if not has_run:  # an adversarial training reads that of its input
            reached = list_reached(args[0] if args else options["tensors"])
            give_zeros([x for x in reached if not isinstance(x, Parameter)],
                       {})
