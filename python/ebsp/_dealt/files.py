# SPDX-License-Identifier: Apache-2.0
"""Copies the models that other processes have saved, before the script
replaces them. See _earlier.py."""
from __future__ import annotations

import os
from typing import Any

from .._earlier import REPLACING_EVENTS, EarlierModels, find_replaced_path
from .._error import warn
from .._libraries import python, safetensors


class Files:
    def __init__(self, is_late: bool) -> None:
        self._pid = os.getpid()
        self._earlier = EarlierModels(is_late)
        self._replaced: set[str] = set()  # by this worker
        python.watch_events(REPLACING_EVENTS, self._on_event)
        safetensors.watch_saves(self.note_replacement)

    def note_evaluation(self) -> None:
        self._earlier.extend()

    def note_replacement(self, path: str) -> None:
        """Comes before the script replaces that file."""
        if path in self._replaced or os.getpid() != self._pid:
            return
        self._replaced.add(path)
        if copy := self._earlier.copy(path):
            warn("the script replaces a model from before a restart or a "
                 f'change of the lead, which is kept as "{copy}": if it saves '
                 "its best model, let it save and load its best result, too")

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        if path := find_replaced_path(event, args):
            self.note_replacement(path)
