# SPDX-License-Identifier: Apache-2.0
"""Leaves out the steps of optimizers in a replay, but not the script's code in
them: its hooks, and its closure as often as the optimizer has called it."""
from __future__ import annotations

from functools import partial
from typing import Any, Callable

import torch
from torch.optim import LBFGS, Optimizer

from .._patch import names, pytorch
from .journal import CALLS_AGAIN, Journal


def is_opaque(opt: Optimizer) -> bool:
    """PyTorch's other optimizers read nothing for the script, and call a
    closure once. So they need no wrapper until a replay."""
    return isinstance(opt, LBFGS) or not pytorch.is_of_pytorch(opt)


class Steps:
    def __init__(self, journal: Journal,
                 is_replaying: Callable[[], bool]) -> None:
        self._journal, self.is_replaying = journal, is_replaying
        self.is_inside = False  # of an optimizer's own code
        self._n_calls = 0  # of the closure, in the step under way
        _current[:] = [self]
        names.on_undo(_current.clear)

    def watch(self, opt: Optimizer) -> None:
        if is_opaque(opt):
            pytorch.enclose_updates(opt, self._begin, self.pause, self.end)

    def _begin(self) -> None:
        self.is_inside = True

    def pause(self) -> None:
        """The optimizer calls its closure."""
        if self._n_calls:
            self._journal.recall(CALLS_AGAIN, True)
        self.is_inside, self._n_calls = False, self._n_calls + 1

    def end(self) -> None:
        if self._n_calls:
            self._journal.recall(CALLS_AGAIN, False)
        self.is_inside, self._n_calls = False, 0

    def leave_out(self, opt: Optimizer) -> None:
        """From now on, in any replay."""
        def step(own: Any, *args: Any, **options: Any) -> Any:
            if not is_due():
                return own(*args, **options)
            return replace(args[0] if args else options.get("closure"))

        is_due = pytorch.uncompiled(self.is_replaying)
        replace = pytorch.uncompiled(partial(self._replace, opt))
        pytorch.wrap_step(opt, step)

    def _replace(self, opt: Optimizer, closure: Any) -> Any:
        loss = None
        pytorch.allow_early_step(opt)
        pytorch.call_pre_hooks(opt)
        if callable(closure):
            with torch.enable_grad():
                loss = closure()
                self.repeat(closure)
        pytorch.call_post_hooks(opt)
        return loss

    def repeat(self, closure: Callable[[], Any]) -> None:
        while self._journal.recall(CALLS_AGAIN, False):
            closure()


_current: list[Steps] = []  # those of the training, once it has joined


class _Replayed(Exception):
    """Leaves a step with the loss of its closure."""


def watch_first_step(opt: LBFGS) -> None:
    """The script joins in the first call of the closure, when the step has
    begun without any other wrapper."""
    def step(own: Any, closure: Callable[[], Any]) -> Any:
        def call() -> Any:
            has_joined = bool(_current)
            for steps in _current:
                steps.pause()
            loss = closure()
            for steps in () if has_joined else _current:
                if steps.is_replaying():
                    steps.repeat(closure)
                    raise _Replayed(loss)
                steps.pause()
            return loss

        if _current:
            return own(closure)
        try:
            return own(call)
        except _Replayed as replayed:
            return replayed.args[0]
        finally:
            for steps in _current:
                steps.end()

    pytorch.wrap_step(opt, step)
