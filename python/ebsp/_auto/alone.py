# SPDX-License-Identifier: Apache-2.0
"""Warns at the first step of a loop that has not joined.

The script may go on, because a later part of the command can still join.
"""
from __future__ import annotations

import sys
from typing import Any

from . import claim, command

_WARNING = """\
ebsp: warning: the script trains without the run, which will fail unless \
something joins later. A loop of your own needs these two lines before it; \
see ebsp-tutorial(7):
    import ebsp.torch as ebsp
    loader = ebsp.join(model, opt, loader)"""

_handles: list[Any] = []


def _before_step(opt: Any, *_: Any) -> None:
    """While PyTorch goes through a table of hooks, only the last of them may
    change that table. So a new last hook removes both."""
    if claim.is_open() and not command.has_lines():
        print(_WARNING, file=sys.stderr)
    _handles.append(opt.register_step_pre_hook(_remove_hooks))


def _remove_hooks(*_: Any) -> None:
    while _handles:
        _handles.pop().remove()


def install(package: Any) -> None:
    """PyTorch 1.13 has no hook for the steps of all optimizers."""
    register = getattr(sys.modules.get("torch.optim.optimizer"),
                       "register_optimizer_step_pre_hook", None)
    if register:
        _handles.append(register(_before_step))
