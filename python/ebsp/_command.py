# SPDX-License-Identifier: Apache-2.0
"""Whether some part of the run's command uses ebsp, or a trainer.

That part may run much later, as in `sh -c 'pretrain.py && train.py'`. So this
module reads the files that the command names, and those that they name in
turn.
"""
from __future__ import annotations

import contextlib
import functools
import os
import re
import shutil
import sys
from collections import deque
from importlib.util import find_spec
from pathlib import Path
from typing import Iterator

from . import _script

_MAX_BYTES = 1 << 20  # a program lists its symbols near its beginning
_SYMBOL = "\0ebsp_open\0"
_PYTHON = re.compile(r"#!.*python")
_COMMENT = re.compile(r"#(?<!\S#).*")
# A string in triple quotes is a docstring if it begins its line.
_LONG_STRING = re.compile(r"""(?ms)(^ *r?)?("{3}|'{3}).*?\2""")
_WORD = re.compile(r"[\w./+-]+")
_IMPORT = re.compile(r"""(?:^|[;:]|-c ["']?)[ \t]*(?:from +([\w.]+) +)?"""
                     r"import +(\([^)]*|[\w., *]+)", re.M)
_RUN_MODULE = re.compile(r"""[\s"']-(?:[a-zA-Z]?m|-module)[\s\\"',]+"""
                         r"([\w.]+)")
_QUOTED_SCRIPT = re.compile(r"""(?:["']|python3? )([\w./+-]+\.(?:py|sh))\b""")
_LIGHTNING = {"lightning", "lightning_fabric"}
_IMPORTED_WITH = {"Trainer": {"transformers.trainer", *_LIGHTNING},
                  "LightningCLI": _LIGHTNING, "Fabric": _LIGHTNING,
                  "Accelerator": {"accelerate"}}
_TRAINER = re.compile(
    r"\b(?:accelerate|\w*lightning\w*|\w*transformers|trl|L|pl)\.[\w.]*"
    rf"({'|'.join(_IMPORTED_WITH)})\b")


def _list_commands() -> Iterator[tuple[str, str]]:
    """The command line and folder of each process from here up to the guard.
    /proc has the environment of a process at its start, so the guard and the
    worker lack the mark."""
    mark = os.fsencode("EBSP_WORKER=" + os.environ["EBSP_WORKER"])
    process = Path("/proc/self")
    with contextlib.suppress(OSError):
        while mark in (process / "environ").read_bytes().split(b"\0"):
            line = (process / "cmdline").read_bytes().replace(b"\0", b" ")
            yield os.fsdecode(line), os.readlink(process / "cwd")
            facts = (process / "stat").read_bytes().rpartition(b")")[2]
            process = Path("/proc", facts.split()[1].decode())


def is_this_process() -> bool:
    """Whether the run has started it, and not a shell or another program."""
    return len(list(_list_commands())) == 1


def _list_imports(text: str) -> Iterator[str]:
    """A name that is imported from a package may be a module, too."""
    for package, names in _IMPORT.findall(text):
        if package:
            yield package
        for words in filter(None, map(_WORD.findall, names.split(","))):
            yield f"{package}.{words[0]}" if package else words[0]


def _find(name: str, folders: set[str]) -> list[str]:
    """Leaves out what is installed with Python."""
    paths = (os.path.join(folder, name) for folder in folders)
    return [os.path.realpath(path) for path in paths
            if os.path.isfile(path) and not _script.is_installed_file(path)]


def _find_module(name: str, folders: set[str]) -> list[str]:
    stem = name.strip(".").replace(".", os.sep) or "."
    return [file for end in (".py", "/__init__.py", "/__main__.py")
            for file in _find(stem + end, folders)]


def _find_program(name: str, folders: set[str]) -> list[str]:
    """Of "$here/train.py" only the end is known."""
    return (_find("Makefile" if name == "make" else name, folders)
            or _find(os.path.basename(name), folders))


def _read_code(file: str) -> str:
    """Returns nothing for data."""
    with contextlib.suppress(OSError), open(file, "rb") as source:
        if (file.endswith((".py", ".sh", "/Makefile"))
                or source.peek(4).startswith((b"#!", b"\x7fELF"))):
            return os.fsdecode(source.read(_MAX_BYTES))
    return ""


def _drop_comments(code: str) -> str:
    """These and docstrings may show how other scripts are called."""
    return _COMMENT.sub("", _LONG_STRING.sub(
        lambda found: found[0] if found[1] is None else "", code))


class _Search:
    def __init__(self, folders: set[str], imported: tuple[str, ...]) -> None:
        self._folders = folders
        self.files = deque(imported)  # that are still to be read
        self._asked: set[tuple[str, str]] = set()  # modules, and where
        # The files of this process, and those that they may import.
        self._own = {*imported, *(os.path.realpath(x) for x in imported)}
        self.has_trainer = False

    def _find_new(self, name: str, folders: set[str]) -> list[str]:
        new = {x for x in folders if (name, x) not in self._asked}
        self._asked.update((name, x) for x in new)
        return _find_module(name, new)

    def _add_program(self, name: str, folders: set[str]) -> None:
        self.files += _find_program(name, folders)

    def scan(self, text: str, folder: str, programs: re.Pattern[str],
             is_own: bool = False) -> bool:
        """Notes the files that the text may run. True if it imports ebsp. This
        process is taken to use only a trainer that it has imported."""
        imports = set(_list_imports(text))
        if any(name.partition(".")[0] == "ebsp" for name in imports):
            return True
        self.has_trainer |= any(
            not is_own or _IMPORTED_WITH[kind] & sys.modules.keys()
            for kind in _TRAINER.findall(" ".join([text, *imports])))
        folders = {folder, *self._folders}
        for name in imports.union(_RUN_MODULE.findall(text)):
            self.files += (found := self._find_new(name, folders))
            self._own.update(found * (is_own and name in imports))
        for name in set(programs.findall(text)):
            self._add_program(name, folders)
        return False

    def scan_file(self, file: str) -> bool:
        code = _read_code(file)
        if "\0" in code:
            return _SYMBOL in code
        is_python = file.endswith(".py") or _PYTHON.match(code)
        return self.scan(_drop_comments(code), os.path.dirname(file),
                         _QUOTED_SCRIPT if is_python else _WORD,
                         file in self._own)

    def finds_ebsp(self, commands: list[tuple[str, str]]) -> bool:
        if any(self.scan(line, folder, _WORD) for line, folder in commands):
            return True
        seen = set()
        while self.files:
            file = self.files.popleft()
            if file not in seen and self.scan_file(file):
                return True
            seen.add(file)
        return False


class _EarlySearch(_Search):
    """Before its start a command has not yet shown where its code is. So this
    search follows PATH, PYTHONPATH and editable installations, too."""

    def __init__(self) -> None:
        super().__init__({os.getcwd()}, ())
        self.packages: set[str] = set()  # outside of the standard library

    def _find_new(self, name: str, folders: set[str]) -> list[str]:
        top = name.partition(".")[0]
        if top and top not in getattr(sys, "stdlib_module_names", sys.modules):
            self.packages.add(top)
            folders = folders.union(_locate(top))
        return super()._find_new(name, folders)

    def _add_program(self, name: str, folders: set[str]) -> None:
        super()._add_program(name, folders)
        if file := shutil.which(name):
            if _PYTHON.match(code := _read_code(file)) or _SYMBOL in code:
                self.files.append(file)


@functools.lru_cache(maxsize=None)
def _locate(package: str) -> list[str]:
    """The folders from which Python would import it."""
    with contextlib.suppress(ImportError, ValueError):
        if spec := find_spec(package):
            return [os.path.dirname(x) for x in
                    spec.submodule_search_locations or [spec.origin or ""]]
    return []


def may_join_by_itself(words: list[str]) -> bool:
    """Whether an unchanged command uses a package that may train."""
    search = _EarlySearch()
    return not (search.finds_ebsp([(" ".join(words), os.getcwd())])
                or "ebsp" in search.packages) and bool(search.packages)


@functools.lru_cache(maxsize=None)
def _search(imported: tuple[str, ...]) -> tuple[bool, bool]:
    with _script.unwatched():
        commands = list(_list_commands())
        search = _Search({sys.path[0], *(x for _, x in commands)}, imported)
        return search.finds_ebsp(commands), search.has_trainer


def search_for_ebsp() -> bool:
    """Whether it imports the package, or has a program with the library. The
    files are read again only if the script has imported further ones."""
    return _search(tuple(_script.list_files()))[0]


@functools.lru_cache(maxsize=None)
def has_trainer() -> bool:
    return _search.__wrapped__(tuple(_script.list_files()))[1]


uses_ebsp = functools.lru_cache(maxsize=None)(search_for_ebsp)
