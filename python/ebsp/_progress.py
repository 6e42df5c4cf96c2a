# SPDX-License-Identifier: Apache-2.0
"""Tells the run how far a long piece of work is. The run shows that, and ends
no script for being slow while the count advances."""
from __future__ import annotations

import contextlib
import time
from typing import Callable, Iterator

from . import _abi
from ._client import Client
from ._error import Error

_REPORT_SECONDS = 0.5


@contextlib.contextmanager
def show(client: Client, what: str) -> Iterator[Callable[[int, int], None]]:
    """`what` is a clause, as "it skips the mini-batches of its stream". Call
    the result for each item, with the number that is done and their total,
    which may change, and is 0 if it is not known."""
    began = reported = time.monotonic()

    def advance(done: int, total: int) -> None:
        nonlocal reported
        if time.monotonic() - reported >= _REPORT_SECONDS:
            client.report(_abi.REPORT_TASK, what, total)
            client.report(_abi.REPORT_PROGRESS, samples=done)
            reported = time.monotonic()

    try:
        yield advance
    finally:
        if reported != began:
            with contextlib.suppress(Error):
                client.report(_abi.REPORT_TASK)
