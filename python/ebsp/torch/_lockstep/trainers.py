# SPDX-License-Identifier: Apache-2.0
"""What the Hugging Face Trainer and Lightning have in common.

A trainer counts its epochs and steps itself. So a newcomer does not skip
epochs, but takes the lead's counts with the state and begins where they are.
"""
from __future__ import annotations

from typing import Any, Callable

from ... import _process
from ..._error import Error
from ..._lockstep.loop import Loop
from . import TorchRun, start


class Record:
    """The counts and callbacks of a trainer, as an object for `keep=`."""

    def __init__(self, describe: Callable[[], Any]) -> None:
        self._describe = describe
        self.taken: Any = None  # from the run; the trainer restores it

    def freeze(self) -> None:
        """The training has ended, and what follows is not recorded."""
        last = self._describe()
        self._describe = lambda: last

    def state_dict(self) -> Any:
        return self._describe()

    def load_state_dict(self, state: Any) -> None:
        self.taken = state


def check_policy(what: str) -> None:
    if not _process.is_lockstep():
        raise Error(f"{what} needs `ebsp run -p balance`; for other policies "
                    "see TRAINERS in ebsp-python(7)")


def join(model: Any, optimizers: Any, loader: Any,
         record: Record) -> tuple[TorchRun, Loop, Any]:
    """Returns the run, its loop, and the loader to loop over."""
    run, joined = start(model, optimizers, loader, None, [record], "mean")
    assert run.loop
    run.loop.expect_trainer()
    return run, run.loop, joined
