# SPDX-License-Identifier: Apache-2.0
"""Tests in the first passes what overrides.py has concluded from the source:
that the inputs of a pass depend only on its own mini-batch."""
from __future__ import annotations

from typing import Any, Callable

from ..._group.group import Group
from ..._state.torch import changes
from . import transformers
from .reader import Reader

_WATCHED_PASSES = 6


class InputsWatch:
    def __init__(self, trainer: Any, reader: Reader, group: Group,
                 is_dealt: Callable[[], bool]) -> None:
        """`is_dealt` tells whether a pass is under way that the other members
        do not make."""
        self._trainer, self._reader, self._group = trainer, reader, group
        self._n_read = self._n_prepared = 0
        self._last: Any = None  # the mini-batch of the pass before
        self._is_dealt = is_dealt
        transformers.wrap_preparation(trainer, self._prepare)

    def test_reading(self, batch: Any) -> None:
        """A pass begins in a window of several mini-batches."""
        self._n_read += 1
        last, self._last = self._last, None
        if self._reader.repeats and self._n_read <= _WATCHED_PASSES:
            self._last = batch
            if not self._reader.is_separable([last or batch, batch]):
                self._group.doubt(
                    "get_batch_samples gives other results for one mini-batch "
                    "at a time", "a worker has only some of a step, so move "
                    "that work into the collator", can_check=False)

    def _prepare(self, own: Any, *args: Any, **options: Any) -> Any:
        """The first call may fill caches."""
        self._n_prepared += self._is_dealt()
        if not (1 < self._n_prepared <= _WATCHED_PASSES and self._is_dealt()):
            return own(*args, **options)
        before = changes.find_numbers(vars(self._trainer))
        inputs = own(*args, **options)
        for name, *_ in changes.find_changed(
                before, changes.find_numbers(vars(self._trainer))):
            self._group.doubt(
                f"_prepare_inputs changes the trainer's {name}",
                "if a later pass depends on that, run with `--mini-batches "
                "cut`", can_check=False)
        return inputs
