# SPDX-License-Identifier: Apache-2.0
"""The metrics that a subclass of the Trainer notes in its passes.

They are in the attributes that its `log` names, or that it adds to its state.
Numbers that a pass on a whole mini-batch appends to a list go to all members,
so `log` finds the list that it finds alone. Other changes draw a warning.

A reduction in `log` could not do that. It would count dummy batches, and add
up tensors whose layout depends on the samples that each worker has had.
"""
from __future__ import annotations

import contextlib
import operator
from collections import defaultdict
from typing import Any, Iterator, Sequence

from ..._group.group import Group
from ..._objects import Path
from ..._state.torch import changes
from . import overrides, transformers, trl

_MOST_NUMBERS = 1024  # that a pass may append to one list


def _find_added(before: Sequence[Any], now: Any) -> list[Any] | None:
    """None unless `now` is the list `before` with further numbers."""
    if type(now) is not list or len(now) < len(before) or not all(
            map(operator.is_, before, now)):
        return None
    added = now[len(before):]
    return added if len(added) <= _MOST_NUMBERS and all(
        type(x) in (bool, int, float) for x in added) else None


class SubclassMetrics:
    def __init__(self, trainer: Any, group: Group) -> None:
        self._trainer, self._group = trainer, group
        self._names = [x for x in overrides.list_attributes(trainer, "log")
                       if not trl.covers_all_workers(trainer, x)]
        # What this worker's passes have appended since the last merge.
        self._own: dict[Path, list[Any]] = defaultdict(list)

    def _look(self) -> changes.Numbers:
        trainer = self._trainer
        return changes.find_numbers({
            **changes.get_stored(trainer, self._names),
            "state": transformers.get_added_state(trainer)})

    @contextlib.contextmanager
    def watching(self, is_whole: bool) -> Iterator[list[Any]]:
        """After the pass in this context, the list is an item for `merge`."""
        noted: list[Any] = []
        before = self._look()
        lists = {path: x[:] for path, (x, _) in before.items()
                 if type(x) is list}
        try:
            yield noted
        finally:
            for path, x in changes.find_changed(before, self._look()).items():
                if (added := _find_added(lists.get(path, ()), x)) is None:
                    self._name_unmerged(path)
                else:
                    noted.append([path, added, is_whole])
                    if is_whole:
                        self._own[path] += added

    def merge(self, batches: list[list[Any]]) -> None:
        """Gets what the shares of each mini-batch have noted. Those of a cut
        one agree if the trainer has gathered its metrics."""
        own, self._own = self._own, defaultdict(list)
        unmerged = set()
        for path, added in own.items():
            values = self._find_list(path)
            n_older = len(values) - len(added)
            if values[n_older:] == added:
                del values[n_older:]
            else:  # the trainer has changed the list in the middle of a step
                self._name_unmerged(path)
                unmerged.add(path)
        for shares in batches:
            for entry in (x for share in shares for x in share):
                path, added, is_whole = entry
                if is_whole and tuple(path) not in unmerged:
                    self._find_list(path).extend(added)
                elif any(repr(entry) not in map(repr, x) for x in shares):
                    self._name_unmerged(path)

    def _find_list(self, path: Path) -> list[Any]:
        """Only another worker's samples may have led to this list so far."""
        x = self._trainer
        with contextlib.suppress(AttributeError, KeyError):
            for key in path[:-1]:
                x = x[key] if isinstance(x, dict) else getattr(x, key)
            x = (x.setdefault(path[-1], []) if isinstance(x, dict)
                 else getattr(x, path[-1]))
            if type(x) is list:
                return x
        self._name_unmerged(path)
        return []

    def _name_unmerged(self, path: Path) -> None:
        if self._group.size == 1:
            return
        keys = path[:1 + (path[0] == "state")]
        self._group.warn(
            f"the trainer keeps metrics of its own in {'.'.join(keys)}, which "
            "cover only the lead worker's samples; the logged loss covers all")
