# SPDX-License-Identifier: Apache-2.0
"""Takes the lines out of a log that the run has appended twice.

A run that goes back to a checkpoint makes the later steps again. What a log
has gained since that checkpoint may also be from another program, so it goes
only when the script has appended the very same bytes behind it.
"""
from __future__ import annotations

import contextlib
import os
from typing import Container, Mapping

_MOST_LOGS = 100
_MOST_BYTES = 64 << 20  # that a log has gained since a checkpoint


def _measure(path: str) -> int:
    with contextlib.suppress(OSError):
        return os.path.getsize(path)
    return 0


def _remove_double(path: str, old: range) -> None:
    with contextlib.suppress(OSError), open(path, "r+b") as file:
        file.seek(old.start)
        first, rest = file.read(len(old)), file.read()
        if rest.startswith(first):
            file.seek(old.start)
            file.write(rest)
            file.truncate()


class Doubles:
    """All methods need the functions of os as they are without view.py."""

    def __init__(self) -> None:
        self._logs: set[str] = set()
        # The bytes that each log had gained when the run went back.
        self.awaited: dict[str, range] = {}

    def note_log(self, path: str) -> None:
        if len(self._logs) < _MOST_LOGS:
            self._logs.add(path)

    def save(self) -> dict[str, int]:
        return {path: _measure(path) for path in self._logs}

    def go_back(self, sizes: Mapping[str, int]) -> None:
        self._logs.update(sizes)
        gained = {x: range(size, _measure(x)) for x, size in sizes.items()}
        self.awaited = {path: x for path, x in gained.items()
                        if 0 < len(x) <= _MOST_BYTES}

    def remove(self, held: Container[str]) -> None:
        """The logs in `held` must keep their length for now."""
        for path, old in list(self.awaited.items()):
            if path not in held and _measure(path) >= old.stop + len(old):
                _remove_double(path, self.awaited.pop(path))
