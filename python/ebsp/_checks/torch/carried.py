# SPDX-License-Identifier: Apache-2.0
"""Notices what the script's own code carries from step to step.

A worker has such state, as a count of samples or the position of an iterator,
only from its own passes. It may steer the training, and no comparison of
gradients shows that. All workers run the code between epochs, so steps are
compared with the first one of their epoch.
"""
from __future__ import annotations

import inspect
from io import IOBase
from numbers import Number
from typing import Any, Callable, Iterable

from torch import Tensor

from ... import _objects
from ..._objects import Parts, mark, read_frames, walk
from ..._state.torch.changes import describe

_LEAST_GAP = 16  # steps between two looks in the middle of an epoch
# Short epochs are left out while there have been more looks than these allow.
_FREE_LOOKS, _STEPS_PER_LOOK = 64, 32


def _list_named(x: Any) -> Parts:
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


def describe_carried(owners: Iterable[object], has_loop: bool) -> list[Any]:
    """In a loop of the script's own, each pass replaces the mini-batch and the
    loss. An iterator hides its position, so it always counts as changed. So
    does a function whose variables are not read."""
    if has_loop and not _objects.can_read_frames_freely():
        return [object()]
    held = [x for _, x in walk(dict(enumerate(owners)), _list_named)]
    frames = read_frames() if has_loop else {}
    of_loop = [x for _, x in walk(frames, _list_named)]
    if any(hasattr(kind, "__next__") and not issubclass(kind, IOBase)
           for kind in set(map(type, held + of_loop))):
        return [object()]
    return [(describe(x), mark(x)) for x in held] + [
        mark(x) for x in of_loop
        if isinstance(x, (Number, list)) or isinstance(x, Tensor)
        and not (x.ndim or x.requires_grad)]


class Carried:
    """Looks in the first two steps of an epoch, then ever more rarely, and in
    its last step, because state may begin to change after a warm-up."""

    def __init__(self, look: Callable[[], object]) -> None:
        self._look = look
        self._n_looks = 0
        self._epoch = -1
        self._seen: object = None  # None in an epoch that is left out
        self._first = self._last = 0  # the steps of this epoch's looks

    def has_changed(self, epoch: int, step: int, is_last: bool) -> bool:
        """Comes in each pass. An epoch of one step is compared with the next.
        """
        is_new, self._epoch = epoch != self._epoch, epoch
        span = self._last - self._first
        is_due = not span or not is_new and (
            is_last or step - self._last >= max(span, _LEAST_GAP))
        if self._seen is not None and step > self._last and is_due:
            if self._take_look(step) != self._seen:
                return True
        if is_new:
            may_look = self._n_looks < _FREE_LOOKS + step // _STEPS_PER_LOOK
            self._first = step
            self._seen = self._take_look(step) if may_look else None
        return False

    def _take_look(self, step: int) -> object:
        self._n_looks += 1
        self._last = step
        return self._look()
