# SPDX-License-Identifier: Apache-2.0
"""Whether some part of the run's command joins with lines of its own.

That part may run much later, as in `sh -c 'pretrain.py && train.py'`. So this
module reads the files that the command names, and those that they name in
turn.
"""
from __future__ import annotations

import contextlib
import functools
import os
import re
import sys
from pathlib import Path
from typing import Iterator

from .. import _script

_MAX_BYTES = 1 << 20  # a program lists its libraries near its beginning
_JOINS = re.compile(r"""(^|[;:]|-c ["']?)\s*(from|import( .*,)?) +ebsp\b"""
                    r"|\0libebsp\.so", re.MULTILINE)
_COMMENT = re.compile(r"(^|\s)#.*")
_WORD = re.compile(r"[\w./+-]+")
_IMPORT = re.compile(r"^[ \t]*(?:from +([\w.]+) +)?import +(.*)", re.MULTILINE)
_QUOTED_SCRIPT = re.compile(r"""(?:["']|python3? )([\w./+-]+\.(?:py|sh))\b""")


def _list_commands() -> Iterator[tuple[str, Path]]:
    """The command line and folder of each process from here to the worker."""
    mark = os.fsencode("EBSP_WORKER=" + os.environ["EBSP_WORKER"])
    process = Path("/proc/self")
    with contextlib.suppress(OSError):
        while mark in (process / "environ").read_bytes().split(b"\0"):
            line = (process / "cmdline").read_bytes().replace(b"\0", b" ")
            yield os.fsdecode(line), (process / "cwd").resolve()
            facts = (process / "stat").read_bytes().rpartition(b")")[2]
            process = Path("/proc", facts.split()[1].decode())


def _list_names(file: str, text: str) -> Iterator[str]:
    """The modules and programs that a file may run."""
    if not file.endswith(".py"):
        yield from _WORD.findall(text)
        return
    # A docstring may show how other scripts are called.
    text = re.sub(r'(?s)""".*?"""', "", text)
    yield from _QUOTED_SCRIPT.findall(text)
    for package, names in _IMPORT.findall(text):
        yield package
        yield from (f"{package}.{name}" for name in _WORD.findall(names))


def _find_files(name: str, folders: set[Path]) -> Iterator[str]:
    module = name.strip(".").replace(".", os.sep)
    # Of "$here/train.py" only the end is known.
    forms = [name, os.path.basename(name), module + ".py",
             module + "/__init__.py", module + "/__main__.py"]
    if name == "make":
        forms.append("Makefile")
    for path in (folder / form for folder in folders for form in forms):
        if os.path.isfile(path):
            yield os.path.realpath(path)


def _read_code(file: str) -> str:
    """Returns nothing for data, and for what is installed with Python."""
    with contextlib.suppress(OSError), open(file, "rb") as source:
        if "-packages" not in file and (
                file.endswith((".py", ".sh", "/Makefile"))
                or source.peek(4).startswith((b"#!", b"\x7fELF"))):
            return os.fsdecode(source.read(_MAX_BYTES))
    return ""


@functools.lru_cache(maxsize=None)
def has_lines() -> bool:
    """Whether it imports the package, or has a program with the library."""
    files, folders = list(_script.list_files()), {Path(sys.path[0])}
    for line, folder in _list_commands():
        if _JOINS.search(line):
            return True
        folders.add(folder)
        files += (x for name in _WORD.findall(line)
                  for x in _find_files(name, folders))
    seen = set()
    while files:
        if (file := files.pop()) in seen:
            continue
        seen.add(file)
        code = _read_code(file)
        is_binary = "\0" in code
        text = code if is_binary else _COMMENT.sub("", code)
        if _JOINS.search(text):
            return True
        if not is_binary:
            for name in set(_list_names(file, text)):
                files += _find_files(name, {Path(file).parent, *folders})
    return False
