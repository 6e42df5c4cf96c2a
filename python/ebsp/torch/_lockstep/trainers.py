# SPDX-License-Identifier: Apache-2.0
"""What the Hugging Face Trainer and Lightning have in common.

A trainer counts its epochs and steps itself. So a newcomer does not skip
epochs, but takes the lead's counts with the state and begins where they are.
"""
from __future__ import annotations

from typing import Any, Callable

from ... import _abi, _process
from ..._error import Error
from . import TorchRun, start


class Left(Exception):
    """This worker has ceased to be a member, so its trainer's counts are out
    of date. The loader raises it, and the loop over the epochs catches it."""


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


class TrainerRun(TorchRun):
    def enter(self, flags: int = 0) -> None:
        if flags & _abi.COLLECT_IN_EPOCH and not self.group.is_over:
            raise Left
        super().enter(flags)

    def arrive(self) -> bool:
        """Waits until this worker is a member or the run is over. Returns
        whether it has got a state, which the trainer then has to go on from.
        """
        if not self.group.is_member:
            self._end_iteration()
            self._note_astray()
            self.epochs.next = self.epochs.not_before = 0
            self.enter()
        if self.state:
            self.epochs.jump()
            self._has_asked_position = True
        return bool(self.state)

    def add_up(self, what: str, weight: float, value: float) -> float:
        """The sum of weight times value over the workers. A value with the
        weight 0 is that of a stand-in, and may be NaN."""
        terms = self.group.gather(what, weight * value if weight else 0.0)
        return float(sum(terms.values()))


def check_policy(what: str) -> None:
    if not _process.is_lockstep():
        raise Error(f"{what} needs `ebsp run -p balance`; for other policies "
                    "see TRAINERS in ebsp-python(7)")


def join(model: Any, optimizers: Any, loader: Any,
         record: Record) -> tuple[TrainerRun, Any]:
    run, joined = start(model, optimizers, loader, None, [record], "mean",
                        TrainerRun)
    assert isinstance(run, TrainerRun)
    return run, joined
