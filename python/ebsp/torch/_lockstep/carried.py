# SPDX-License-Identifier: Apache-2.0
"""Finds out whether the script's own code carries something from one step to
the next, such as a count of samples or a list of losses.

That covers only one worker's samples, and may steer the training in a way that
no comparison of gradients shows.
"""
from __future__ import annotations

import inspect
import traceback
from numbers import Number
from typing import Any, Iterable, Iterator

from torch import Tensor
from torch.nn import Module

from ..._libraries.pytorch import get_members
from ..._script import list_variables
from .changes import describe
from .traces import is_of_script

_MOST_FIGURES = 1000  # a larger dictionary is taken for data


def _list_variables(owner: object) -> Iterator[Any]:
    """The attributes and variables that the script's methods of it name."""
    spaces = [getattr(owner, "__dict__", {})]
    if isinstance(owner, Module):
        spaces += get_members(owner)[1:]
    for kind in type(owner).__mro__:
        if is_of_script(kind.__module__):
            for method in filter(inspect.isfunction, vars(kind).values()):
                yield from list_variables(inspect.unwrap(method), *spaces)


def _read(owners: Iterable[object]) -> Iterator[Any]:
    for owner in owners:
        for x in _list_variables(owner):
            yield x
            if hasattr(type(x), "update_count"):  # a metric of TorchMetrics
                yield x.update_count
            elif not isinstance(x, Module):  # which is an owner itself
                yield from _list_variables(x)


def _read_figures(x: Any, depth: int = 2) -> Iterator[Any]:
    """Leaves out the mini-batch and the loss, which each pass replaces."""
    if isinstance(x, Number) or (isinstance(x, Tensor) and x.dim() == 0
                                 and not x.requires_grad):
        yield x
    elif isinstance(x, list) or isinstance(x, dict) and len(x) > _MOST_FIGURES:
        yield len(x)
    elif depth and (isinstance(x, dict) or is_of_script(type(x).__module__)):
        items = x if isinstance(x, dict) else getattr(x, "__dict__", {})
        for item in list(items.values()):
            yield from _read_figures(item, depth - 1)


def _read_loop() -> Iterator[Any]:
    """The figures in the script's functions that have led to this call."""
    for frame, _ in traceback.walk_stack(inspect.currentframe()):
        if is_of_script(str(frame.f_globals.get("__name__"))):
            variables = frame.f_locals
            for name, x in list(variables.items()):
                if not name.startswith("__"):
                    yield from _read_figures(x)
            # Before Python 3.13 a function keeps this copy, and its tensors.
            if (frame.f_code.co_flags & inspect.CO_OPTIMIZED
                    and type(variables) is dict):
                variables.clear()


class Carried:
    def __init__(self, owners: Iterable[object], has_loop: bool) -> None:
        """It keeps the values, so that no new one gets the id of an old one.
        With `has_loop` the training loop is the script's own."""
        self._owners, self._has_loop = list(owners), has_loop
        self._values = self._look()
        self._before = list(map(describe, self._values))

    def has_changed(self) -> bool:
        return self._before != list(map(describe, self._look()))

    def _look(self) -> list[Any]:
        figures = _read_loop() if self._has_loop else ()
        return [*_read(self._owners), *figures]
