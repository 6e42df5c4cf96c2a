# SPDX-License-Identifier: Apache-2.0
"""Finds out whether the script's own classes carry something from one step of
a trainer to the next, such as a count of samples or a list of losses.

That covers only one worker's samples, and may steer the training in a way that
no comparison of gradients shows.
"""
from __future__ import annotations

import inspect
from typing import Any, Iterable, Iterator

from torch.nn import Module

from ..._libraries.pytorch import get_members
from .changes import describe
from .traces import is_of_script


def _list_variables(owner: object) -> Iterator[Any]:
    """The attributes and globals that the script's methods of it name."""
    spaces = [getattr(owner, "__dict__", {})]
    if isinstance(owner, Module):
        spaces += get_members(owner)[1:]
    for kind in type(owner).__mro__:
        if is_of_script(kind.__module__):
            for method in filter(inspect.isfunction, vars(kind).values()):
                if inspect.isfunction(plain := inspect.unwrap(method)):
                    yield from (space[name] for name in plain.__code__.co_names
                                for space in (*spaces, plain.__globals__)
                                if name in space)


def _read(owners: Iterable[object]) -> Iterator[Any]:
    for owner in owners:
        for x in _list_variables(owner):
            yield x
            if hasattr(type(x), "update_count"):  # a metric of TorchMetrics
                yield x.update_count
            elif not isinstance(x, Module):  # which is an owner itself
                yield from _list_variables(x)


class Carried:
    def __init__(self, owners: Iterable[object]) -> None:
        """It keeps the values, so that no new one gets the id of an old one.
        """
        self._owners = list(owners)
        self._values = list(_read(self._owners))
        self._before = list(map(describe, self._values))

    def has_changed(self) -> bool:
        return self._before != list(map(describe, _read(self._owners)))
