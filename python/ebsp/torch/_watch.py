# SPDX-License-Identifier: Apache-2.0
"""Notices habits of a script that mean something else in a run."""
from __future__ import annotations

import gc
from typing import Sized

from torch.optim.lr_scheduler import ReduceLROnPlateau
from torch.utils.data import DataLoader, IterableDataset

from .._error import warn
from ._replica import Replica

_COMPARED_STEPS = 2  # of each iteration: comparing all parameters takes time
_RATES_OF_A_SCHEDULE = 4  # in one iteration


def check_loader(loader: object) -> None:
    """For one of several workers."""
    if (isinstance(loader, Sized)
            and not isinstance(loader, (DataLoader, IterableDataset))):
        warn(f"each worker trains on all of its {type(loader).__name__}: to "
             "share the data, join the DataLoader itself and wrap the result")


def check_plateau() -> None:
    """For a worker that joins a run under way. An optimizer does not know its
    schedulers, so this searches all objects."""
    if any(type(x) is ReduceLROnPlateau and vars(x)["last_epoch"] == 0
           for x in gc.get_objects()):
        warn("ReduceLROnPlateau begins again at its first rate: save its "
             "state_dict() and the optimizer's, and load them before "
             "ebsp.join")


class HabitWatch:
    def __init__(self, replica: Replica, watches_rate: bool) -> None:
        self._replica = replica
        self._watches_rate = watches_rate
        self.begin_iteration()

    def begin_iteration(self) -> None:
        self._steps = 0
        self._rates: set[float] = set()

    def check_rate(self, rate: float) -> None:
        if not self._watches_rate:
            return
        self._rates.add(rate)
        if len(self._rates) == _RATES_OF_A_SCHEDULE:
            self._watches_rate = False
            warn("the learning rate follows the steps of this worker, which "
                 "takes only some of them: pass the scheduler to ebsp.join as "
                 "schedule=")

    def check_parameters(self, address: int) -> None:
        """`address` has the values that the model was last given."""
        self._steps += 1
        if self._steps > _COMPARED_STEPS:
            return
        if name := self._replica.find_change(address):
            warn(f'the script writes to parameter "{name}", but opt.step() '
                 "sends only gradients and undoes that: load parameters "
                 "before ebsp.join; to clamp or prune them, join with None "
                 "for the optimizer and call ebsp.step() afterwards")
