# SPDX-License-Identifier: Apache-2.0
"""A worker that has rested gets the final model when the lead's script has
ended. Its own script then only repeats that one, so it may not take long.
following.py ends most such scripts at once; the others are ended here."""
from __future__ import annotations

import os
import threading
from typing import Any

from .._client.exits import flush_files
from .._error import exit_now
from .._patch import safetensors
from .._process import tells_workers_apart
from .._script import owns_process
from . import audit
from .earlier import find_watched_path
from .outputs import list_outputs

_SECONDS = 10.0
_CHANGES = "open", "os.mkdir", "os.remove", "os.rename", "subprocess.Popen"


class Overtime:
    """A script that has begun to change files runs to its end, so that none of
    them stays half written."""

    def __init__(self) -> None:
        self._lock = threading.RLock()  # no change begins during the exit
        self._has_written = False
        self._outputs = set(list_outputs(of_any_kind=True))
        audit.watch_events(_CHANGES, self._on_event)
        safetensors.watch_saves(self._note_write)

    def _on_event(self, event: str, args: tuple[Any, ...]) -> None:
        """Drafts and caches do not count."""
        if event == "open" and not (args[2] & os.O_CREAT
                                    and args[0] != os.devnull):
            return
        paths = args[:2] if event == "os.rename" else args[:1]
        if event == "subprocess.Popen" or any(map(find_watched_path, paths)):
            self._note_write(args[0])

    def _note_write(self, path: object) -> None:
        with self._lock:
            self._has_written = True

    def end_unless_writing(self) -> None:
        with self._lock:
            flush_files()
            if not self._has_written and self._outputs.issuperset(
                    list_outputs(of_any_kind=True)):
                exit_now(0, "ebsp: this worker has rested and the others are "
                         "done, so its script ends here")


def limit_overtime() -> None:
    """A script that asks for its rank may have work for just this worker."""
    if owns_process() and not tells_workers_apart():
        timer = threading.Timer(_SECONDS, Overtime().end_unless_writing)
        timer.daemon = True
        timer.start()
