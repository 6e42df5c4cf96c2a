# SPDX-License-Identifier: Apache-2.0
"""What every way to run provides for the public functions."""
from __future__ import annotations

import itertools
from typing import (Any, Callable, ContextManager, Iterable, Iterator,
                    Protocol, TypeVar)

_T = TypeVar("_T")


class Run(Protocol):
    """A way to take part in a run. The functions of _process.py that have the
    same names say what the methods do."""

    def over(self) -> bool: ...
    def evaluates(self) -> bool: ...
    def tell(self, numbers: dict[str, float]) -> None: ...
    def step(self) -> None: ...
    def epoch(self) -> int: ...
    def steps(self) -> int: ...
    def position(self) -> int: ...
    def weigh(self, n: float) -> None: ...
    def sum(self, x: _T) -> _T: ...
    def mean(self, x: _T) -> _T: ...
    def gather(self, x: _T) -> _T: ...
    def share(self, rows: _T) -> _T: ...
    def no_sync(self) -> ContextManager[None]: ...
    def windows(self, loader: Iterable[Any], size: int) -> Grouped: ...

    def leave(self, error: BaseException | None) -> None:
        """The process ends, with this exception or without one."""


class Grouped:
    """What ebsp.windows returns: the mini-batches of a loader in windows of
    `size`. They are lists, unless `iterate` gives them."""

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
