# SPDX-License-Identifier: Apache-2.0
"""The collective calls of BatchNorm layers, also under --ddp.

The script has not asked for them, so none may fail or hang. A layer that not
all members run normalizes by itself, and the verdict hears of that.
"""
from __future__ import annotations

import functools
import os
import threading
from typing import Any, Callable, Iterable

import torch
from torch import Tensor
from torch.nn import Module

from ... import _abi
from ..._patch import pytorch
from ..._patch.batch_norm import Call
from ..._sync.group import Group
from . import normalization

_BACKWARD = 2  # follows the forward passes without and with gradients


class NormCalls:
    def __init__(self, group: Group, models: Iterable[Module],
                 get_factor: Callable[[], float | None]) -> None:
        """For `get_factor` see Gradients.get_pass_factor."""
        self._group, self._models, self._get_factor = group, models, get_factor
        self._home = os.getpid(), threading.get_ident()
        self._key = -1  # of the mini-batch that the next four are about
        self.layers: list[Module] = []
        self._numbers: dict[int, int] = {}  # of these, by ids of their tensors
        self.n_met = 0  # forward calls that all members have made
        self._handles: dict[int, Tensor] = {}  # by the number of the layer
        self._seen: set[Module | None] = set()  # None: a layer without tensors
        self._is_inexact = False  # since the last `report`

    def can_call(self) -> bool:
        """A loader's process and a thread of the script may run layers, too.
        """
        return (self._home == (os.getpid(), threading.get_ident())
                or self._get_factor() is not None)

    def has_seen(self, layer: Module) -> bool:
        return (layer if _list_ids(layer) else None) in self._seen

    def normalize(self, call: Call, key: int, samples: int,
                  confirm: Callable[[], bool] = lambda: True) -> Tensor | None:
        """This member has so many samples of the mini-batch `key`. All members
        call `confirm` at the first layer, and get None if that says no."""
        x, number = call.x, self._identify(call, key)
        own = [[*x.shape[2:]], normalization.measure(x)]
        told = self._meet([key, torch.is_grad_enabled(), number, x.shape[1]],
                          own if samples else None)
        self.n_met += bool(told)
        if told and self.n_met == 1 and not confirm():
            return None
        shapes, shares = zip(*[*filter(None, told)] or [own])
        y: Tensor
        if normalization.are_copies(shares):
            y, _ = normalization.normalize(call, [shares[0]],
                                           lambda own: own, lambda: None)
            return y
        add_up: normalization.AddUp = self._keep_own
        if told:
            add_up = functools.partial(self._add_up, self.n_met, samples)
            self._check_input(x, number, samples, shapes)
        else:
            self._group.judge(_abi.REPORT_WATCHED)
            self._group.judge(_abi.REPORT_SAME,
                              "the running statistics of BatchNorm")
        y, handle = normalization.normalize(call, list(shares), add_up,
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
            self._group.differ("a BatchNorm has lacked the other shares in a "
                               "pass", "see ebsp-troubleshooting(7)")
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
        number = max((self._numbers.get(x, -1) for x in _list_ids(call)),
                     default=-1)
        self._seen.add(self.layers[number] if number >= 0 else None)
        return number

    def _check_input(self, x: Tensor, number: int, samples: int,
                     shapes: tuple[Any, ...]) -> None:
        if shapes.count(shapes[0]) < len(shapes):
            self._group.differ("BatchNorm gets another length or size in each "
                               "share", "pad all samples to a fixed one")
        recurs = number >= 0 and number in self._handles
        if samples and torch.is_grad_enabled() and len(x) % samples and (
                recurs or len(x) < samples):
            self._group.judge(_abi.REPORT_UNCHECKED, "a BatchNorm may get "
                              "only some samples at a time", can_check=False)

    def _meet(self, place: list[int], value: Any) -> list[Any]:
        """The values of all members, or none if some do not come to this
        place. Members at an earlier place go on alone, and the others wait."""
        while found := self._group.try_gather("BatchNorm", [place, value]):
            places, values = zip(*found.values())
            if place == min(places):
                return list(values) if place == max(places) else []
        return []

    def _keep_own(self, own: Tensor | None) -> Tensor | None:
        self._note_inexact()
        return own

    def _add_up(self, turn: int, samples: int,
                own: Tensor | None) -> Tensor | None:
        """The sums are weighed as the gradient of gathered rows is."""
        factor = self._get_factor()
        if factor is None:  # the weight of a mean is only a guess
            factor = samples
            self._group.judge(_abi.REPORT_UNCHECKED, "torch.autograd.grad "
                              "goes through a BatchNorm", can_check=False)
        told = self._meet([self._key, _BACKWARD, -turn], None if (
            own is None or not factor) else own.cpu().double() * factor)
        sums = [x for x in told if x is not None]
        if not told or sums and samples and not factor:
            return self._keep_own(own)
        return torch.stack(sums).sum(0) / factor if sums and factor else None


def _list_ids(layer: Any) -> list[int]:
    return [id(x) for name in ("running_mean", "weight")
            if (x := getattr(layer, name, None)) is not None]
