# SPDX-License-Identifier: Apache-2.0
"""Lets workers with different gradient scalers, or with none, train together.

A script that chooses its precision by the device scales the loss in some
workers only. So the scale is divided out of each push, and each worker
multiplies the sum by its own. Scales are powers of two as a rule, and then
this changes no bit.
"""
from __future__ import annotations

import itertools
from typing import Any, Sequence

import torch
from torch import Tensor
from torch.optim import Optimizer

from ... import _nested
from ..._group.group import Group
from ..._patch import python, pytorch
from .table import list_parameters


def is_scaler(x: object) -> bool:
    return _is_scaler_class(type(x))


def _is_scaler_class(kind: type) -> bool:
    return any(base.__name__ == "GradScaler" for base in kind.__mro__)


class Scalers:
    def __init__(self, parameters: Sequence[Tensor]) -> None:
        self._parameters = parameters
        # Without their scale, gradients in float16 would vanish.
        self._must_keep_scale = any(x.dtype == torch.float16
                                    for x in parameters)
        self._scaler: Any = None  # of the last backward pass
        self._scale: float | None = None  # of that scaler, once it was read
        self._has_searched = False  # see skip_pass
        self._last_scale = 0.0  # that was read
        self.has_backed_off = False  # an overflow has lowered the scale
        self.last_divisor = 1.0  # which the next one equals as a rule
        self._others: list[float | None] = []  # of all members
        self._overflowed: set[Tensor] = set()
        self._left_out: set[Optimizer] = set()  # by their last steps
        self._hidden: list[tuple[Tensor, Tensor | None]] = []

    def watch(self) -> None:
        pytorch.watch_scaling(self._mark)

    def _mark(self, scaler: Any, outputs: Any) -> None:
        """A script may scale the losses of only some passes."""
        def note(gradient: Tensor) -> None:
            self._scaler = scaler

        for loss in _nested.find(outputs, torch.is_tensor):
            if loss.requires_grad:
                loss.register_hook(note)

    # ---- an all-reduce ----

    def forget_pass(self) -> None:
        self._scaler = self._scale = None

    def assume_pass(self, scaler: Any) -> None:
        """This scaler, or none, has scaled a loss whose pass no hook has seen.
        """
        self._scaler, self._scale = scaler or self._scaler, None
        self._has_searched = True

    def skip_pass(self) -> None:
        """This worker has no pass in an all-reduce, but its scaler will divide
        the sum all the same. A scaler starts with the first loss that it gets.
        """
        self._scale = None
        if self._scaler or self._has_searched:
            return
        self._has_searched = True
        for scaler in python.find_objects(_is_scaler_class):
            if scaler.is_enabled():
                scaler.scale(torch.zeros(1, device=self._parameters[0].device))
                self._scaler = scaler

    def get_scale(self) -> float | None:
        """None if the last pass had no scaler."""
        if self._scaler and self._scale is None:
            self._scale = float(self._scaler.get_scale())
            self.has_backed_off |= self._scale < self._last_scale
            self._last_scale = self._scale
        return self._scale

    def get_divisor(self) -> float:
        """What this worker's push is divided by."""
        if not self._must_keep_scale:
            self.last_divisor = self.get_scale() or 1.0
        return self.last_divisor

    def take_scales(self, scales: list[float | None]) -> None:
        """Those of the members, from the result of an all-reduce."""
        self._others = scales

    def unscale(self, gradient: Tensor) -> None:
        """An older gradient is about to get the sum added, before `rescale`.
        """
        if self.get_divisor() != 1:
            gradient.div_(self.get_divisor())

    def rescale(self, group: Group, present: bytes) -> None:
        """Multiplies the gradients that were read from the sum."""
        if self._must_keep_scale and len(set(self._others)) > 1:
            group.fail("the workers scale their losses differently, which "
                       "ebsp cannot even out for parameters in float16: keep "
                       "the trained parameters in float32, and use autocast")
        if self.get_divisor() != 1:
            pytorch.multiply_all(
                [x.grad for x in itertools.compress(self._parameters, present)
                 if x.grad is not None], self.get_divisor())

    def check_gradients(self) -> None:
        """The others' scalers will leave out a step after an overflow, so a
        worker without one has to. It looks now, because clipping may hide it.
        """
        self._overflowed.clear()
        if self._scaler or not any(self._others):
            return
        flags = {x: _get_values(x.grad).isfinite().all()
                 for x in self._parameters if x.grad is not None}
        self._overflowed = {x for x, is_finite in flags.items()
                            if not is_finite}

    # ---- a step ----

    def begin_step(self, opt: Optimizer) -> None:
        self._left_out.discard(opt)
        if self._overflowed and not self._overflowed.isdisjoint(
                parameters := list_parameters(opt)):
            self._overflowed.difference_update(parameters)
            self.hide_gradients(parameters)
            self._left_out.add(opt)

    def has_left_out(self, opt: Optimizer) -> bool:
        """Whether a scaler of another worker has not called its last step. It
        does call that of a fused optimizer, which then changes nothing."""
        return any(x.param_groups is opt.param_groups
                   and not pytorch.unscales_itself(x) for x in self._left_out)

    def hide_gradients(self, parameters: Sequence[Tensor]) -> None:
        """The step under way leaves alone the parameters without one."""
        self._hidden += [(x, x.grad) for x in parameters]
        for x in parameters:
            x.grad = None

    def end_step(self) -> None:
        while self._hidden:
            parameter, gradient = self._hidden.pop()
            parameter.grad = gradient


def _get_values(gradient: Tensor) -> Tensor:
    return gradient.coalesce().values() if gradient.is_sparse else gradient
