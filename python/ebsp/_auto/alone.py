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

_has_stepped = False


def _before_step(*_: Any) -> None:
    global _has_stepped
    if not _has_stepped and claim.is_open() and not command.has_lines():
        print(_WARNING, file=sys.stderr)
    _has_stepped = True


def install(package: Any) -> None:
    """PyTorch 1.13 has no hook for the steps of all optimizers."""
    register = getattr(sys.modules.get("torch.optim.optimizer"),
                       "register_optimizer_step_pre_hook", None)
    if register:
        claim.when_taken.append(register(_before_step).remove)
