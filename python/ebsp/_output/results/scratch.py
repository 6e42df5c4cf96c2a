# SPDX-License-Identifier: Apache-2.0
"""The worker's temporary folder. src/hosts/launch/scratch.c removes it and the
worker's links when the command has ended, even by a signal."""
from __future__ import annotations

import contextlib
import json
import os
from pathlib import Path
from typing import Any, Iterable

FOLDER = os.path.realpath(os.getenv("EBSP_SCRATCH")
                          or f"/tmp/ebsp-scratch-{os.urandom(8).hex()}")
START = os.path.realpath("/proc/self/cwd")  # the script may leave it
RUN = os.getenv("EBSP_TURNS", "")


def make() -> None:
    os.makedirs(FOLDER, 0o700, exist_ok=True)


def _write(name: str, entries: Iterable[str]) -> None:
    with contextlib.suppress(OSError):
        make()
        new = Path(FOLDER, "new")
        new.write_bytes(os.fsencode("".join(f"{x}\0" for x in entries)))
        new.replace(Path(FOLDER, name))


def set_links(paths: Iterable[str]) -> None:
    """Whatever takes the place of one of these links stays."""
    entries = []
    for path in paths:
        with contextlib.suppress(OSError):
            status = os.lstat(path)
            entries.append(f"{status.st_ino} {status.st_mtime_ns} {path}")
    _write("links", entries)


def tell_results(paths: Iterable[str]) -> None:
    _write(f"results-{RUN}", [START, *paths])


def ask_results() -> tuple[str, list[str]] | None:
    """The temporary folder of the worker that has gone first in this folder,
    if any, and what that has told."""
    with contextlib.suppress(OSError):
        for folder in Path(FOLDER).parent.glob("ebsp-scratch-*"):
            with contextlib.suppress(OSError):
                if folder.lstat().st_uid == os.geteuid():
                    told = (folder / f"results-{RUN}").read_bytes()
                    start, *paths, _ = os.fsdecode(told).split("\0")
                    if start == START:
                        return str(folder), paths
    return None


def tell_home(home: dict[str, Any]) -> None:
    _write(f"home-{RUN}", [json.dumps(home)])


def ask_home() -> dict[str, Any] | None:
    """Where the run has its results, if the worker knows by now that has gone
    first in this folder."""
    with contextlib.suppress(OSError):
        if told := ask_results():
            text = Path(told[0], f"home-{RUN}").read_text()
            return dict(json.loads(text.rstrip("\0")))
    return None
