# SPDX-License-Identifier: Apache-2.0
"""Tells a race when a Trainer begins, and when each of its steps ends."""
from typing import Any

from transformers import TrainerCallback

from race_work import Work


class Timer(TrainerCallback):  # type: ignore[misc]
    def __init__(self, work: Work, samples: int) -> None:
        self._work, self._samples = work, samples

    def on_train_begin(self, *args: Any, **options: Any) -> None:
        self._work.begin()

    def on_step_end(self, *args: Any, **options: Any) -> None:
        self._work.machine.count(self._samples)
