# SPDX-License-Identifier: Apache-2.0
"""Folders and files that a counter or the clock has named otherwise.

One that this process has made is the *twin* of one of the first lead if their
paths differ only in numbers. It becomes a link to that for as long as the
worker lives, so the script goes on in the lead's folder under its own name.
A replay thus finds the true checkpoints, and a new lead the best model.
"""
from __future__ import annotations

import contextlib
import ctypes
import os
import re
import shutil
import struct
import sys
from collections import Counter
from typing import Collection, Iterable

from ..._process import find_run_directory
from .caches import is_below
from .drafts import Drafts, is_folder, walk
from .scratch import START

_MOST_NAMES = 200
_SPARE = "ebsp-spare"  # the folder for the files that a link displaces
_AT_FDCWD, _STATX_BTIME, _STATX_BYTES = -100, 0x800, 256
_BIRTH = slice(80, 92)  # in struct statx


def _read_birth(path: str) -> bytes:
    status = ctypes.create_string_buffer(_STATX_BYTES)
    with contextlib.suppress(AttributeError):
        ctypes.CDLL(None).statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME,
                                status)
    return status.raw[_BIRTH]


def find_birth(path: str) -> float:
    """0 if the file system does not tell."""
    seconds, ns = struct.unpack("=qI", _read_birth(path))
    return float(seconds + ns / 1e9)


def identify(path: str) -> str:
    """A new folder may get the inode of a deleted one, but is born later."""
    with contextlib.suppress(OSError):
        return f"{os.stat(path).st_ino} {_read_birth(path).hex()}"
    return ""


def shorten(path: str) -> str:
    return os.path.relpath(path, START) if is_below(path, START) else path


def _find_pattern(name: str) -> str:
    return re.sub(r"[-_. ]?\d+", "", name)


def _sort_by_pattern(names: Iterable[str]) -> dict[str, str]:
    """Leaves out series, such as a folder for each class."""
    patterns = {x: _find_pattern(x) for x in names}
    counts = Counter(patterns.values())
    return {pattern: x for x, pattern in patterns.items()
            if counts[pattern] == 1}


def describe(paths: Iterable[str]) -> dict[str, str]:
    names = sorted(_sort_by_pattern(map(shorten, paths)).values(), key=len)
    return {x: identify(os.path.join(START, x)) for x in names[:_MOST_NAMES]}


def find(own: Iterable[str], leads: Iterable[str]) -> dict[str, str]:
    """The lead's name for each twin, with folders before their contents."""
    theirs = _sort_by_pattern(leads)
    return {x: theirs[pattern]
            for pattern, x in _sort_by_pattern(sorted(own)).items()
            if theirs.get(pattern, x) != x}


def describe_files(paths: list[str]) -> list[list[str]]:
    """Keeps their order."""
    return [[shorten(x), identify(x)] for x in paths[:_MOST_NAMES]]


def _sort_into_series(names: Iterable[str]) -> dict[str, list[str]]:
    series: dict[str, list[str]] = {}
    for name in names:
        series.setdefault(_find_pattern(name), []).append(name)
    return series


def find_files(own: Collection[str], leads: Collection[str]) -> dict[str, str]:
    """The lead's name for each twin. Both have their files in the order in
    which they were made, so two series of one length match file by file."""
    theirs = _sort_into_series(x for x in leads if x not in own)
    mine = _sort_into_series(x for x in own if x not in leads)
    return {name: other for pattern, names in mine.items()
            if len(names) == len(others := theirs.get(pattern, []))
            for name, other in zip(names, others)}


def is_chosen(name: str) -> bool:
    """Whether the user has typed it, as in the command of a resumed run."""
    typed = set(re.split(r"[/= ]", " ".join(sys.argv[1:])))
    return os.path.basename(name) in typed


def move_aside(path: str) -> None:
    """The names may be alike by chance, so the file is not removed."""
    aside = os.path.join(find_run_directory() or START, _SPARE,
                         str(os.getpid()), shorten(path).lstrip("/"))
    os.makedirs(os.path.dirname(aside), exist_ok=True)
    shutil.move(path, aside)


def merge(drafts: Drafts, twin: str, target: str, made: set[str]) -> None:
    """What this process has `made` in the twin becomes drafts of the target.
    Any other file stays, and so does the twin then."""
    here = os.getcwd()
    for path in reversed(list(walk(twin))):
        with contextlib.suppress(OSError):
            if path in made and os.path.realpath(path) != target:
                drafts.prepare(path, copies=True)
                os.rmdir(path) if is_folder(path) else move_aside(path)
    drafts.add_alias(twin, target)
    if is_below(here, twin):
        os.chdir(drafts.find(drafts.resolve(here)))


def link(drafts: Drafts) -> list[str]:
    """Compiled code and child processes need real links. Returns these."""
    for twin, target in drafts.aliases.items():
        with contextlib.suppress(OSError):
            os.symlink(target, twin)
    return [twin for twin, target in drafts.aliases.items()
            if os.path.realpath(twin) == target]
