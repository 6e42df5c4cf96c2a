# SPDX-License-Identifier: Apache-2.0
"""Tells the run what this process has found out about its host."""
from __future__ import annotations

import contextlib
import os
import select
import sys
from typing import Iterator


def has_own_files() -> bool:
    """Whether this host has other files than the user's machine."""
    return os.getenv("EBSP_OWN_FILES") == "1"


def tell(kind: str, text: str) -> None:
    """A line is written in one piece, or not at all. In a container the path
    may lead elsewhere, or nowhere."""
    path, _, pipe = os.getenv("EBSP_FINDINGS", "").partition(" ")
    line = os.fsencode(f"{kind} {text}".replace("\n", " ") + "\n")
    with contextlib.suppress(OSError):
        if len(line) <= select.PIPE_BUF and os.readlink(path) == pipe:
            fd = os.open(path, os.O_RDWR | os.O_NONBLOCK)
            with open(fd, "wb", 0) as file:
                file.write(line)


def _read_modules(metadata: str) -> set[str]:
    """The modules that a package provides, such as PIL of pillow."""
    for name in "top_level.txt", "RECORD":
        with contextlib.suppress(OSError, ValueError), open(
                f"{metadata}/{name}", encoding="utf-8") as file:
            return {x.strip().partition("/")[0].partition(".")[0]
                    for x in file}
    return set()


def _list_versions(folder: str, imported: set[str]) -> Iterator[str]:
    """importlib.metadata would read all files of all packages. A suffix such
    as +cu126 is left out, because it goes with a host's card."""
    entries = os.listdir(folder)
    here = {x.partition(".")[0].lower() for x in entries if "-" not in x}
    for entry in sorted(x for x in entries if x.endswith(".dist-info")):
        name, _, version = entry[:-len(".dist-info")].lower().partition("-")
        if name in imported or name not in here and not imported.isdisjoint(
                _read_modules(f"{folder}/{entry}")):
            yield f"{name}={version.partition('+')[0]}"


def tell_versions() -> None:
    imported = {x for x in list(sys.modules) if "." not in x} - {"ebsp"}
    versions: dict[str, str] = {}
    for folder in sys.path:
        with contextlib.suppress(OSError, TypeError):
            for word in _list_versions(folder, imported):
                versions.setdefault(word.partition("=")[0], word)
    text = " ".join(versions.values()) + " "
    tell("versions", text[:text.rfind(" ", 0, select.PIPE_BUF - 16)])
