# SPDX-License-Identifier: Apache-2.0
"""Tells the run how far a long piece of work is. The run shows that, and ends
no script for being slow while the count advances."""
from __future__ import annotations

import contextlib
import time
from dataclasses import dataclass
from typing import Callable, Iterable, Iterator, TypeVar

from . import _abi
from ._client.client import Client
from ._error import Error
from ._garbage import uncollected

_REPORT_SECONDS = 0.5

T = TypeVar("T")


@dataclass
class Tally:
    """How many tensors a task has handled, and how many it is expected to."""

    advance: Callable[[int, int], None]
    total: int
    done: int = 0


_tally: Tally | None = None


@contextlib.contextmanager
def show(client: Client, what: str, first_total: int | None = None
         ) -> Iterator[Callable[[int, int], None]]:
    """`what` is a clause, as "it skips the mini-batches of its stream". Call
    the result for each item, with the number that is done and their total,
    which may change, and is 0 if it is not known. With `first_total` the task
    shows at once. A failed report is then left to the run's next call."""
    reported, is_shown = time.monotonic(), False

    def report(done: int, total: int) -> None:
        nonlocal reported, is_shown
        is_shown = True
        client.report(_abi.REPORT_TASK, what, total)
        client.report(_abi.REPORT_PROGRESS, samples=done)
        reported = time.monotonic()

    def advance(done: int, total: int) -> None:
        if time.monotonic() - reported >= _REPORT_SECONDS:
            report(done, total)

    if first_total is not None:
        with contextlib.suppress(Error):
            report(0, first_total)
    try:
        yield advance
    finally:
        if is_shown:
            with contextlib.suppress(Error):
                client.report(_abi.REPORT_TASK)


@contextlib.contextmanager
def over_tensors(client: Client, what: str, total: int = 0) -> Iterator[Tally]:
    """Shows a pass over a state, in which `count` is called for each tensor.
    A state has several containers for each of them, and Python would search
    these for garbage many times."""
    global _tally
    outer = _tally
    try:
        with uncollected(), show(client, what, total) as advance:
            _tally = Tally(advance, total)
            yield _tally
    finally:
        _tally = outer


def expect(total: int) -> None:
    if _tally:
        _tally.total = total


def count() -> None:
    """A total that has been reached was a wrong guess, and is not shown."""
    if tally := _tally:
        tally.done += 1
        try:
            tally.advance(tally.done, tally.total * (tally.done < tally.total))
        except Error:
            return


def counting(tensors: Iterable[T]) -> Iterator[T]:
    for x in tensors:
        count()
        yield x
