# SPDX-License-Identifier: Apache-2.0
"""Finds out whether a loop stores its mini-batches, as itertools.cycle does.
"""
from __future__ import annotations

import contextlib
import gc
import weakref
from typing import Any

from .. import _nested
from .template import keep

# When a loop takes the next mini-batch, its variables still have the last one.
_UNTIL_DROPPED = 2


class Storing:
    """The loop gets a copy of one mini-batch, which nothing else refers to."""

    def __init__(self) -> None:
        self.is_ruled_out = False
        self._parts: list[Any] | None = None
        self._n_since = 0

    def mark(self, batch: Any) -> Any:
        if self._parts is None and (template := keep(batch)):
            self._parts, batch = [], template.make()
            for x in _nested.walk(batch):
                with contextlib.suppress(TypeError):
                    self._parts.append(weakref.ref(x))
        return batch

    def note_taking(self, lag: int) -> None:
        """The loop takes a mini-batch, `lag` before the one that it computes.
        """
        self._n_since += self._parts is not None
        if self._n_since == _UNTIL_DROPPED + lag:
            if self._is_alive():
                gc.collect()
            self.is_ruled_out = not self._is_alive()

    def _is_alive(self) -> bool:
        return {x() is None for x in self._parts or ()} == {False}
