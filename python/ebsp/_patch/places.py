# SPDX-License-Identifier: Apache-2.0
"""Lets a warning name the place that it names in the script alone.

Python finds that place by counting frames outwards, and our wrappers add
frames. So a warning that is about to be shown is traced back to its count, and
is given again at the place that this count has without them.
"""
from __future__ import annotations

import functools
import os
import warnings
from types import CodeType, FrameType

from .._script import walk_callers

_SHOW = "_showwarnmsg"  # gets all warnings that pass the filters, also from C
_OWN = os.path.dirname(os.path.dirname(__file__)) + os.sep
_UNCOUNTED = "<frozen importlib._bootstrap"  # Python skips these frames

# PyTorch's wrappers, which count as ours where they call our code.
borrowed: set[CodeType] = set()


def _is_own(frame: FrameType) -> bool:
    return frame.f_code.co_filename.startswith(_OWN)


def _find_places(stack: list[FrameType], message: warnings.WarningMessage
                 ) -> tuple[FrameType, FrameType] | None:
    """The frame that the message names, and the right one, if they differ."""
    places = [(x.f_code.co_filename, x.f_lineno) for x in stack]
    alone = [x for inner, x in zip([None, *stack], stack) if not (
        _is_own(x) or x.f_code in borrowed and inner and _is_own(inner))]
    if (not alone or (message.filename, message.lineno) not in places
            or any(x.f_code is _move.__code__ for x in stack)):
        return None
    level = places.index((message.filename, message.lineno))
    right = alone[min(level, len(alone) - 1)]
    return None if right is stack[level] else (stack[level], right)


def _move(message: warnings.WarningMessage, wrong: FrameType,
          right: FrameType) -> None:
    """The wrong place forgets the warning. It stands for many right ones, and
    would show it only for the first."""
    key = str(message.message), message.category
    for known in key, (*key, 0), (*key, message.lineno):
        wrong.f_globals.get("__warningregistry__", {}).pop(known, None)
    warnings.warn_explicit(
        message.message, message.category, right.f_code.co_filename,
        right.f_lineno, right.f_globals.get("__name__", "<string>"),
        right.f_globals.setdefault("__warningregistry__", {}),
        source=message.source)


@functools.cache
def correct_warnings() -> None:
    """It lasts for good, because the script may keep a wrapper. A later hook,
    as that of another copy of this package, would spoil the count."""
    own = getattr(warnings, _SHOW)

    def show(message: warnings.WarningMessage) -> None:
        stack = [x for x, _ in walk_callers()
                 if not x.f_code.co_filename.startswith(_UNCOUNTED)][1:]
        places = _find_places(stack, message)
        if places and getattr(warnings, _SHOW) is show:
            _move(message, *places)
        else:
            own(message)

    setattr(warnings, _SHOW, show)
