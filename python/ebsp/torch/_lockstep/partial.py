# SPDX-License-Identifier: Apache-2.0
"""Notices a script that computes with a gradient before its exchange.

Until then a gradient is only this worker's part: that of its share, or of its
passes of an accumulation. The script may look at it, and a hook may mask or
scale it. After any other use the run ends as "not checked".
"""
from __future__ import annotations

import contextlib
import functools
import math
from types import FrameType
from typing import Any, Callable, Iterable

import torch
from torch import Tensor
from torch.nn import Parameter

from ... import _advice
from ..._libraries import names, pytorch
from ..._libraries.taint import Taint
from ..._lockstep.cuts import Cut
from ..._lockstep.group import Group
from ..._lockstep.passes import Pass
from ..._lockstep.run import LockstepRun
from ..._objects import mark
from ..._script import get_module, is_library, is_of_script
from .tensors import as_list

# Operations that are linear in their first operand, or read only its shape.
_LINEAR = set("clone contiguous detach dim div get getitem idiv imul itruediv "
              "mul neg reshape rmul size truediv view zero zeros_like".split())
_FILLS = {"fill", "index_fill", "masked_fill", "setitem"}  # linear with a 0


def _measure(gradient: Tensor | None) -> Tensor:
    """Unlike a tensor's version, this shows a change through `data`."""
    if gradient is None:
        return torch.zeros(2)
    x = gradient.detach()
    x = x.coalesce().values() if x.is_sparse else x
    x = torch.view_as_real(x.resolve_conj()) if x.is_complex() else x.float()
    return torch.stack([x.sum(), torch.linalg.vector_norm(x)]).nan_to_num()


def _was_changed(gradient: Tensor | None, before: Tensor) -> bool:
    """To discard all parts is the same as to discard their sum."""
    now = _measure(gradient).tolist()
    return any(now) and now != before.tolist()


def _is_linear(name: str, operands: list[Any],
               is_gradient: Callable[[Any], bool]) -> bool:
    """A text or a type among the operands may ask for rounding."""
    places = [i for i, x in enumerate(operands) if is_gradient(x)]
    if any(isinstance(x, (str, torch.dtype)) for x in operands):
        return False
    if name in _FILLS:
        return places == [0, len(operands) - 1] or (
            places == [0] and not torch.as_tensor(operands[-1]).any())
    return name in _LINEAR and places == [0] or name == "mul" and places == [1]


class ShareGradients:
    """Those that hooks get, and that torch.autograd.grad returns."""

    def __init__(self, run: LockstepRun) -> None:
        self._run, self._group = run, run.group
        self._differentiated: Cut | None = None
        self._n_differentiated = 0  # mini-batches
        self._moment = Tensor()  # computed at the first call for that cut
        self._returned = Taint(self._see_returned)
        self._precedes_pass = self._is_used = False
        self._hooked = Taint(self._see_hooked)
        # The constants of the hook under way; None if it is not linear.
        self._constants: list[object] | None = None
        self._first_constants: dict[tuple[int, int], object] = {}
        pytorch.watch_differentiation(self._note_differentiation)
        names.on_undo(self._returned.clear)

    def examine(self, cut: Cut, losses: Any,
                parameters: Iterable[Tensor]) -> None:
        """Comes before a pass that is cut, and that nothing compares. A loss
        that is newer than a gradient may have a plain number from it."""
        if cut is self._differentiated:
            self._precedes_pass = True
            if self._is_used or not all(pytorch.is_older(x, self._moment)
                                        for x in as_list(losses)):
                self._note_use()
        for x in parameters:
            pytorch.wrap_hooks_once(x, functools.partial(self._call_hook,
                                                         id(x)))

    def _note_differentiation(self, caller: FrameType, outputs: Any,
                              inputs: Any, gradients: Any) -> None:
        """One number, or the gradient of a parameter, covers the share. A
        sample's own value has the same gradient by its input as alone."""
        cut = self._run.passes.find_in_hand()
        if not cut or cut.count == cut.n_rows or is_library(caller) or not (
                any(isinstance(x, Tensor) and x.numel() == 1
                    for x in as_list(outputs))
                or any(isinstance(x, Parameter) for x in as_list(inputs))):
            return
        if cut is not self._differentiated:
            self._differentiated = cut
            self._n_differentiated += 1
            self._returned.clear()
            with torch.enable_grad():
                self._moment = -torch.zeros(0, requires_grad=True)
        # A trainer compares gradients, and ever fewer others are followed.
        self._is_used |= self._run.has_trainer
        if not self._is_used and math.log2(self._n_differentiated) % 1 == 0:
            self._returned.add(gradients)

    def _see_returned(self, name: str, operands: list[Any]) -> None:
        """What is only logged meets no other tensor."""
        if not all(map(self._returned.has, filter(torch.is_tensor, operands))):
            self._note_use()

    def _note_use(self) -> None:
        self._is_used = True
        self._returned.clear()
        if self._precedes_pass:
            self._doubt("torch.autograd.grad returns",
                        "differentiate a value for each sample by the inputs, "
                        "with grad_outputs=")

    def _call_hook(self, owner: int, hook: Callable[[Tensor], Any],
                   given: Tensor) -> Any:
        """A linear map gives the same on the parts as on their sum, unless it
        varies with the share. Any other counts even with the same values,
        because a limit may be reached only in a pass that is not examined."""
        def get_gradient() -> Tensor | None:
            return given.grad if isinstance(given, Parameter) else given

        before, self._constants = _measure(get_gradient()), []
        self._hooked.add(given)
        try:
            result = hook(given)
            new = given if result is None else result
            is_linear = self._hooked.has(new) and bool(self._constants)
        finally:
            self._hooked.clear()
        first = self._first_constants.setdefault((owner, id(hook)),
                                                 self._constants)
        if not (is_linear and first == self._constants) and (
                new is not given or _was_changed(get_gradient(), before)):
            self._doubt("a hook changes", "change `grad` after backward()")
        return result

    def _see_hooked(self, name: str, operands: list[Any]) -> None:
        if self._constants is None or not _is_linear(name, operands,
                                                     self._hooked.has):
            self._constants = None
        else:
            self._constants += name, *(
                (mark(x), _measure(x).tolist()) if isinstance(x, Tensor)
                else repr(x) for x in operands if not self._hooked.has(x))

    def _doubt(self, use: str, advice: str) -> None:
        self._group.doubt(f"{use} the gradient of one worker's share",
                          f"{advice}, or {_advice.WINDOWS}")


class PartialGradients:
    """Those in `grad` while they accumulate, even if nothing is cut."""

    def __init__(self, group: Group) -> None:
        self._group = group
        self._patch = contextlib.ExitStack()
        self._last: Pass | None = None  # that has left them
        self._were_read = self._has_counted = False
        self._measures: dict[Tensor, Tensor] = {}  # by parameter, when read
        names.on_undo(self._patch.close)

    def begin(self, last: Pass) -> None:
        """A patch that stayed would slow down each of ebsp's own reads, which
        costs more than making it anew."""
        self._last, self._were_read = last, False
        with names.until(self._patch):
            pytorch.watch_gradient_reads(self._note_read)

    def end(self, coming: Pass | None = None) -> None:
        """A further pass on the same samples builds on what the script has
        read, as in adversarial training."""
        if not self._last:
            return
        self._patch.close()
        if self._were_read and coming and coming.cut is self._last.cut:
            self.note_use()
        while self._measures:
            parameter, before = self._measures.popitem()
            if _was_changed(parameter.grad, before):
                self.note_use()
        self._last = None

    def note_use(self) -> None:
        if self._last:
            self._group.doubt(
                "the script uses gradients while they accumulate",
                "until the step each worker has only its own; change them "
                "only before the step (under Lightning in "
                "on_before_optimizer_step), and train without accumulation if "
                "a second pass depends on them", can_check=False)

    def _note_read(self, reader: FrameType, parameter: Tensor) -> None:
        if is_of_script(get_module(reader)):
            self._were_read = True
            if parameter not in self._measures:
                self._measures[parameter] = _measure(parameter.grad)
            if not self._has_counted:
                self._has_counted = True
                self._group.count_watched()
