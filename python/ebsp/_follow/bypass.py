# SPDX-License-Identifier: Apache-2.0
"""Takes the wrappers off the modules of a worker that is alone.

It skips and splits no call, and its loader shows where each mini-batch begins.
The wrappers come back when another worker does, or when the script turns to
anything but these mini-batches.
"""
from __future__ import annotations

import contextlib
from typing import Callable

from torch.nn import Module

from .._patch import loops, names, pytorch
from . import readings

# A change of Module takes as long as the wrappers do in some steps, so it
# waits for so many mini-batches in a row.
_QUIET = 16


class Bypass:
    def __init__(self) -> None:
        self.is_on = False
        self._n_quiet = 0
        self._patches = contextlib.ExitStack()

    def watch(self, wrap_modules: Callable[[], None]) -> None:
        self._wrap_modules = wrap_modules
        names.on_undo(self._remove_patches)
        self._wrap()

    def _wrap(self) -> None:
        with names.until(self._patches):
            self._wrap_modules()
        self._wrapper = Module.__call__

    def _remove_patches(self) -> None:
        self._patches.close()
        self.is_on = False

    def count_batch(self, is_alone: bool) -> None:
        """The loop takes a mini-batch from its loader. Compiled code keeps the
        wrappers, which it has traced away, or it would be compiled again."""
        if not is_alone:
            self.end()
            return
        self._n_quiet += 1
        if self._n_quiet == _QUIET and Module.__call__ is self._wrapper and (
                not (pytorch.has_compiled() or loops.is_in_module())):
            self._remove_patches()
            self.is_on = True
            with names.until(self._patches):
                names.precede(Module, "eval", self._note_evaluation)

    def _note_evaluation(self, _: Module) -> None:
        if readings.is_of_loop():
            self.end_between_calls()

    @property
    def hides_call(self) -> bool:
        """Whether a call is under way that the wrappers have not seen."""
        return self.is_on and loops.is_in_module()

    def end_between_calls(self) -> None:
        """Within a call, its layers would pass for calls of the script."""
        if not self.hides_call:
            self.end()

    def end(self) -> None:
        self._n_quiet = 0
        if self.is_on:
            self._remove_patches()
            self._wrap()
