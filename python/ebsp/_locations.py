# SPDX-License-Identifier: Apache-2.0
"""Leaves out where files lie, before the workers compare samples or scripts.

Each machine has its own folders for data and for environments. A sample often
holds the path of its file, and an installed command that of its Python.
"""
from __future__ import annotations

import os
import re
from typing import Any

from . import _nested

# Only its text shows a path, because the file may exist on one machine alone.
# A path begins like an absolute one or a URL, or is one word with a suffix.
_SUFFIX = r"\.[A-Za-z]\w*"
_PATH = re.compile(rf"(?:[\w+-]+:|~|\.\.?)?/.*|[^\s/]+/\S*{_SUFFIX}")
_NAME = re.compile(rf".*{_SUFFIX}")
_FOLDER = re.compile(r"(?<![\w<])(?:/[^\s/]+)+/")  # within a longer text
_LONGEST = 4096  # characters of a path


def are_compared() -> bool:
    """A run that an earlier release has begun has stored hashes with them."""
    return os.environ.get("EBSP_COMPARES_FOLDERS") == "1"


def _strip_text(text: str) -> str:
    """Of a path only the name of a file is left, and nothing of a folder."""
    if len(text) > _LONGEST or "/" not in text:
        return text
    if not _PATH.fullmatch(text):
        return _FOLDER.sub("", text)
    name = text.rpartition("/")[2]
    return name if _NAME.fullmatch(name) else ""


def strip(x: Any) -> Any:
    """Takes the folders out of the paths in any nested value."""
    if are_compared():
        return x
    if isinstance(x, str):
        return _strip_text(x)
    if isinstance(x, bytes) and len(x) <= _LONGEST:
        return _strip_text(x.decode("latin-1")).encode("latin-1")
    if getattr(getattr(x, "dtype", None), "kind", None) in ("S", "U"):
        return strip(x.tolist())
    if isinstance(x, (list, tuple)):
        return [y if type(y) is int else strip(y) for y in x]
    if _nested.is_container(x):
        return {key: strip(y) for key, y in x.items()}
    return x


def _find_entry_point(file: str, source: bytes) -> str | None:
    """The function that an installed command calls."""
    from importlib import metadata
    name = os.path.basename(file)
    return next((x.value for package in metadata.distributions()
                 for x in package.entry_points if x.name == name
                 and x.value.partition(":")[0].encode() in source), None)


def strip_source(file: str, source: bytes) -> bytes:
    """The line #! names a Python. And pip, uv and conda each write their own
    lines around the function of an installed command."""
    if are_compared() or not source.startswith(b"#!"):
        return source
    called = not file.endswith(".py") and _find_entry_point(file, source)
    return called.encode() if called else source.partition(b"\n")[2]
