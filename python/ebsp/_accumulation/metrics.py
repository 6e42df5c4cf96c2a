# SPDX-License-Identifier: Apache-2.0
"""What a trainer logs about its passes, on its way to all members. It travels
with the all-reduce of a window. Local steps have none, so there it waits until
the trainer needs it."""
from __future__ import annotations

import json
from typing import Any, Iterable

from .._group.group import Group


class Metrics:
    def __init__(self, group: Group) -> None:
        self._group = group
        self._own: list[Any] = []
        self._received: list[Any] = []

    def add(self, entry: Any) -> None:
        """An entry is what JSON can hold, with tensors in place of numbers if
        that is handy. They are read only when they travel."""
        self._own.append(entry)

    @property
    def n_unsent(self) -> int:
        return len(self._own)

    def forget(self, n_kept: int) -> None:
        """The later entries are of passes that no longer count."""
        del self._own[n_kept:]

    def send(self) -> list[Any]:
        own, self._own = self._own, []
        return own

    def receive(self, lists: Iterable[list[Any]]) -> None:
        self._received += [entry for entries in lists for entry in entries]

    def share(self) -> None:
        """Makes a call for the entries that no all-reduce has carried."""
        found = self._group.gather("the logged metrics",
                                   json.dumps(self.send(), default=float))
        self.receive(map(json.loads, found.values()))

    def take(self) -> list[Any]:
        """The entries of all members that have arrived since the last call."""
        received, self._received = self._received, []
        return received
