# SPDX-License-Identifier: Apache-2.0
"""Compares what should be equal in all members, without a call of its own.

The lead's digests travel in the note of its next push. Each other member
compares those that it has made under the same keys.
"""
from __future__ import annotations

from collections import deque
from typing import Callable, Iterable

_MOST = 256  # in one note


class Digests:
    def __init__(self) -> None:
        self._new: deque[tuple[int, int]] = deque(maxlen=_MOST)
        self._written: dict[int, int] = {}
        self._judge: Callable[[bool], None] = lambda are_equal: None

    def call_on_comparing(self, judge: Callable[[bool], None]) -> None:
        """It is told whether this member's digests equal the lead's."""
        self._judge = judge

    def add(self, key: int, value: int) -> None:
        self._new.append((key, value))

    def write(self) -> list[tuple[int, int]]:
        """Every member calls it for each push."""
        self._written = dict(self._new)
        self._new.clear()
        return list(self._written.items())

    def read(self, of_lead: Iterable[tuple[int, int]]) -> None:
        own = self._written
        if found := [own[key] == x for key, x in of_lead if key in own]:
            self._judge(all(found))
