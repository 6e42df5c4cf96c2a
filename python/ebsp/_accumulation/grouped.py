# SPDX-License-Identifier: Apache-2.0
"""What ebsp.windows returns."""
from __future__ import annotations

import itertools
from typing import Any, Callable, Iterator


class Grouped:
    """The mini-batches of a loader in windows of `size`. They are lists,
    unless `iterate` gives them."""

    def __init__(self, loader: Any, size: int,
                 iterate: Callable[[], Iterator[Any] | None] = lambda: None
                 ) -> None:
        self._loader, self._size, self._iterate = loader, size, iterate

    def __len__(self) -> int:
        return -(-len(self._loader) // self._size)

    def __iter__(self) -> Iterator[Any]:
        return self._iterate() or self._make_lists(iter(self._loader))

    def _make_lists(self, batches: Iterator[Any]) -> Iterator[list[Any]]:
        while window := list(itertools.islice(batches, self._size)):
            yield window
