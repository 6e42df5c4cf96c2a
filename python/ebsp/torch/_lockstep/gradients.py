# SPDX-License-Identifier: Apache-2.0
"""Exchanges gradients when the outermost backward pass ends.

While a parameter's gradient is not exchanged, `grad` holds only this worker's
new part, and what it held before is set aside. So only what is new travels,
and afterwards `grad` is what it would be alone.
"""
from __future__ import annotations

from collections import deque
from typing import Any, Callable, Sequence

import torch
from torch import Tensor

from ... import _abi
from ..._error import Error
from ..._libraries.pytorch import get_version, wrap_backward
from ..._lockstep.group import Group, Result
from ..._lockstep.steps import Steps
from .._memory import Mapped
from .._table import as_real
from .tensors import Tensors

_EARLY_FLOATS = 1 << 18  # that are sent together during a pass


class Gradients:
    def __init__(self, group: Group, steps: Steps, tensors: Tensors,
                 memory: Mapped,
                 before_pass: Sequence[Callable[[], None]]) -> None:
        self._group, self._steps = group, steps
        self._tensors, self._memory = tensors, memory
        self._before_pass = before_pass
        self._parameters = tensors.trained
        self._early = _EarlySender(group, tensors, memory)
        self._aside: dict[int, Tensor] = {}
        # The parameters with a new gradient, with its tensor and version.
        self._new: dict[int, tuple[Tensor, int]] = {}
        self._scale = 0.0  # that the new gradients are to be multiplied by
        self._is_in_pass = False
        self.n_exchanges = 0

    def watch(self) -> None:
        wrap_backward(self._backward)

    def find_unexchanged(self) -> set[Tensor]:
        return {self._parameters[i] for i in self._new
                if self._parameters[i].grad is not None}

    def _backward(self, own: Any, *args: Any, **options: Any) -> None:
        if self._is_in_pass or not self._steps.takes_part():
            own(*args, **options)
            return
        try:
            self._tensors.check_step()
        except Error as error:
            self._group.fail(str(error))
        for listener in self._before_pass:
            listener()
        scale = self._steps.begin_pass()
        self._set_aside()
        earlier = self._prepare(scale)
        keeps = self._steps.keeps_gradients()
        self._early.begin(self._steps.is_last_pass and scale > 0 and not keeps)
        self._is_in_pass = True
        try:
            own(*args, **options)
        finally:
            self._is_in_pass = False
            has_reached = self._note_new(earlier)
        if has_reached:
            self._steps.end_pass()
            if self._steps.exchanges_after_pass:
                (self._keep if keeps else self._exchange)()

    def combine(self) -> None:
        """Exchanges at the end of a window, also without any pass."""
        self._set_aside()
        (self._keep if self._steps.keeps_gradients() else self._exchange)()

    def _set_aside(self) -> None:
        for i, parameter in enumerate(self._parameters):
            gradient = parameter.grad
            if i in self._new and self._was_zeroed(i, gradient):
                del self._new[i]
                self._aside.pop(i, None)
            if gradient is not None and i not in self._new:
                self._aside[i], parameter.grad = gradient, None
        if not self._new:
            self._scale = 0.0
            self._steps.discard_passes()

    def _was_zeroed(self, i: int, gradient: Tensor | None) -> bool:
        """The script may discard what it has accumulated under no_sync."""
        if gradient is None:
            return True
        seen, version = self._new[i]
        return (gradient is seen and get_version(gradient) != version
                and not gradient.is_sparse and not gradient.any())

    def _prepare(self, scale: float) -> dict[int, Tensor | None] | None:
        """Autograd adds the pass to the new gradients as it is, so these get
        its scale. Before a pass that does not count they are taken away and
        returned."""
        earlier = {i: self._parameters[i].grad for i in self._new}
        if scale == 0 or self._scale == 0:
            for i in earlier:
                self._parameters[i].grad = None
        elif scale != self._scale:
            with torch.no_grad():
                for gradient, _ in self._new.values():
                    gradient.mul_(self._scale / scale)
        self._scale = scale or self._scale
        return earlier if scale == 0 and self._scale else None

    def _note_new(self, earlier: dict[int, Tensor | None] | None) -> bool:
        """Returns whether any parameter has a new gradient."""
        self._new.clear()
        for i, parameter in enumerate(self._parameters):
            if earlier is not None:
                parameter.grad = earlier.get(i)
            gradient = parameter.grad
            if gradient is not None:
                self._new[i] = gradient, get_version(gradient)
            elif i in self._aside:
                parameter.grad = self._aside.pop(i)
        return bool(self._new)

    def _keep(self) -> None:
        """In place of an exchange: the gradient is that of the own share."""
        factor = self._steps.keep_gradients(self._scale)
        self.n_exchanges += 1
        with torch.no_grad():
            for gradient, _ in self._new.values():
                if factor == 0:  # a stand-in, which may be NaN
                    gradient.zero_()
                elif factor != 1:
                    gradient.mul_(factor)
            self._put_back()

    def _exchange(self) -> None:
        tensors, n = self._tensors, len(self._parameters)
        present = bytearray(len(tensors.entries))
        sent, flags = self._early.end()
        values = {}
        if self._scale:
            values = {i: gradient for i, (gradient, _) in self._new.items()}
            values.update((i, level.get())
                          for i, level in enumerate(tensors.buffers, n)
                          if level.has_changed())
        for i in values:
            present[i] = True
        self._memory.write({i: x if x.is_sparse else as_real(x)
                            for i, x in values.items() if i not in sent})
        self._memory.finish()
        result = self._steps.exchange(bytes(present), self._scale, flags)
        self.n_exchanges += 1
        with torch.no_grad():
            if result.counts:
                self._take_gradients(result)
                self._take_levels(result)
            self._put_back()
        self._memory.finish()

    def _take_gradients(self, result: Result) -> None:
        targets = {}
        for i, parameter in enumerate(self._parameters):
            gradient = parameter.grad
            if not result.present[i]:
                if i in self._new:
                    parameter.grad = None
                continue
            if gradient is not None and i not in self._new:
                self._aside[i], gradient = gradient, None
            if (gradient.is_sparse if gradient is not None
                    else parameter in self._tensors.sparse):
                parameter.grad = self._memory.read_sparse(result.sum, i,
                                                          parameter)
                continue
            if gradient is None:
                parameter.grad = gradient = torch.empty_like(parameter)
            targets[i] = as_real(gradient)
        self._memory.read(result.sum, targets)
        if result.factor != 1:
            for parameter, is_there in zip(self._parameters, result.present):
                if is_there and parameter.grad is not None:
                    parameter.grad.mul_(result.factor)

    def _take_levels(self, result: Result) -> None:
        views, n = self._memory.views(result.sum), len(self._parameters)
        targets = {}
        for i, level in enumerate(self._tensors.buffers, n):
            if not result.present[i]:
                continue
            own = level.get()
            if level.is_statistic:
                targets[i] = own.data
                continue
            if not torch.allclose(own.float().cpu(), views[i], equal_nan=True):
                own.data.copy_(views[i])
                self._group.warn(
                    f'the buffer "{level.name}" depends on a worker\'s own '
                    "samples, and all take its mean: that is right for a "
                    "running average, but not for a queue or a maximum")
            level.remember()
        self._memory.read(result.sum, targets)

    def _put_back(self) -> None:
        for i, before in self._aside.items():
            parameter = self._parameters[i]
            new = parameter.grad
            if new is None:
                parameter.grad = before
            elif before.is_sparse and not new.is_sparse:
                new.add_(before)
            else:
                parameter.grad = before.add_(new)
        self._aside.clear()
        self._new.clear()


class _EarlySender:
    """Sends gradients over a connection while the pass computes others."""

    def __init__(self, group: Group, tensors: Tensors, memory: Mapped) -> None:
        self._group, self._memory = group, memory
        self._parameters = tensors.trained
        self._hooks: dict[int, object] = {}
        self._is_on = False
        self._has_repeats = False  # a pass adds to a gradient more than once
        self._ready: dict[int, Tensor] = {}
        self._n_floats = 0  # of these
        self._written: set[int] = set()
        self._copying: deque[tuple[list[int], Callable[[], bool]]] = deque()

    def begin(self, is_wanted: bool) -> None:
        self._ready.clear()
        self._is_on = (is_wanted and self._group.is_remote
                       and not self._has_repeats)
        if self._is_on and len(self._hooks) < len(self._parameters):
            for i, parameter in enumerate(self._parameters):
                if i not in self._hooks and parameter.requires_grad:
                    self._hooks[i] = self._hook(i, parameter)

    def end(self) -> tuple[set[int], int]:
        """The tensors that are in the push already; flags for the call."""
        written, self._written = self._written, set()
        is_stale = bool(written) and not self._is_on
        self._ready.clear()
        self._copying.clear()
        self._is_on, self._n_floats = False, 0
        return (set(), _abi.COLLECT_RESEND) if is_stale else (written, 0)

    def _hook(self, i: int, parameter: Any) -> object:
        def on_gradient(*_: object) -> None:
            if self._is_on:
                self._add(i)

        if hasattr(parameter, "register_post_accumulate_grad_hook"):
            return parameter.register_post_accumulate_grad_hook(on_gradient)
        with torch.enable_grad():
            node = parameter.expand_as(parameter).grad_fn.next_functions[0][0]
        node.register_hook(on_gradient)
        return node  # which lives only while something refers to it

    def _add(self, i: int) -> None:
        gradient = self._parameters[i].grad
        if i in self._written:
            self._is_on, self._has_repeats = False, True
        if not self._is_on or gradient is None or gradient.is_sparse:
            return
        self._ready[i] = as_real(gradient)
        self._n_floats += gradient.numel()
        if self._n_floats >= _EARLY_FLOATS:
            self._memory.write(self._ready)
            self._copying.append((list(self._ready), self._memory.mark()))
            self._written.update(self._ready)
            self._ready, self._n_floats = {}, 0
        while self._copying and self._copying[0][1]():
            self._group.client.send_early(self._copying.popleft()[0])
