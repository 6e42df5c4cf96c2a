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
from typing import Iterator, Protocol

from .._script import is_installed, is_users, list_nodes

Extent = tuple[CodeType, range]  # a function, and the lines of a loop in it


class LoopOwner(Protocol):
    """A run that tells of the script's epochs."""

    @property
    def has_trainer(self) -> bool: ...


@functools.lru_cache(maxsize=None)
def _list_loops(file: str) -> list[range]:
    """The lines of each loop. An inner one comes before those around it."""
    return [range(x.lineno, (x.end_lineno or 0) + 1) for x in list_nodes(file)
            if isinstance(x, (ast.For, ast.While))][::-1]


def list_frames() -> list[FrameType]:
    """Leaves out generators, whose loops only pass mini-batches on."""
    return [frame for frame, _ in traceback.walk_stack(sys._getframe())
            if (is_users(frame) or is_installed(frame))
            and not frame.f_code.co_flags & inspect.CO_GENERATOR]


def find_loops(most: int | None = 2) -> list[Extent]:
    """The innermost loops that the script is in. A function may be defined
    inside of a loop, which does not count for it."""
    return [(frame.f_code, lines) for frame in list_frames()
            for lines in _list_loops(frame.f_code.co_filename)
            if frame.f_lineno in lines
            and lines.start >= frame.f_code.co_firstlineno][:most]


def is_within(code: CodeType, lines: range) -> bool:
    return any(frame.f_code is code and line in lines
               for frame, line in traceback.walk_stack(sys._getframe()))


def _list_places(error: BaseException | None
                 ) -> Iterator[tuple[FrameType, int]]:
    """Includes those of the exceptions that were being handled."""
    while error is not None:
        yield from traceback.walk_tb(error.__traceback__)
        error = error.__context__


def has_left(error: BaseException | None, loop: Extent | None) -> bool:
    """Whether the exception has come out of this loop."""
    return loop is not None and any(frame.f_code is loop[0] and line in loop[1]
                                    for frame, line in _list_places(error))


def is_outside_of_loops(error: BaseException) -> bool:
    """False if the source is missing that would tell."""
    places = [(x.f_code.co_filename, line) for x, line in _list_places(error)
              if is_users(x) or is_installed(x)]
    return bool(places) and all(
        linecache.getlines(file)
        and not any(line in lines for lines in _list_loops(file))
        for file, line in places)
