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


class Storing:
    """The loop gets a copy of one mini-batch, which nothing else refers to."""

    def __init__(self) -> None:
        self.is_decided = self.is_ruled_out = False
        self._parts: list[Any] | None = None
        self._n_since = 0

    def mark(self, batch: Any) -> Any:
        if self._parts is None and (template := keep(batch)):
            self._parts, batch = [], template.make()
            for x in _nested.walk(batch):
                with contextlib.suppress(TypeError):
                    self._parts.append(weakref.ref(x))
        return batch

    def look(self, lag: int) -> None:
        """The loop's variables still have the mini-batch before this one."""
        self._n_since += self._parts is not None
        if self._n_since == 2 + lag:
            if self._is_alive():
                gc.collect()
            self.is_decided, self.is_ruled_out = True, not self._is_alive()

    def _is_alive(self) -> bool:
        return {x() is None for x in self._parts or ()} == {False}
