# SPDX-License-Identifier: Apache-2.0
"""Lets a subclass of DataLoader read its sampler in a thread of its own.

Reading the sampler cuts a mini-batch, which must not happen while the loop
talks to the run. So the thread passes the gate only while the loop waits for
the loader, and only for lists that the run has drawn already.
"""
from __future__ import annotations

import contextlib
import threading
from typing import Any, Iterable, Iterator


class Gate:
    def __init__(self, n_ahead: int) -> None:
        """The thread may read so many lists before the loop needs them."""
        self._n_ahead = n_ahead
        self._changed = threading.Condition()
        self._loop = threading.get_ident()
        self._iteration = object()
        self._is_open = False
        self._n_free = 0  # lists that may pass

    def begin(self) -> None:
        """The threads of earlier iterations get no further list."""
        with self._changed:
            self._loop, self._iteration = threading.get_ident(), object()
            self._n_free = self._n_ahead
            self._changed.notify_all()

    @contextlib.contextmanager
    def waiting(self, n_batches: int) -> Iterator[None]:
        """The loop waits for the loader, and takes so many mini-batches."""
        with self._changed:
            self._is_open = True
            self._n_free += n_batches
            self._changed.notify_all()
        try:
            yield
        finally:
            with self._changed:
                self._is_open = False

    def guard(self, lists: Iterable[Any]) -> Iterator[Any]:
        """Like iter()."""
        iteration = self._iteration
        with self._changed:
            is_current = self._wait(iteration)
            return self._pass(iter(lists if is_current else ()), iteration)

    def _pass(self, lists: Iterator[Any], iteration: object) -> Iterator[Any]:
        while True:
            with self._changed:
                rows = next(lists, None) if self._wait(iteration) else None
                if rows is None:
                    return
                self._n_free -= 1
            yield rows

    def _wait(self, iteration: object) -> bool:
        """False if the iteration is over."""
        if threading.get_ident() != self._loop:
            self._changed.wait_for(lambda: iteration is not self._iteration
                                   or self._is_open and self._n_free > 0)
        return iteration is self._iteration
