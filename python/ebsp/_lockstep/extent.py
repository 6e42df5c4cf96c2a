# SPDX-License-Identifier: Apache-2.0
"""The extent of a script's loop over its epochs.

No call says that an epoch is the last one. So the training counts as ended
when the script leaves the `for` or `while` around its loop over the loader.
"""
from __future__ import annotations

import ast
import functools
import inspect
import linecache
import sys
import traceback
from types import CodeType, FrameType

from .._script import is_installed, is_users


@functools.lru_cache(maxsize=None)
def _list_loops(file: str) -> list[range]:
    """The lines of each loop. An inner one comes before those around it."""
    try:
        nodes = ast.walk(ast.parse("".join(linecache.getlines(file))))
    except (SyntaxError, ValueError):
        return []
    return [range(x.lineno, (x.end_lineno or 0) + 1) for x in nodes
            if isinstance(x, (ast.For, ast.While))][::-1]


def list_frames() -> list[FrameType]:
    """Leaves out generators, whose loops only pass mini-batches on."""
    return [frame for frame, _ in traceback.walk_stack(sys._getframe())
            if (is_users(frame) or is_installed(frame))
            and not frame.f_code.co_flags & inspect.CO_GENERATOR]


def find_loops() -> list[tuple[CodeType, range]]:
    """The two innermost loops that the script is in."""
    return [(frame.f_code, lines) for frame in list_frames()
            for lines in _list_loops(frame.f_code.co_filename)
            if frame.f_lineno in lines][:2]


def is_within(code: CodeType, lines: range) -> bool:
    return any(frame.f_code is code and line in lines
               for frame, line in traceback.walk_stack(sys._getframe()))
