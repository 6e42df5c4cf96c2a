# SPDX-License-Identifier: Apache-2.0
"""How far a script has to get until it has dealt with a look at a file.

A script that misses a file may make it, and no call shows whether it will. So
the *scope* of a look reaches to the end of the last statement that branches
on its answer. Another process of the script is compared with that by its
*place*, which is its call stack.
"""
from __future__ import annotations

import ast
import builtins
import functools
import os
import sys
import traceback
from types import FrameType
from typing import NamedTuple, Sequence

from ..._error import PACKAGE
from ..._garbage import uncollected
from ..._script import get_module, is_installed_file, list_nodes

# For each frame from the outermost one: its file, its function and its line.
Place = Sequence[tuple[str, str, int]]

_FUNCTIONS = ast.FunctionDef, ast.AsyncFunctionDef, ast.Module
_LOOPS = ast.For, ast.AsyncFor, ast.While
_ERRORS = {"FileNotFoundError", "IOError", "OSError"}
_END = sys.maxsize  # a line that stands for the end of a function


def _is_plumbing(frame: FrameType) -> bool:
    """Such code, and a comprehension, only passes the answer on."""
    file, name = frame.f_code.co_filename, frame.f_code.co_name
    return (get_module(frame).startswith(f"{PACKAGE}.")
            or name.startswith("<") and name != "<module>"
            or file.startswith(("<frozen", os.path.dirname(os.__file__)))
            and not is_installed_file(file))


def find_place(frame: FrameType | None = None) -> Place:
    """By default that of the caller."""
    return tuple((x.f_code.co_filename, x.f_code.co_name, line or 0)
                 for x, line in traceback.walk_stack(frame or sys._getframe())
                 if not _is_plumbing(x))[::-1]


def _get_end(node: ast.AST) -> int:
    return getattr(node, "end_lineno", None) or _END


@functools.lru_cache(maxsize=16)
def _list_statements(file: str) -> list[ast.stmt | ast.Module]:
    with uncollected():
        return [x for x in list_nodes(file)
                if isinstance(x, (ast.stmt, ast.Module))]


def _list_own(node: ast.AST) -> list[ast.AST]:
    """All that is below the node, apart from the functions that it defines."""
    return [y for x in ast.iter_child_nodes(node)
            if not isinstance(x, _FUNCTIONS) for y in (x, *_list_own(x))]


def _list_names(node: ast.AST, context: type = ast.Load) -> set[str]:
    return {x.id if isinstance(x, ast.Name) else f".{x.attr}"
            for x in ast.walk(node) if isinstance(x, (ast.Name, ast.Attribute))
            and isinstance(x.ctx, context)}


def _calls_only_builtins(node: ast.AST) -> bool:
    return all(hasattr(builtins, getattr(x.func, "id", ""))
               for x in ast.walk(node) if isinstance(x, ast.Call))


def _leaves(node: ast.AST, kinds: tuple[type, ...]) -> bool:
    return any(isinstance(x, kinds) for x in (node, *_list_own(node)))


class _Line(NamedTuple):
    """What the source says about the statement at a line."""

    end: int  # of the statement, or of its head if it has a body
    loop_end: int = 0  # of the outermost loop around it, if any
    branches_end: int = 0  # of the last statement that its value steers
    returns: bool = False  # the value may steer the caller
    is_stored: bool = False  # it steers another function, by an attribute
    is_caught: bool = False  # a handler gets the error of a missing file


def _list_branches(statement: ast.AST, function: ast.AST
                   ) -> tuple[list[ast.AST], set[str]]:
    """Also returns the variables that get the value of the statement."""
    if isinstance(statement, (ast.If, ast.While)):
        return [statement], _list_names(statement.test, ast.Store)
    names = (set() if hasattr(statement, "body")
             else _list_names(statement, ast.Store))
    branches: list[ast.AST] = []
    for x in _list_own(function) if names else ():
        if getattr(x, "lineno", 0) <= _get_end(statement):
            continue
        if isinstance(x, (ast.If, ast.While, ast.IfExp)):
            branches += [x] * bool(names & _list_names(x.test))
        elif (isinstance(x, (ast.Assign, ast.AnnAssign, ast.Return))
              and names & _list_names(x) and _calls_only_builtins(x)):
            names |= _list_names(x, ast.Store)
            branches += [x] * isinstance(x, ast.Return)
    return branches, names


@functools.lru_cache(maxsize=None)
def _read_line(file: str, line: int, raises: bool) -> _Line:
    """Without a source the statement may be anything."""
    statements = _list_statements(file)
    around = [x for x in statements
              if getattr(x, "lineno", 0) <= line <= _get_end(x)]
    if len(around) < 2:
        return _Line(_END, _END, _END, returns=True)
    *outer, statement = around
    first = max(i for i, x in enumerate(outer) if isinstance(x, _FUNCTIONS))
    function, *blocks = around[first:]
    branches, names = _list_branches(statement, function)
    tries = [x for x in blocks if isinstance(x, ast.Try)
             and line <= _get_end(x.body[-1]) and any(
                 raises or y.type and _ERRORS & _list_names(y.type)
                 for y in x.handlers)]
    branches += tries[-1:]
    loops = [x for x in blocks if isinstance(x, _LOOPS)]
    if any(_leaves(x, (ast.Break, ast.Continue)) for x in branches):
        branches += loops[-1:]
    body = getattr(statement, "body", None)
    return _Line(
        max(line, body[0].lineno - 1) if body else _get_end(statement),
        _get_end(loops[0]) if loops else 0,
        max(map(_get_end, branches), default=0),
        any(_leaves(x, (ast.Return, ast.Yield, ast.YieldFrom))
            for x in branches + [statement] * (not body)),
        any(name.startswith(".") and name in names for x in statements
            if names and isinstance(x, ast.If) and x not in branches
            for name in _list_names(x.test)),
        bool(tries))


class Scope:
    def __init__(self, place: Place, raises: bool = False) -> None:
        """With `raises` the look fails with an exception."""
        self._place, self._raises = place, raises
        # It ends at this line of this frame.
        self._depth = depth = len(place) - 1
        self._end = self._read(depth).end if place else _END
        if raises:
            depth = next((i for i in range(depth, -1, -1)
                          if self._read(i).is_caught), depth)
        for i in range(depth, -1, -1):
            line = self._read(i)
            if line.is_stored:
                self._depth, self._end = 0, _END
                break
            if line.branches_end or line.returns:
                self._depth = i
                self._end = _END if line.returns else line.branches_end
            if not line.returns:
                break

    def _read(self, depth: int) -> _Line:
        """Only on demand, since the files of a deep stack take seconds."""
        file, _, line = self._place[depth]
        return _read_line(file, line, self._raises)

    def has(self, other: Place) -> bool:
        depth = self._depth
        return (0 <= depth < len(other)
                and other[:depth] == self._place[:depth]
                and other[depth][:2] == self._place[depth][:2]
                and self._place[depth][2] <= other[depth][2] <= self._end)

    def is_passed(self, other: Place, has_looked: bool) -> bool:
        """`has_looked` says that the other process has made the same look. If
        not, it may be in an earlier round of a loop, or in an earlier call of
        the same line."""
        for i in range(self._depth + 1):
            if i == len(other) or other[i][:2] != self._place[i][:2]:
                return has_looked and i > 0
            if has_looked and other[i] == self._place[i]:
                continue
            line = self._read(i)
            end = self._end if i == self._depth else line.end
            if not has_looked and line.loop_end:
                return other[i][2] > max(end, line.loop_end)
            if other[i] != self._place[i]:
                return other[i][2] > end
        return False
