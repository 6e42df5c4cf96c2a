# SPDX-License-Identifier: Apache-2.0
"""Finds the buffers that training changes, such as a codebook or a queue.

A pass may read what the one before it has written, so no worker may skip any.
Only running statistics are exempt, because the run composes them. Each member
watches its buffers during a window. The lead computes all of the first ones,
so its values are right when the members take them and begin to split calls.
The same goes for an attribute that the first calls of a model keep changing.
"""
from __future__ import annotations

import contextlib
from collections import Counter
from typing import Any, Iterator

from torch import Tensor
from torch.nn import Module

from .._lockstep.torch.run import TorchRun
from .._state.torch.buffers import (describe_all, describe_attributes,
                                    list_slots)


def _take(holder: Any, key: str, value: Tensor | None) -> None:
    """The script may keep a reference to the tensor."""
    own = holder[key]
    if own is None or value is None:
        holder[key] = value
    elif own.shape == value.shape:
        own.data.copy_(value)
    else:
        holder[key] = value.to(own.device)


class Buffers:
    def __init__(self, run: TorchRun) -> None:
        self._run, self._group, self._model = run, run.group, run.tensors.whole
        self._before: dict[str, Any] = {}  # is empty unless it watches
        self._is_early = False
        self._found: set[str] = set()  # by this member
        self._n_changes: Counter[str] = Counter()  # of attributes
        self._heard: set[str] = set()  # in an all-reduce, so by all members

    def watch(self, is_early: bool) -> None:
        """A mini-batch of a window begins. In the first ones any write counts,
        because splitting is then exact in any case."""
        if not self._before:
            self._is_early = is_early
            self._before = describe_all(self._model, self._is_early)

    @contextlib.contextmanager
    def watching_call(self, model: Module) -> Iterator[None]:
        """One change may only have filled a cache."""
        before = describe_attributes(model)
        yield
        self._n_changes.update(
            name for name, x in describe_attributes(model).items()
            if x != before.get(name))
        self._found |= {name for name, n in self._n_changes.items() if n > 1}

    def pause(self) -> None:
        """What follows is no training."""
        self._look()
        self._before = {}

    def forget(self) -> None:
        """This worker has loaded a state."""
        self._before, self._found, self._heard = {}, set(), set()

    def _look(self) -> None:
        if before := self._before:
            self._before = describe_all(self._model, self._is_early)
            self._found |= {name for name, x in self._before.items()
                            if x != before.get(name)}

    # ---- the members agree ----

    def write(self) -> dict[str, Any]:
        """Entries for this member's note in an all-reduce."""
        self._look()
        return {"buffers": sorted(self._found)} if self._found else {}

    def read(self, told: dict[int, Any], is_shared: bool) -> None:
        """The window `is_shared` if not only the lead has computed in it."""
        self._heard.update(*(x.get("buffers", ()) for x in told.values()))
        if self._heard and is_shared:
            self._group.avoid(
                f'the buffer "{min(self._heard)}" has begun to change in a '
                "step with skipped passes", "the run goes on with split "
                "calls; start anew with --mini-batches split", is_new=True,
                can_check=False)

    def end_window(self) -> bool:
        """Returns whether training changes a buffer. All members then have the
        lead's values. The lines behind a step come after its all-reduce, so
        the first windows end with a call of their own."""
        is_due = self._is_early and any(list_slots(self._model))
        self.pause()
        if is_due or self._heard or self._group.size == 1:
            self._heard.update(*self._group.try_gather(
                "the buffers that change", sorted(self._found)).values())
        if not self._heard:
            return False
        self._take_from_lead()
        self.forget()
        return True

    def _take_from_lead(self) -> None:
        group = self._group
        slots = {name: (holder, key) for name, holder, key
                 in list_slots(self._model)
                 if name in self._heard}
        own = {name: holder[key] for name, (holder, key) in slots.items()}
        told = self._run.collectives.exchange("the lead's buffers",
                                              own if group.leads else None)
        if not group.leads:
            of_lead = told.get(group.lead) or {}
            for name in slots.keys() & of_lead.keys():
                _take(*slots[name], of_lead[name])
