# SPDX-License-Identifier: Apache-2.0
"""The random numbers of a loader whose mini-batches all workers load whole."""
from __future__ import annotations

import contextlib
from typing import ContextManager

from .. import _abi
from .._generators import Generators, States, are_equal
from .._group.group import Group


def _list_moved(before: States, after: States) -> list[str]:
    return [name for name in before
            if name in after and not are_equal(before[name], after[name])]


class CommonNumbers:
    """In every worker the loader draws from a copy of the lead's generators,
    which the steps do not touch. Its numbers are those of the script alone,
    unless the loop draws from the same generator."""

    def __init__(self, group: Group, generators: Generators) -> None:
        self._group, self._generators = group, generators
        self.forget()

    def forget(self) -> None:
        """The loader draws from this worker's own generators."""
        self.states: States = {}
        self._start: States = {}
        self._own: States = {}  # of the loop, until `merge`
        self._has_parted = False

    def begin(self, start: States, states: States | None = None) -> None:
        """The loader has begun with `start`, and has come to `states`."""
        self._start, self.states = start, dict(states or start)
        self._own, self._has_parted = self._generators.save(), False

    def drawing(self) -> ContextManager[None]:
        return (self._generators.swapped(self.states) if self.states
                else contextlib.nullcontext())

    def part(self) -> None:
        """Comes after a load. The loop must not draw the same numbers again.
        """
        if self._own and not self._has_parted:
            self._has_parted = True
            self._own.update(self._seed(_list_moved(self._start, self.states)))

    def merge(self) -> None:
        """The loader is done, and the lead goes on where that has stopped."""
        own, self._own = self._own, {}
        if not (own and self._group.leads):
            return
        of_loop = _list_moved(own, self._generators.save())
        self.adopt()
        if self._seed([name for name in _list_moved(self._start, self.states)
                       if name in of_loop]):
            self.note_other_numbers()

    def note_other_numbers(self) -> None:
        """They are as with another seed, which the verdict names."""
        self._group.judge(_abi.REPORT_SAME,
                          "any random numbers that its loader draws")

    def adopt(self) -> None:
        """The generators that the loader has drawn from take its states."""
        if moved := _list_moved(self._start, self.states):
            self._generators.load({**self._generators.save(),
                                   **{x: self.states[x] for x in moved}})

    def _seed(self, names: list[str]) -> States:
        """Gives these generators new seeds, and returns their states."""
        if not names:
            return {}
        before = self._generators.save()
        self._generators.diverge(self._group.rank)
        new = {name: state for name, state in self._generators.save().items()
               if name in names}
        self._generators.load({**before, **new})
        return new
