# SPDX-License-Identifier: Apache-2.0
"""The collective calls of BatchNorm layers, also under --ddp.

The script has not asked for them, so none may fail or hang. A layer that not
all members run normalizes by itself, and the verdict hears of that.
"""
from __future__ import annotations

import functools
import os
import struct
import threading
from time import monotonic_ns
from typing import Any, Callable, Iterable, NamedTuple

import torch
from torch import Tensor
from torch.nn import Module

from ... import _abi
from ..._group.direct import Direct
from ..._group.group import Group
from ..._group.meetings import Meetings
from ..._patch import pytorch
from ..._patch.batch_norm import Call
from ..._tree import Part
from . import normalization
from .normalization import Moments

_BACKWARD = 2  # follows the forward passes without and with gradients
_SHAPE, _HEAD = struct.Struct("q"), struct.Struct("qd")


class _Note(NamedTuple):
    shape: int  # a hash of that of one sample
    first: float  # of the numbers
    numbers: Any  # rows of 64 bits for each channel, or None


def _read(note: memoryview, n_channels: int) -> _Note:
    if not (data := bytearray(note[_SHAPE.size:])):
        return _Note(_SHAPE.unpack(note)[0], 0, None)
    shape, first = _HEAD.unpack_from(note)
    return _Note(shape, first, torch.frombuffer(
        data, dtype=torch.float64).view(-1, n_channels))


class NormCalls:
    def __init__(self, group: Group, models: Iterable[Module],
                 get_factor: Callable[[], float | None],
                 meetings: Meetings | None = None) -> None:
        """For `get_factor` see Gradients.get_pass_factor. Only `meetings` can
        tell the run of the waits for notes that do not pass it."""
        self._group, self._models, self._get_factor = group, models, get_factor
        self._meetings = meetings or Meetings(group)
        self._direct = meetings and Direct(group, meetings)
        self._home = os.getpid(), threading.get_ident()
        self._key = -1  # of the mini-batch that the next four are about
        self.layers: list[Module] = []
        self._numbers: dict[int, int] = {}  # of these, by ids of their tensors
        self.n_met = 0  # forward calls that all members have made
        self._handles: dict[int, Tensor] = {}  # by the number of the layer
        self._seen: set[int] = set()  # ids of tensors; 0: a layer without any
        self._is_inexact = False  # since the last `report`

    def can_call(self) -> bool:
        """A loader's process and a thread of the script may run layers, too.
        """
        return (self._home == (os.getpid(), threading.get_ident())
                or self._get_factor() is not None)

    def has_seen(self, layer: Module) -> bool:
        return not self._seen.isdisjoint(_list_ids(layer) or [0])

    def note_seen(self, call: Call) -> None:
        """Its layer is not hidden, as one in compiled code is."""
        self._seen.update(_list_ids(call) or [0])

    def normalize(self, call: Call, key: int, samples: int,
                  confirm: Callable[[], bool] = lambda: True) -> Tensor | None:
        """This member has so many samples of the mini-batch `key`. All members
        call `confirm` at the first layer, and get None if that says no."""
        own, began_ns = normalization.measure(call.x), monotonic_ns()
        y = self._normalize(call, own, key, samples, confirm)
        self._meetings.spend(monotonic_ns() - began_ns)
        return y

    def _normalize(self, call: Call, own: Moments, key: int, samples: int,
                   confirm: Callable[[], bool]) -> Tensor | None:
        x, number = call.x, self._identify(call, key)
        told = self._meet((key, torch.is_grad_enabled(), number, x.shape[1]),
                          own.rows if samples else None, hash(x.shape[2:]))
        self.n_met += bool(told)
        if told and self.n_met == 1:
            began_ns, is_confirmed = monotonic_ns(), confirm()
            self._meetings.spend(began_ns - monotonic_ns())  # its own calls
            if not is_confirmed:
                return None
        notes = [note for note in told if note.numbers is not None]
        shares = [Moments(note.first, note.numbers) for note in notes] or [own]
        if normalization.are_copies(shares):
            y, _ = normalization.normalize(call, [shares[0]],
                                           lambda own: own, lambda: None)
            return y
        add_up: normalization.AddUp = self._keep_own
        if told:
            add_up = functools.partial(self._add_up, (-self.n_met, x.shape[1]),
                                       samples)
            self._check_input(x, number, samples, notes)
        else:
            self._group.judge(_abi.REPORT_WATCHED)
            self._group.note_other_statistics()
        y, handle = normalization.normalize(call, shares, add_up,
                                            self._note_inexact)
        if told and handle.requires_grad and self._get_factor() is None:
            if number in self._handles:  # so they hold at most one graph
                self._handles.clear()
            self._handles[number] = handle
        return y

    def take_handles(self) -> list[Tensor]:
        """Those of the last forward pass; see normalization.normalize."""
        handles, self._handles = self._handles, {}
        return list(handles.values())

    def report(self) -> None:
        """Comes after an all-reduce. Calls also stay unanswered when the run
        ends, but then their step does not count."""
        if self._is_inexact and self._group.is_active:
            self._group.differ(
                "a BatchNorm has lacked the other shares in a pass",
                "it must run in every worker, and have no second derivative; "
                "see ebsp-troubleshooting(7)")
        self._is_inexact = False

    def _note_inexact(self) -> None:
        self._is_inexact = True

    def _identify(self, call: Call, key: int) -> int:
        """The number of the layer, or -1 for one outside of the models."""
        if key != self._key:
            self._key, self.n_met, self._handles = key, 0, {}
            self.layers = [x for model in self._models for x in model.modules()
                           if pytorch.is_batch_norm(x)]
            self._numbers = {x: i for i, layer in enumerate(self.layers)
                             for x in _list_ids(layer)}
        return max((self._numbers.get(x, -1) for x in _list_ids(call)),
                   default=-1)

    def _check_input(self, x: Tensor, number: int, samples: int,
                     notes: list[_Note]) -> None:
        if len({note.shape for note in notes}) > 1:
            self._group.differ("BatchNorm gets another length or size in each "
                               "share", "pad all samples to a fixed one")
        recurs = number >= 0 and number in self._handles
        if samples and torch.is_grad_enabled() and len(x) % samples and (
                recurs or len(x) < samples):
            self._group.judge(_abi.REPORT_UNCHECKED, "a BatchNorm may get "
                              "only some samples at a time", can_check=False)

    def _meet(self, place: tuple[int, int, int, int], numbers: Tensor | None,
              shape: int = 0) -> list[_Note]:
        """See Meetings.meet. A step has hundreds of these calls, for which
        _tree.py would be too slow."""
        note = [Part.of(_SHAPE.pack(shape))]
        if numbers is not None:
            note.append(Part(numbers.data_ptr(), 8 * numbers.numel(), numbers))
        told = (self._direct.meet("BatchNorm", place, note,
                                  is_last=place[1:3] == (_BACKWARD, -1))
                if self._direct else
                self._meetings.meet("BatchNorm", place, note))
        return [_read(x, place[3]) for x in told.values()]

    def _keep_own(self, own: Tensor | None) -> Tensor | None:
        self._note_inexact()
        return own

    def _add_up(self, layer: tuple[int, int], samples: int,
                own: Tensor | None) -> Tensor | None:
        """The sums are weighed as the gradient of gathered rows is."""
        factor = self._get_factor() if samples else 0
        if factor is None:  # the weight of a mean is only a guess
            factor = samples
            self._group.judge(_abi.REPORT_UNCHECKED, "torch.autograd.grad "
                              "goes through a BatchNorm", can_check=False)
        sent = None
        if own is not None and factor:
            sent = own.to("cpu", torch.float64)
            sent = sent if factor == 1 else sent * factor
        began_ns = monotonic_ns()
        told = self._meet((self._key, _BACKWARD, *layer), sent)
        self._meetings.spend(monotonic_ns() - began_ns)
        sums = [x.numbers for x in told if x.numbers is not None]
        if not told or sums and samples and not factor:
            return self._keep_own(own)
        if not (sums and factor):
            return None
        total: Tensor = functools.reduce(Tensor.add_, sums)
        return total if factor == 1 else total.div_(factor)


def _list_ids(layer: Any) -> list[int]:
    return [id(x) for name in ("running_mean", "weight")
            if (x := getattr(layer, name, None)) is not None]
