# SPDX-License-Identifier: Apache-2.0
"""Follows what a script computes from some tensors.

For a while these have a subclass, which PyTorch tells of each operation. The
operation itself gets plain tensors, so it computes, prints and saves as ever.
"""
from __future__ import annotations

import weakref
from typing import Any, Callable

from torch import Tensor

from .. import _nested


class Taint:
    def __init__(self, see: Callable[[str, list[Any]], None]) -> None:
        """`see` gets the name and the operands of each operation."""
        self._see = see
        self._kind = type("Tensor", (Tensor,), {
            "__torch_function__": classmethod(
                lambda _, *args, **options: self._call(*args, **options))})
        self._tensors: weakref.WeakValueDictionary[int, Tensor] = (
            weakref.WeakValueDictionary())

    def has(self, x: object) -> bool:
        return type(x) is self._kind

    def add(self, values: Any) -> None:
        for x in _nested.walk(values):
            if type(x) is Tensor:
                x.__class__, self._tensors[id(x)] = self._kind, x

    def clear(self) -> None:
        for x in self._tensors.values():
            x.__class__ = Tensor
        self._tensors.clear()

    def _call(self, function: Any, types: Any, args: Any = (),
              kwargs: Any = None) -> Any:
        operands = [x for x in _nested.walk((args, kwargs or {}))
                    if not _nested.is_container(x)]
        tainted = list(filter(self.has, operands))
        for x in tainted:
            x.__class__ = Tensor
        try:
            result = function(*args, **kwargs or {})
        finally:
            self.add(tainted)
        self._see(getattr(function, "__name__", "").strip("_"), operands)
        if self._tensors:  # else `see` has seen enough
            self.add(result)
        return result
