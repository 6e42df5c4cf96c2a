# SPDX-License-Identifier: Apache-2.0
"""What the script holds and the run does not keep.

A state says which of the lead's variables have changed in the training. A
script that goes on from that state compares its own with these. A *copy* is an
array with the shape of a weight, as in an average or a momentum. A *figure* is
a number, a random generator, or an array that begins with equal values.
"""
from __future__ import annotations

import contextlib
import inspect
import math
from typing import Any, Callable, Iterable, Iterator

from .. import _abi, _objects
from .._advice import keep
from .._objects import Parts, Path, is_array, mark
from .group import Group
from .replica import Replica


def list_named(x: Any) -> Parts:
    """The parts in which the script may count. Lists are taken for data or
    logs, and what a base class of a library counts is left out."""
    kind = type(x)
    if hasattr(kind, "update_count"):  # a metric of TorchMetrics
        return {"update_count": x.update_count}
    if not _objects.is_own(x):
        return {}
    parts = _objects.list_parts(x, n_items=int(kind is list and len(x) == 1))
    members = _objects.list_members(kind)
    found = {} if members and kind.__base__ is not object else dict(parts)
    if hasattr(kind, "named_buffers"):
        parts.update([*x.named_buffers(recurse=False), *x.named_children()])
    for method in filter(inspect.isfunction, members):
        if inspect.isfunction(method := inspect.unwrap(method)):
            found.update(_objects.list_variables(method, parts))
    return found


def _list_held(x: Any, owners: set[int]) -> Parts:
    is_open = (_objects.is_own(x) or hasattr(type(x), "state_dict")
               or id(x) in owners)
    return _objects.list_parts(x) if is_open else {}


def _is_figure(x: Any) -> bool:
    return (type(x) in (int, float, bool, type(None))
            or _objects.is_generator(x)
            or is_array(x) and len({*map(str, _objects.pick_values(x))}) == 1)


def _join_names(names: Iterable[str]) -> str:
    return ", ".join(f'"{x}"' for x in sorted(set(names))[:4])


class Variables:
    def __init__(self, group: Group, replica: Replica) -> None:
        self._group, self._replica = group, replica
        self.owners = replica.list_owners()  # whose code runs in a step
        # Before the first step: the figures, and the names of all variables.
        self._first: dict[Path, object] = {}
        self._early: set[Path] = set()
        self._constants: set[object] = set()  # the marks of some copies
        self._carried: set[Path] | None = None  # into a later epoch
        # What has changed, by function or module. A function may have returned
        # before the final state is given.
        self._changed: dict[str, Any] = {}
        self._lost = "", ""  # the names of copies, and of figures
        self._has_read = False  # a mini-batch, since `_first` was made
        self._stored: list[Any] = []  # the figures of the last state
        self._is_final = False  # that state
        group.call_on_taking_lead(self._judge)

    def watch(self, owners: Iterable[object]) -> None:
        """A trainer calls these in its steps, besides the model."""
        self.owners += owners

    def _walk(self, enter: Callable[[Any], Parts]
              ) -> Iterator[tuple[Path, Any]]:
        kept = {id(x): x for x in self._replica.list_kept()}
        owners = {type(x).__name__: x for x in reversed(self.owners)}
        return ((path, x) for path, x in _objects.walk(
            {**_objects.read_frames(), "": owners},
            lambda x: {} if id(x) in kept else enter(x)) if id(x) not in kept)

    def _list_named(self, x: Any) -> Parts:
        return {**self._replica.list_steering(x), **list_named(x)}

    def _find_copies(self) -> dict[object, Path]:
        """By their marks. Many arrays have the shape of a bias by chance."""
        shapes = [tuple(shape) for _, shape
                  in self._group.client.layout[:self._replica.n_trained]]
        wanted = {*([x for x in shapes if len(x) > 1] or shapes),
                  (sum(map(math.prod, shapes)),)}
        found, owners = {}, set(map(id, self.owners))
        for path, x in self._walk(lambda x: _list_held(x, owners)):
            with contextlib.suppress(Exception):  # a lazy tensor has no shape
                if (is_array(x) and x.shape in wanted and "float" in str(
                        x.dtype) and not getattr(x, "grad_fn", None)):
                    found[mark(x)] = path[:2]
        return found

    def _read_figures(self) -> dict[Path, object]:
        return {path: mark(x) for path, x in self._walk(self._list_named)
                if path in self._first}

    def begin(self) -> None:
        """The script is about to take its first mini-batch."""
        if not self._early:
            self.begin_epoch(0)

    def begin_epoch(self, epoch: int) -> None:
        """It looks at ever fewer of them. A figure that has its first value
        again here, as a running loss has, is no state."""
        if epoch == 0 or not self._early:
            found = dict(self._walk(self._list_named))
            self._has_read = False
            self._early = {path[:2] for path in found}
            self._first = {path: mark(x) for path, x in found.items()
                           if _is_figure(x)}
            self._constants = set(self._find_copies())
            if self._constants:  # a late script may copy a trained model
                self._constants -= set(map(mark, self._replica.list_kept()))
        elif epoch & epoch - 1 == 0:
            self._carried = {*(self._carried or ()), *(
                path for path, x in self._read_figures().items()
                if x != self._first[path])}
            self.save()

    def begin_reading(self) -> None:
        """A script may create figures between iter() and its first next()."""
        if self._has_read:
            return
        self._has_read = True
        late = {path: mark(x) for path, x in self._walk(self._list_named)
                if path not in self._first and _is_figure(x)}
        self._first.update(late)
        if any(path in late for path, _ in self._stored):
            self._lost = self._lost[0], self._name_old_figures()
            self._judge()

    def counts_like_lead(self) -> bool:
        """Whether the lead's script had changed whole numbers when it gave the
        last state, and this script has the same values in all of them."""
        now = self._read_figures()
        return {now.get(path) == x for path, (_, x) in self._stored
                if type(x) is int} == {True}

    def save(self) -> list[Any]:
        changed: Any = {x: ({}, {}) for x in ("", *_objects.read_frames())}
        for x, path in self._find_copies().items():
            if x not in self._constants:
                changed[path[0]][0][x] = path, path in self._early
        for path, x in self._read_figures().items():
            if self._carried is None or path in self._carried:
                if x != self._first[path]:
                    changed[path[0]][1][path] = self._first[path], x
        self._changed.update(changed)
        return list(self._changed.values())

    def compare(self, state: dict[str, Any], has_trained: bool) -> None:
        """A variable that only the body of the loop creates is no state. Nor
        is a figure that has begun otherwise in this script, such as a time."""
        own = self._find_copies()
        held = set() if has_trained else set(own.values())
        stored = state.get("variables", ())
        self._stored = [x for _, figures in stored for x in figures.items()]
        self._is_final = state["final"]
        self._lost = _join_names(
            path[1] for copies, _ in stored
            for x, (path, is_early) in copies.items()
            if x not in own and (is_early or path in held)
        ), self._name_old_figures()
        self._judge()

    def _name_old_figures(self) -> str:
        now = self._read_figures()
        return _join_names(
            ".".join(map(str, path[1:])) for path, (first, x) in self._stored
            if now.get(path, x) != x and self._first[path] == first
            and (now[path] == first or not self._is_final))

    def _judge(self) -> None:
        """The lead saves its copies. Anything else may do no harm."""
        group, (copies, figures) = self._group, self._lost
        if copies and group.leads:
            group.doubt(f"the lead's script has missed changes of {copies}",
                        "if it saves or uses such a copy of the weights, that "
                        f"result is wrong; for a new run, {keep()}",
                        can_check=False)
        if names := figures if group.leads else copies:
            group.count_watched()
            group.judge(_abi.REPORT_SAME, f"missed changes of {names}")
            group.warn(f"a worker goes on with old values of {names}: if such "
                       f"a variable steers the training, {keep()}")
