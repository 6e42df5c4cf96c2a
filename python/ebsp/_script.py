# SPDX-License-Identifier: Apache-2.0
"""Reads the script: which code is its own, its files, and the lines that use
an epoch's length."""
from __future__ import annotations

import contextlib
import functools
import linecache
import os
import re
import sys
import traceback
from pathlib import Path
from types import FrameType, ModuleType
from typing import Iterable, Iterator

from ._digest import digest
from ._error import PACKAGE

# These ask for a length only to draw a bar, or to pass it on.
LIBRARIES = ("ebsp", PACKAGE, "rich", "torch", "tqdm")
LOADER = "torch.utils.data"  # the package whose code calls a data set

_SITE = re.compile(r"/(site|dist)-packages/")
LENGTH = re.compile(r"\blen\([\w.]+\)")
DIVISION = re.compile(r"/=? *len\([\w.]+\)")
DIVISION_BY_SAMPLES = re.compile(r"/=? *len\([\w.]+\.(dataset|sampler)\)")
# The test for worker 0 that ebsp advises before the join does not count.
_RANK = re.compile(rb'ebsp[\w.]*(\.| import .*)\brank\b|'
                   rb'EBSP_RANK(?!", "0"\) == "0")')


@functools.lru_cache(maxsize=None)
def _list_recorded(folder: str) -> frozenset[str]:
    """The Python files that an installer has put below this folder."""
    lines: list[str] = []
    with contextlib.suppress(OSError, ValueError):
        for record in Path(folder).glob("*.dist-info/RECORD"):
            lines += record.read_text("utf-8").splitlines()
    return frozenset(x.partition(",")[0] for x in lines if ".py," in x)


@functools.lru_cache(maxsize=None)
def is_installed_file(file: str) -> bool:
    """Packages may lie in any folder, as after `pip install --target`."""
    if _SITE.search(file):
        return True
    with contextlib.suppress(OSError):  # the current folder may be gone
        file = os.path.abspath(file)
        folders = (os.path.abspath(str(x)) + os.sep for x in sys.path)
        return any(file.startswith(x) and file[len(x):] in _list_recorded(x)
                   for x in folders)
    return False


def _is_editable(module: str, file: str) -> bool:
    """Whether the code is neither of a library nor installed with Python, as
    the command of a tool is."""
    return not (module.partition(".")[0] in LIBRARIES
                or is_installed_file(file)
                or file.startswith(("<", os.path.dirname(os.__file__)))
                or os.path.dirname(file) == os.path.dirname(sys.executable))


@functools.lru_cache(maxsize=None)
def is_of_script(module: str) -> bool:
    """The main module has the script's variables even if it is a tool's."""
    file = getattr(sys.modules.get(module), "__dict__", {}).get("__file__")
    return module == "__main__" or _is_editable(module, str(file or "<none>"))


def get_module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def is_library(frame: FrameType) -> bool:
    """Whether the code only works for its caller. That of a trainer does not,
    because it has the loop."""
    return get_module(frame).partition(".")[0] in LIBRARIES


def find_caller(frame: FrameType) -> FrameType:
    """The first frame from this one outwards that is not a library's."""
    while frame.f_back and is_library(frame):
        frame = frame.f_back
    return frame


def is_installed(frame: FrameType) -> bool:
    """Whether the code belongs to another installed package, such as a tool.
    """
    return (is_installed_file(frame.f_code.co_filename)
            and not is_library(frame))


def is_users(frame: FrameType) -> bool:
    file = frame.f_code.co_filename
    if file == "<string>" and sys.argv[0] == "-c":
        return get_module(frame) == "__main__"
    return _is_editable(get_module(frame), file)


def name_place(stack: Iterable[tuple[FrameType, int]]) -> str:
    """The innermost line of the user's code, or else of an installed tool. The
    stack begins inside."""
    places = list(stack)
    frame, line = next((x for fits in (is_users, is_installed) for x in places
                        if fits(x[0])), places[0])
    return f"{os.path.basename(frame.f_code.co_filename)}:{line}"


def name_line() -> str:
    """The line that has led to this call."""
    return name_place(traceback.walk_stack(sys._getframe()))


def owns_process() -> bool:
    """Whether the process may end with the script. Another one waits for the
    answer of a notebook's kernel, or of a child of multiprocessing."""
    children = sys.modules.get("multiprocessing")
    return not (children and children.parent_process()) and (
        hasattr(sys.modules["__main__"], "__file__") or sys.argv[:1] == ["-c"])


def find_use(caller: FrameType, use: re.Pattern[str]) -> str | None:
    """Names the place at which a script takes the length of an epoch. list()
    takes it, too, so the line of the call decides."""
    file, number = caller.f_code.co_filename, caller.f_lineno
    found = use.search(linecache.getline(file, number))
    if not found or is_library(caller):
        return None
    return f"{file}:{number}: {found[0].lstrip('/= ')}"


def list_files() -> Iterator[str]:
    """The script, and the modules that it has imported from its own folder."""
    # Some modules import others when they are asked for an attribute.
    files = {name: vars(module).get("__file__")
             for name, module in sys.modules.copy().items()
             if type(module) is ModuleType}
    script = files.pop("__main__", None)
    if not script:
        return
    yield script
    # Under `python -m` the script's folder is the current one.
    roots = os.getcwd(), os.path.dirname(os.path.realpath(script))
    # Most modules are far from these folders, and need no closer look.
    near = {name: file for name, file in files.items()
            if file and str(file).startswith(roots)}
    for name, file in sorted(near.items()):
        stem = name.replace(".", os.sep)
        if name.partition(".")[0] not in LIBRARIES and any(
                file == os.path.join(root, stem + end) for root in roots
                for end in (".py", os.sep + "__init__.py")):
            yield file


def digest_code() -> int:
    """A hash of the script's own source files; 0 if it is unknown."""
    try:
        texts = [Path(file).read_bytes() for file in list_files()]
    except OSError:
        return 0
    return digest(texts) if texts else 0


@functools.lru_cache(maxsize=None)
def tells_workers_apart() -> bool:
    """Whether the script's source asks for the rank. Such a script may let its
    workers wait for each other's files."""
    for file in list_files():
        with contextlib.suppress(OSError):
            if _RANK.search(Path(file).read_bytes()):
                return True
    return False
