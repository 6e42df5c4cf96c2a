# SPDX-License-Identifier: Apache-2.0
"""Notices loops that mean something else in a worker than alone."""
from __future__ import annotations

import ast
import functools
from types import FrameType
from typing import Sized

from .._error import warn
from .._patch import python
from .._script import (Use, find_caller, find_divisor, find_use, is_length,
                       list_nodes)

# An epoch that ends with so many mini-batches before the first step has not
# just begun to accumulate.
_MANY_BATCHES = 16

_LINES_OF_A_LOOP = 40  # and of the report that follows it
_EVALUATIONS = "no_grad", "inference_mode"


def _warn_of_length(place: str) -> None:
    warn(f"{place} counts an epoch of all workers, but this one gets only a "
         "part of it, so a mean is too small: count in the loop and use "
         "ebsp.mean(), or use -p balance")


@functools.lru_cache(maxsize=None)
def _list_divisors(file: str, first: int) -> list[ast.expr]:
    """Those from this line on, in its function and before an evaluation."""
    nodes, ends = list_nodes(file), [first + _LINES_OF_A_LOOP]
    for x in nodes:
        if isinstance(x, ast.FunctionDef):
            ends += x.lineno, (x.end_lineno or 0) + 1
        elif (isinstance(x, ast.Attribute) and x.attr in _EVALUATIONS
              or isinstance(x, ast.Name) and x.id in _EVALUATIONS):
            ends.append(x.lineno)
    lines = range(first, min(x for x in ends if x > first))
    return [x for x in map(find_divisor, nodes) if x and x.lineno in lines]


def check_divisions(caller: FrameType, dataset: Sized) -> None:
    """For one of several workers whose script begins a loop. Its data set is
    the script's own object, so only the source shows a division by its size.
    """
    caller = find_caller(caller)
    file = caller.f_code.co_filename
    names = python.read_scope(caller) if python.HAS_VIEWS else caller.f_globals
    for divisor in _list_divisors(file, caller.f_lineno):
        text = ast.unparse(divisor)
        sized = is_length(divisor) and names.get(text[len("len("):-1])
        size = names.get(text)
        if sized is dataset or type(size) is int and size == len(dataset):
            _warn_of_length(f"{file}:{divisor.lineno}: {text}")


def check_length(caller: FrameType, use: Use) -> None:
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
