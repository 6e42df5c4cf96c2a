# SPDX-License-Identifier: Apache-2.0
"""Follows marked tensors through the script's own lines.

The result of an operation inherits the marks of its operands. The script
*uses* a tensor if it reads the values, combines them with those of another
turn, or collects them. What only flows into a call or a backward pass is not
used. The owner decides which marks are worth following after a use.
"""
from __future__ import annotations

import contextlib
import gc
import re
import weakref
from typing import Any, Callable, Iterable, Iterator, NamedTuple, Protocol

import torch
from torch import Tensor

from .._patch import watched
from .._patch.pytorch import get_base, get_version, is_view
from . import readings
from .leaves import list_tensors

_COMPARISONS = {"allclose", "equal", "is_nonzero"}  # they return a bool
_MEASURES = {"__len__", "nelement", "numel", "size"}
# The sizes of their results depend on the values.
_SELECTIONS = {"argwhere", "bincount", "masked_select", "nonzero", "unique",
               "unique_consecutive"}
_OVERWRITES = {"copy_", "fill_", "zero_"}  # nothing is left of the old values
_MAKERS = re.compile(r"new_\w+|\w+_like")  # they take only a shape and a type
_MOST_NAMELESS = 256  # marks; each of them slows down all operations


class Mark(NamedTuple):
    names: frozenset[str]  # of the leaves that the tensor comes from
    turn: int  # of the oldest one
    is_made_up: bool
    is_selection: bool = False


class Owner(Protocol):
    def note_use(self, mark: Mark) -> None: ...

    def note_escape(self, mark: Mark) -> None:
        """Its tensor is no longer followed. That counts as a use, too."""

    def note_size(self, mark: Mark, size: Any) -> None:
        """The script has asked for a shape, or for a part of one."""

    def is_news(self, mark: Mark) -> bool:
        """Whether a use of it would change anything."""


def _join(marks: list[Mark]) -> Mark:
    if len(marks) == 1:
        return marks[0]
    names, turns, made_up, selections = zip(*marks)
    return Mark(frozenset().union(*names), min(turns), any(made_up),
                any(selections))


def _selects(name: str, args: Any) -> bool:
    return name in _SELECTIONS or name == "where" and len(args) == 1 or (
        name == "__getitem__"
        and any(x.dtype == torch.bool for x in list_tensors(args[1:])))


def _list_versions(tensors: list[Tensor]) -> list[object]:
    """A tensor of inference mode has none, and so counts as changed."""
    return [object() if x.is_inference() else get_version(x) for x in tensors]


class Flows:
    """See watched.Observer."""

    def __init__(self, owner: Owner) -> None:
        self._owner = owner
        self._class = watched.make_class(self)
        self._marks: dict[int, tuple[weakref.ref[Tensor], Mark]] = {}  # by id
        self._depth = 0  # see hide
        self.is_hidden = False
        # The outputs of the calls within the operation under way.
        self._outputs: list[Tensor] | None = None

    def _list(self) -> list[tuple[Tensor, Mark]]:
        return [(x, mark) for ref, mark in list(self._marks.values())
                if (x := ref()) is not None]

    def _list_marks(self, tensors: Iterable[Tensor]) -> list[Mark]:
        return [entry[1] for x in tensors
                if (entry := self._marks.get(id(x))) and entry[0]() is x]

    def find(self, value: Any) -> Mark | None:
        """Joins the marks of its tensors."""
        marks = self._marks and self._list_marks(list_tensors(value))
        return _join(marks) if marks else None

    def mark(self, x: Tensor, mark: Mark) -> None:
        """A tensor with a class of its own cannot be followed."""
        if type(x) not in (Tensor, self._class) or (
                not mark.names and len(self._marks) >= _MOST_NAMELESS):
            self.lose_track(mark)
        elif self._owner.is_news(mark):
            self._marks[id(x)] = weakref.ref(x), mark
            watched.set_class(x, Tensor if self.is_hidden else self._class)

    def unmark(self, x: Tensor) -> None:
        self._marks.pop(id(x), None)
        if type(x) is self._class:
            watched.set_class(x, Tensor)

    def unmark_all(self, is_due: Callable[[Mark], bool] = bool) -> None:
        for x, mark in self._list():
            if is_due(mark):
                self.unmark(x)

    def use(self, mark: Mark) -> None:
        self._owner.note_use(mark)
        self.unmark_all(lambda x: not self._owner.is_news(x))

    def lose_track(self, mark: Mark) -> None:
        self._owner.note_escape(mark)
        self.use(mark)

    def find_old(self, turn: int, least: int) -> Mark | None:
        """Joins the marks from before this turn, if the script has tensors
        from at least so many turns."""
        def list_old() -> list[Mark]:
            old = [mark for _, mark in self._list() if mark.turn < turn]
            return old if len({x.turn for x in old}) >= least else []

        if len(self._marks) < least or not list_old():
            return None
        gc.collect()
        return _join(old) if (old := list_old()) else None

    # ---- code that is not the script's own ----

    def hide(self) -> None:
        """All tensors are plain until `show` has been called as often."""
        self._depth += 1
        if self._depth == 1:
            self._switch(Tensor)

    def show(self) -> None:
        self._depth -= 1
        if self._depth == 0:
            self._switch(self._class)

    def _switch(self, kind: type) -> None:
        self.is_hidden = kind is Tensor
        for key, (ref, _) in list(self._marks.items()):
            if (x := ref()) is None:
                self._marks.pop(key, None)
            else:
                watched.set_class(x, kind)

    @contextlib.contextmanager
    def hidden(self) -> Iterator[None]:
        self.hide()
        try:
            yield
        finally:
            self.show()

    def note_output(self, value: Any) -> None:
        """It has marks of its own, whatever has flowed into its call."""
        if self._outputs is not None:
            self._outputs += list_tensors(value)

    # ---- the script's operations ----

    def _let_go(self, x: Tensor) -> None:
        marks = self._list_marks([x])
        self.unmark(x)
        for mark in marks:
            self.lose_track(mark)

    def read(self, x: Tensor, function: Callable[[], Any]) -> Any:
        is_of_loop = readings.is_of_loop()
        for mark in self._list_marks([x]) if is_of_loop else ():
            self.use(mark)
        if (is_of_loop or readings.is_unwatched()) and self._list_marks([x]):
            with self.hidden():
                return function()
        self._let_go(x)
        return function()

    def operate(self, function: Callable[..., Any], args: Any,
                options: Any) -> Any:
        """What another thread does with a tensor cannot be followed."""
        tensors = list_tensors((*args, *options.values()))
        is_of_loop = readings.is_of_loop()
        if not (is_of_loop or readings.is_unwatched()):
            for x in tensors:
                self._let_go(x)
            return function(*args, **options)
        outer, self._outputs = self._outputs, []
        self.hide()
        try:
            for x in tensors:
                if type(x) is self._class:  # the script has made it
                    self.unmark(x)
            return (self._follow(function, args, options, tensors)
                    if is_of_loop else function(*args, **options))
        finally:
            self._outputs = outer
            self.show()

    def _follow(self, function: Callable[..., Any], args: Any, options: Any,
                tensors: list[Tensor]) -> Any:
        name = getattr(function, "__name__", "")
        if name in _OVERWRITES and not is_view(tensors[0]):
            self.unmark(tensors[0])
        marks = self._list_marks(tensors[name in _OVERWRITES:])
        versions = _list_versions(tensors)
        result = function(*args, **options)
        outputs = self._outputs or []
        marks += self._list_marks(outputs)
        if not marks or _MAKERS.fullmatch(name):
            return result
        mark = _join(marks)
        is_size = name in _MEASURES or type(result) is torch.Size
        if (name in _COMPARISONS or is_size and mark.is_selection
                or marks[1:] and any(x.turn != mark.turn for x in marks)):
            self.use(mark)
        elif is_size:
            self._owner.note_size(mark, result)
        if _selects(name, args):
            mark = mark._replace(is_selection=True)
        known = set(map(id, tensors + outputs))
        changed = [x for x in list_tensors(result) if id(x) not in known]
        for x, old, new in zip(tensors, versions, _list_versions(tensors)):
            if old != new:
                changed += [x, get_base(x)] if is_view(x) else [x]
        for x in changed:
            self.mark(x, mark)
        return result
