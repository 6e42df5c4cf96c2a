# SPDX-License-Identifier: Apache-2.0
"""Lets the runs of bench/race.py take turns on the processors.

A machine's speed can change by a fifth between one run and the next. Here each
run computes for a moment while the others are stopped, so all meet the same
changes.
"""
from __future__ import annotations

import os
import signal
import time
from contextlib import contextmanager, suppress
from itertools import cycle
from threading import Event, Thread
from typing import Iterator

TURN_SECONDS = 0.05


class Turns:
    """The processes of a run, and the times in which they could compute."""

    def __init__(self, pids: list[int]) -> None:
        # The number of a process that has ended may be given to another.
        self._processes = list(map(os.pidfd_open, pids))
        self._taken: list[tuple[float, float]] = []

    def send(self, number: int) -> None:
        for process in self._processes:
            with suppress(ProcessLookupError):
                signal.pidfd_send_signal(process, number)

    def close(self) -> None:
        while self._processes:
            os.close(self._processes.pop())

    def take(self) -> None:
        began = time.monotonic()
        self._taken.append((began, float("inf")))
        self.send(signal.SIGCONT)
        time.sleep(TURN_SECONDS)
        self.send(signal.SIGSTOP)
        self._taken[-1] = began, time.monotonic()

    def count_seconds(self, until: float) -> float:
        """How long the run could compute before that moment."""
        return sum(min(ended, until) - began
                   for began, ended in self._taken if began < until)


@contextmanager
def alternating(runs: list[Turns]) -> Iterator[None]:
    """A run that has ended keeps its turns. Otherwise the others would become
    faster by their own clocks, which ebsp's estimate goes by."""
    is_over = Event()

    def alternate() -> None:
        for run in cycle(runs):
            if is_over.is_set():
                return
            run.take()

    for run in runs:
        run.send(signal.SIGSTOP)
    thread = Thread(target=alternate)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
        for run in runs:
            run.close()
