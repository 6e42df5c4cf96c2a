# SPDX-License-Identifier: Apache-2.0
"""Leaves out the steps of optimizers in a replay, but not the script's code in
them: its hooks, and its closure as often as the optimizer has called it."""
from __future__ import annotations

from functools import partial
from typing import Any, Callable

import torch
from torch.optim import LBFGS, Optimizer

from .._patch import pytorch
from .journal import Journal

_CALLS_AGAIN = 0  # a key of the journal


def is_opaque(opt: Optimizer) -> bool:
    """PyTorch's other optimizers read nothing for the script, and call a
    closure once. So they need no wrapper until a replay."""
    return isinstance(opt, LBFGS) or not pytorch.is_of_pytorch(opt)


class Steps:
    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self.is_inside = False  # of an optimizer's own code
        self._n_calls = 0  # of the closure, in the step under way

    def watch(self, opt: Optimizer) -> None:
        if is_opaque(opt):
            pytorch.enclose_updates(opt, self._begin, self._pause, self._end)

    def _begin(self) -> None:
        self.is_inside = True

    def _pause(self) -> None:
        if self._n_calls:
            self._journal.decide(_CALLS_AGAIN, True)
        self.is_inside, self._n_calls = False, self._n_calls + 1

    def _end(self) -> None:
        if self._n_calls:
            self._journal.decide(_CALLS_AGAIN, False)
        self.is_inside, self._n_calls = False, 0

    def leave_out(self, opt: Optimizer, is_due: Callable[[], bool]) -> None:
        """From now on, whenever the function says so."""
        def step(own: Any, *args: Any, **options: Any) -> Any:
            if not is_due():
                return own(*args, **options)
            return replace(args[0] if args else options.get("closure"))

        is_due = pytorch.uncompiled(is_due)
        replace = pytorch.uncompiled(partial(self._replace, opt))
        pytorch.wrap_step(opt, step)

    def _replace(self, opt: Optimizer, closure: Any) -> Any:
        loss = None
        pytorch.allow_early_step(opt)
        pytorch.call_pre_hooks(opt)
        if callable(closure):
            with torch.enable_grad():
                loss = closure()
                while self._journal.decide(_CALLS_AGAIN, False):
                    closure()
        pytorch.call_post_hooks(opt)
        return loss
