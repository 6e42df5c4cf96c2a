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
something joins later: before a loop of your own, add `import ebsp.torch as \
ebsp` and `loader = ebsp.join(model, opt, loader)`; see ebsp-tutorial(7)"""

_handles: list[Any] = []
_spent: list[Any] = []


def _before_step(opt: Any, *_: Any) -> None:
    """No hook may change the table that PyTorch is going through. So one from
    another table removes this one, and then stays idle."""
    if not _handles:
        return
    if claim.is_open() and not command.has_lines():
        print(_WARNING, file=sys.stderr)
    _spent.append(_handles.pop())
    opt.register_step_post_hook(_remove_spent)


def _remove_spent(*_: Any) -> None:
    while _spent:
        _spent.pop().remove()


def install(package: Any) -> None:
    """PyTorch 1.13 has no hook for the steps of all optimizers."""
    register = getattr(sys.modules.get("torch.optim.optimizer"),
                       "register_optimizer_step_pre_hook", None)
    if register:
        _handles.append(register(_before_step))
