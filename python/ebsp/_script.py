# SPDX-License-Identifier: Apache-2.0
"""Reads the script: which code is its own, its files, and what their
syntax trees show."""
from __future__ import annotations

import ast
import contextlib
import filecmp
import functools
import linecache
import os
import sys
import traceback
from pathlib import Path
from types import CodeType, FrameType, ModuleType
from typing import Callable, Iterable, Iterator, Tuple

from . import _locations
from ._digest import digest
from ._error import PACKAGE

# These ask for a length only to draw a bar, or to pass it on.
LIBRARIES = ("ebsp", PACKAGE, "rich", "torch", "tqdm")
LOADER = "torch.utils.data"  # the package whose code calls a data set

# The test for worker 0 that ebsp advises before the join.
_ADVISED = "('EBSP_RANK', '0') == '0'"
_NAMES_OF_LOCALS = {"locals", "vars"}

Site = Tuple[Tuple[int, int], ...]  # see find_site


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
    if "/site-packages/" in file or "/dist-packages/" in file:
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
    return not (_is_of_library(module) or is_installed_file(file)
                or file.startswith(("<", os.path.dirname(os.__file__)))
                or os.path.dirname(file) == os.path.dirname(sys.executable))


@functools.lru_cache(maxsize=None)
def is_of_script(module: str) -> bool:
    """The main module has the script's variables even if it is a tool's."""
    file = getattr(sys.modules.get(module), "__dict__", {}).get("__file__")
    return module == "__main__" or _is_editable(module, str(file or "<none>"))


def get_module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


@functools.lru_cache(maxsize=None)
def _is_of_library(module: str | None) -> bool:
    return str(module).partition(".")[0] in LIBRARIES


def is_library(frame: FrameType) -> bool:
    """Whether the code only works for its caller. That of a trainer does not,
    because it has the loop."""
    return _is_of_library(frame.f_globals.get("__name__"))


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


def walk_callers() -> Iterator[tuple[FrameType, int]]:
    """The frames and their lines, from the caller outwards."""
    return traceback.walk_stack(sys._getframe(1))


def name_line() -> str:
    """The line that has led to this call."""
    return name_place(walk_callers())


def describe_line(frame: FrameType) -> str:
    """Stands for the frame's line also in another folder, and after other
    lines were added."""
    code, number = frame.f_code, frame.f_lineno or 0
    text = "".join(linecache.getlines(code.co_filename)[number - 1:number])
    return f"{code.co_name} {text.strip() or number}"


def find_site() -> Site:
    """Stands for the lines of the script that have led to this call."""
    site, frame = [], sys._getframe().f_back
    while frame:
        if not _is_of_library(frame.f_globals.get("__name__")):
            site.append((id(frame.f_code), frame.f_lineno))
        frame = frame.f_back
    return tuple(site)


def owns_process() -> bool:
    """Whether the process may end with the script. Another one waits for the
    answer of a notebook's kernel, or of a child of multiprocessing."""
    children = sys.modules.get("multiprocessing")
    return not (children and children.parent_process()) and (
        hasattr(sys.modules["__main__"], "__file__") or sys.argv[:1] == ["-c"])


def list_nodes(file: str) -> list[ast.AST]:
    """Those of its syntax tree, outer ones first; none without a source."""
    with contextlib.suppress(RecursionError, SyntaxError, ValueError):
        return list(ast.walk(ast.parse("".join(linecache.getlines(file)))))
    return []


def _calls_locals(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and not node.args and (
        getattr(node.func, "id", None) in _NAMES_OF_LOCALS)


def _only_reads(node: ast.AST) -> bool:
    """Whether it keeps none of its operands, as `"x" in a`, `a.copy()`,
    `dict(a)` and `f(**a)` keep no `a`."""
    if isinstance(node, ast.Call):
        return getattr(node.func, "id", None) in ("dict", "print")
    if isinstance(node, ast.keyword):
        return node.arg is None
    if isinstance(node, ast.Attribute):  # a view such as items() keeps it
        return node.attr in ("copy", "get")
    return isinstance(node, (ast.BinOp, ast.Compare, ast.FormattedValue,
                             ast.Subscript))


@functools.lru_cache(maxsize=None)
def keeps_locals(code: CodeType) -> bool:
    """Whether this function may hold on to the result of locals() or vars().
    Without its source that is assumed."""
    if _NAMES_OF_LOCALS.isdisjoint(code.co_names):
        return False
    nodes = [x for function in list_nodes(code.co_filename)
             if getattr(function, "name", None) == code.co_name
             for x in ast.walk(function)]
    return not nodes or any(_calls_locals(x) for user in nodes
                            if not _only_reads(user)
                            for x in ast.iter_child_nodes(user))


def _find_divisor(node: ast.AST) -> ast.expr | None:
    if isinstance(getattr(node, "op", None), (ast.Div, ast.FloorDiv)):
        return getattr(node, "right", None) or getattr(node, "value", None)
    return None


@functools.lru_cache(maxsize=None)
def _list_divisions(file: str, is_by_samples: bool) -> dict[int, str]:
    """The text of each divisor that is the len() of a variable or of an
    attribute, by its line."""
    endings = (".dataset)", ".sampler)") if is_by_samples else (")",)
    return {x.lineno: text for x in map(_find_divisor, list_nodes(file))
            if isinstance(x, ast.Call) and getattr(x.func, "id", "") == "len"
            and len(x.args) == 1
            and isinstance(x.args[0], (ast.Name, ast.Attribute))
            and (text := ast.unparse(x)).endswith(endings)}


def find_division(caller: FrameType, is_by_samples: bool) -> str | None:
    """Names the place at which a script divides by the length of an epoch.
    list() takes that length, too, so the line of the call decides."""
    if is_library(caller):
        return None
    file, number = caller.f_code.co_filename, caller.f_lineno
    text = _list_divisions(file, is_by_samples).get(number)
    return f"{file}:{number}: {text}" if text else None


# The watch over the script's files puts its own here. A look through that
# takes much longer, and may wait for worker 0.
unwatched: Callable[[], contextlib.AbstractContextManager[None]] = (
    contextlib.nullcontext)


def _list_modules() -> Iterator[tuple[str, str, list[str]]]:
    """The script, and the imported modules that its folder has, too. Each has
    its name, the file that was loaded, and its files in that folder."""
    # Some modules import others when they are asked for an attribute.
    files = {name: vars(module).get("__file__")
             for name, module in sys.modules.copy().items()
             if type(module) is ModuleType}
    script = files.pop("__main__", None)
    if not script:
        return
    yield "__main__", script, [script]
    # Under `python -m` the script's folder is the current one.
    roots = os.getcwd(), os.path.dirname(os.path.realpath(script))
    # Most modules are far from these folders, and need no closer look.
    near = {x.partition(".")[0] for root in roots for x in _list_folder(root)}
    near.difference_update(LIBRARIES)
    for name in sorted(x for x in files if x.partition(".")[0] in near):
        paths = (os.path.join(root, name.replace(".", os.sep) + end)
                 for root in roots for end in (".py", os.sep + "__init__.py"))
        if files[name] and (own := list(filter(os.path.exists, paths))):
            yield name, str(files[name]), own


def list_files() -> Iterator[str]:
    """The script, and the modules that it has imported from its own folder."""
    with unwatched():
        return iter([file for _, file, own in _list_modules()
                     if any(_is_copy(file, x) for x in own)])


def _list_folder(folder: str) -> list[str]:
    with contextlib.suppress(OSError):
        return os.listdir(folder)
    return []


def _is_copy(file: str, original: str) -> bool:
    """One machine may have installed what another imports from the folder."""
    with contextlib.suppress(OSError):
        return file == original or not _locations.are_compared() and (
            filecmp.cmp(file, original, shallow=False))
    return False


def _read_source(file: str) -> bytes:
    return _locations.strip_source(file, Path(file).read_bytes())


def digest_code() -> int:
    """One hash of the script's own source files, as older checkpoints have it;
    0 if it is unknown."""
    try:
        texts = list(map(_read_source, list_files()))
    except OSError:
        return 0
    return digest(texts) if texts else 0


def digest_sources() -> list[tuple[int, int]]:
    """The hashes of the name and of the text of each module. One that is
    loaded in place of the folder's counts, too."""
    found = []
    for name, file, _ in _list_modules():
        with contextlib.suppress(OSError):
            found.append((digest([name]), digest([_read_source(file)])))
    return found


def _names_rank_function(nodes: list[ast.AST]) -> bool:
    """Whether the code names ebsp.rank, however it has imported that."""
    imported = {"ebsp": "ebsp"}  # the full name of each import, by its own
    for node in nodes:
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            above = f"{node.module}." if hasattr(node, "module") else ""
            imported.update({x.asname or x.name: above + x.name
                             for x in node.names})
    own = {x for x, full in imported.items() if full.split(".")[0] == "ebsp"}
    return any(imported[x].endswith(".rank") for x in own) or any(
        isinstance(x, ast.Attribute) and x.attr == "rank"
        and not own.isdisjoint(ast.unparse(x.value).split("."))
        or isinstance(x, ast.Name) and x.id == "rank" and "*" in own
        for x in nodes)


def _names_rank_variable(nodes: list[ast.AST]) -> bool:
    """Whether a text names EBSP_RANK, other than a docstring or our advice."""
    harmless = {x.value for x in nodes if isinstance(x, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.Compare) and _ADVISED in ast.unparse(node):
            harmless.update(getattr(node.left, "args", ()))
    return any(isinstance(x, ast.Constant) and isinstance(x.value, str)
               and "EBSP_RANK" in x.value and x not in harmless for x in nodes)


@functools.lru_cache(maxsize=None)
def mentions_rank() -> bool:
    """Whether the script's own source files ask for the rank anywhere."""
    files = [x for x in list_files()
             if "ebsp" in "".join(linecache.getlines(x)).lower()]
    return any(_names_rank_function(nodes) or _names_rank_variable(nodes)
               for nodes in map(list_nodes, files))
