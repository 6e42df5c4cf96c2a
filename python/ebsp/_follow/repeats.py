# SPDX-License-Identifier: Apache-2.0
"""Skips the calls and the loads of an evaluation that a replay repeats.

The journal answers whatever the script reads of its results, so any output of
the right shapes will do. Each kind of call is computed once to learn these,
and each loader is read once.
"""
from __future__ import annotations

import weakref
from dataclasses import dataclass
from typing import Any, Callable, Hashable

from torch import Tensor
from torch.nn import Module

from .. import _nested
from .._patch import loops, pytorch
from .readings import Drawn, Reading
from .template import Template, find_tensors, keep

_MOST_KINDS = 256
_PLAIN = Tensor, type(None), bool, int, float, str


def _describe(value: Any) -> Hashable:
    """None if it has an object, which a call may change."""
    leaves = [x for x in _nested.walk(value) if not _nested.is_container(x)]
    if not all(isinstance(x, _PLAIN) for x in leaves) or any(
            x.requires_grad for x in find_tensors(value)):
        return None
    return tuple(x.shape if isinstance(x, Tensor) else x for x in leaves)


def _name_loader(reading: Reading) -> Hashable:
    loader = reading.loader
    return reading.site, id(loader.dataset), loader.batch_size


@dataclass
class _Batches:
    """The full mini-batches of a loader, as its first iteration has shown."""

    first: weakref.ref[Reading]
    form: Hashable
    template: Template | None  # None unless all have that form


class Repeats:
    def __init__(self) -> None:
        self.is_due: Callable[[], bool] = bool
        self._outputs: dict[Hashable, Template | None] = {}
        self._running: Hashable = None
        self._batches: dict[Hashable, _Batches] = {}
        self._is_hooked: weakref.WeakKeyDictionary[Module, bool] = (
            weakref.WeakKeyDictionary())

    def forget(self) -> None:
        self._outputs.clear()
        self._batches.clear()
        self._is_hooked.clear()

    # ---- calls ----

    def find(self, callee: Any, place: Hashable,
             inputs: Any) -> tuple[Any] | None:
        """Returns an output for this call of a model or a loss function."""
        self._running = None
        if not self.is_due() or self._has_hooks(callee):
            return None
        (first, *rest), options = inputs
        form = _describe([rest if first is callee else [first, *rest],
                          options])
        if form is None:
            return None
        if template := self._outputs.get((place, form)):
            return (template.make(),)
        if len(self._outputs) < _MOST_KINDS:
            self._running = place, form
        return None

    def learn(self, outputs: list[Any]) -> None:
        """The call has been computed."""
        if self._running and outputs and self._running not in self._outputs:
            self._outputs[self._running] = keep(outputs[0], True)
        self._running = None

    def _has_hooks(self, callee: Any) -> bool:
        """A hook of the script may collect what the call computes."""
        if not isinstance(callee, Module):
            return False
        if callee not in self._is_hooked:
            self._is_hooked[callee] = not all(
                pytorch.is_own_hook(hook) for x in callee.modules()
                for hook in loops.list_forward_hooks(x))
        return self._is_hooked[callee]

    # ---- loads ----

    def skips(self, drawn: Drawn) -> bool:
        """Without a length its processes would draw without an end."""
        seen = self._batches.get(_name_loader(drawn.reading))
        return bool(seen and seen.template and not drawn.is_short
                    and seen.first() is not drawn.reading
                    and drawn.rows is not None
                    and drawn.reading.count_batches() and self.is_due())

    def load(self, drawn: Drawn) -> Any:
        """A text or a changing length may be part of what the script notes."""
        name = _name_loader(drawn.reading)
        if self.skips(drawn) and (template := self._batches[name].template):
            return template.make()
        batch = drawn.load()
        if not drawn.is_short and self.is_due():
            form = _describe(batch)
            if name not in self._batches:
                self._batches[name] = _Batches(weakref.ref(drawn.reading),
                                               form, keep(batch))
            if form is None or form != self._batches[name].form:
                self._batches[name].template = None
        return batch
