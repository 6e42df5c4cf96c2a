# SPDX-License-Identifier: Apache-2.0
"""Notices loops that mean something else in a worker than alone."""
from __future__ import annotations

import dis
import linecache
import re
from types import FrameType
from typing import Sized

from .._error import warn
from .._libraries import python
from .._script import find_caller, find_use

# An epoch that ends with so many mini-batches before the first step has not
# just begun to accumulate.
_MANY_BATCHES = 16

_DIVISOR = re.compile(r"/ *(len\((\w+)\)|(\w+))(?![\w.(\[])")
_LINES_OF_A_LOOP = 40  # and of the report that follows it


def _warn_of_length(place: str) -> None:
    warn(f"{place} counts an epoch of all workers, but this one gets only a "
         "part of it, so a mean is too small: count in the loop and use "
         "ebsp.mean(), or use -p balance")


def check_divisions(caller: FrameType, dataset: Sized) -> None:
    """For one of several workers whose script begins a loop. Its data set is
    the script's own object, so only the text shows a division by its size."""
    caller = find_caller(caller)
    file, first = caller.f_code.co_filename, caller.f_lineno
    names = python.read_scope(caller)
    own = {number for _, number in dis.findlinestarts(caller.f_code)}
    for number in filter(own.__contains__,
                         range(first, first + _LINES_OF_A_LOOP)):
        line = linecache.getline(file, number)
        if "no_grad" in line or "inference_mode" in line:  # an evaluation
            return
        for text, sized, count in _DIVISOR.findall(line):
            size = names.get(count)
            if names.get(sized) is dataset or (type(size) is int
                                               and size == len(dataset)):
                _warn_of_length(f"{file}:{number}: {text}")


def check_length(caller: FrameType, use: re.Pattern[str]) -> None:
    """For one of several workers that are dealt mini-batches."""
    if place := find_use(caller, use):
        _warn_of_length(place)


class StepWatch:
    """A slow worker that accumulates may well end an epoch without a step. So
    only more mini-batches than any step has stood for are suspect."""

    def __init__(self) -> None:
        self._pending = 0  # mini-batches since the last step
        self._most = 0  # that one step has stood for
        self._has_stepped = False  # in this epoch
        self._is_suspect = False

    def count_batch(self) -> None:
        self._pending += 1

    def count_step(self) -> None:
        self._most, self._pending = max(self._most, self._pending), 0
        self._has_stepped, self._is_suspect = True, False

    def end_epoch(self) -> None:
        self._is_suspect = not self._has_stepped and self._pending > self._most
        self._has_stepped = False

    def has_never_stepped(self) -> bool:
        """At the end of an epoch: is the first step overdue?"""
        return not self._most and self._pending >= _MANY_BATCHES

    def check(self, is_last: bool = False) -> None:
        """Comes later than `end_epoch`: a step may follow the loop."""
        if self._is_suspect and (self._most or is_last):
            warn("an epoch has passed without a step, so the run has learned "
                 "nothing from it: step the optimizer that ebsp.join was "
                 "given (or call ebsp.step), and evaluate on training data "
                 "under torch.no_grad()")
