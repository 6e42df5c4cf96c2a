# SPDX-License-Identifier: Apache-2.0
"""What a script loops over in place of its own mini-batches."""
from __future__ import annotations

from typing import Any, Callable, Iterator


class Substitute:
    """Has the length of `whole`, and yields what `iterate` makes of it."""

    def __init__(self, whole: Any,
                 iterate: Callable[[Any], Iterator[Any]]) -> None:
        self._whole, self._iterate = whole, iterate

    def __len__(self) -> int:
        return len(self._whole)

    def __iter__(self) -> Iterator[Any]:
        return self._iterate(self._whole)
