# SPDX-License-Identifier: Apache-2.0
"""Notices a script that computes with a gradient before its all-reduce.

Until then a gradient is only this worker's part: that of its share, or of its
passes of an accumulation. The script may look at it. If it changes it, or goes
on to a pass on the same samples, the run ends as "not checked".
"""
from __future__ import annotations

import contextlib
from types import FrameType
from typing import Any, Callable, Iterable

import torch
from torch import Tensor
from torch.nn import Parameter

from ... import _advice
from ..._group.cuts import Cut
from ..._group.events import Listener
from ..._group.group import Group
from ..._group.passes import Pass, Passes
from ..._patch import accelerate, names, pytorch
from ..._script import get_module, is_library, is_of_script
from ..._state.torch.tensors import as_list
from ..._sync.steps import Steps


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


class ShareGradients:
    """Those that hooks get, and that torch.autograd.grad returns."""

    def __init__(self, report: Callable[[str, str], None],
                 passes: Passes) -> None:
        """`report` is as Group.doubt."""
        self.doubt, self._passes = report, passes
        self._differentiated: Cut | None = None
        pytorch.watch_differentiation(self._note_differentiation)

    def examine(self, cut: Cut, parameters: Iterable[Tensor]) -> None:
        """Comes before a pass that is cut, and that nothing compares."""
        if cut is self._differentiated:
            self._doubt("torch.autograd.grad returns",
                        "differentiate a value for each sample by the inputs, "
                        "with grad_outputs=")
        for parameter in parameters:
            pytorch.wrap_hooks_once(parameter, self._call_hook)

    def _note_differentiation(self, caller: FrameType, outputs: Any,
                              inputs: Any) -> None:
        """One number, or the gradient of a parameter, covers the share. A
        sample's own value has the same gradient by its input as alone."""
        if not is_library(caller) and (
                any(isinstance(x, Tensor) and x.numel() == 1
                    for x in as_list(outputs))
                or any(isinstance(x, Parameter) for x in as_list(inputs))):
            self._differentiated = self._passes.find_in_hand()

    def _call_hook(self, hook: Callable[[Tensor], Any], given: Tensor) -> Any:
        """A new tensor counts even with the same values, because a limit may
        be reached only in a pass that is not examined."""
        def get_gradient() -> Tensor | None:
            return given.grad if isinstance(given, Parameter) else given

        before = _measure(get_gradient())
        result = hook(given)
        if (result is not None and result is not given
                or _was_changed(get_gradient(), before)):
            self._doubt("a hook changes", "change `grad` after backward()")
        return result

    def _doubt(self, use: str, advice: str) -> None:
        if not _advice.is_trainer():
            advice += ", or " + _advice.fit_loop(
                "use `ebsp.windows(loader, N)`")
        self.doubt(f"{use} the gradient of one worker's share", advice)


class PartialGradients(Listener):
    """Those in `grad` while they accumulate, even if nothing is cut."""

    def __init__(self, group: Group, steps: Steps) -> None:
        self._group, self._steps = group, steps
        self._patch = contextlib.ExitStack()
        self._last: Pass | None = None  # that has left them
        self._were_read = self._has_counted = False
        self._measures: dict[Tensor, Tensor] = {}  # by parameter, when read
        names.on_undo(self._patch.close)
        pytorch.watch_clipping(self._before_clipping)
        accelerate.watch_clipping(self._before_clipping)

    def on_backward(self, coming: Pass, losses: Any) -> None:
        self._end(coming)

    def on_accumulation(self, last: Pass | None) -> None:
        if last:
            self._begin(last)
        else:
            self._end()

    def _before_clipping(self) -> None:
        """A worker that lacks its last pass now gets the whole gradients."""
        if self._last and not self._steps.lacks_pass():
            self._note_use()

    def _begin(self, last: Pass) -> None:
        """A patch that stayed would slow down each of ebsp's own reads, which
        costs more than making it anew."""
        self._last, self._were_read = last, False
        with names.until(self._patch):
            pytorch.watch_gradient_reads(self._note_read)

    def _end(self, coming: Pass | None = None) -> None:
        """A further pass on the same samples builds on what the script has
        read, as in adversarial training."""
        if not self._last:
            return
        self._patch.close()
        if self._were_read and coming and coming.cut is self._last.cut:
            self._note_use()
        while self._measures:
            parameter, before = self._measures.popitem()
            if _was_changed(parameter.grad, before):
                self._note_use()
        self._last = None

    def _note_use(self) -> None:
        self._group.doubt(
            "the script uses gradients while they accumulate",
            "each worker has only its own; change them just before the "
            "step (under Lightning in on_before_optimizer_step), or train "
            "without gradient accumulation", can_check=False)

    def _note_read(self, reader: FrameType, parameter: Tensor) -> None:
        if is_of_script(get_module(reader)):
            self._were_read = True
            if parameter not in self._measures:
                self._measures[parameter] = _measure(parameter.grad)
            if not self._has_counted:
                self._has_counted = True
                self._group.count_watched()
