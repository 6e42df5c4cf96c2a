# SPDX-License-Identifier: Apache-2.0
"""Reports what a script does with certain tensors.

Such a tensor changes its class in place. So it keeps its identity and its
graph, and is a plain tensor again at no cost. A mode of PyTorch would slow
down all other tensors, and make torch.compile compile its functions again.
"""
from __future__ import annotations

import functools
import sys
from types import FunctionType
from typing import Any, Callable, Protocol

import torch
from torch import Tensor
from torch.compiler import is_compiling

from . import names

_Function = Callable[..., Any]

# These methods give the values of a tensor to Python or to other libraries.
_READS = ("item tolist numpy data_ptr storage untyped_storage __array__ "
          "__bool__ __complex__ __contains__ __deepcopy__ __dlpack__ "
          "__float__ __format__ __index__ __int__ __reduce_ex__ __repr__"
          ).split()


class Observer(Protocol):
    is_hidden: bool  # all tensors are plain at present

    def operate(self, function: _Function, args: Any, options: Any) -> Any:
        """Calls the function, with plain tensors."""

    def read(self, x: Tensor, function: Callable[[], Any]) -> Any:
        """Makes it a plain tensor, and calls the function that reads it."""


_observers: list[Observer] = []  # of compiled functions


def make_class(observer: Observer) -> type:
    def make_read(name: str) -> _Function:
        def read(x: Tensor, *args: Any, **options: Any) -> Any:
            return observer.read(x, lambda: getattr(x, name)(*args, **options))

        return read

    def operate(kind: type, function: _Function, types: Any, args: Any = (),
                options: Any = None) -> Any:
        return observer.operate(function, args, options or {})

    return type("Tensor", (Tensor,), {
        "__torch_function__": classmethod(operate),
        **{name: make_read(name) for name in _READS}})


def set_class(x: Tensor, kind: type) -> None:
    x.__class__ = kind


def watch_compiled(observer: Observer) -> None:
    """Each call of a compiled function counts as one operation."""
    _observers.append(observer)
    names.on_undo(lambda: _observers.remove(observer))


def wrap_compiler() -> None:
    """This comes before the script compiles anything. A tensor of another
    class would make the compiler compile a function again."""
    def make(own: _Function, *args: Any, **options: Any) -> Any:
        compiled = own(*args, **options)
        if is_compiling() or not (args and type(compiled) is FunctionType):
            return compiled

        @functools.wraps(compiled)
        def call(*args: Any, **options: Any) -> Any:
            if is_compiling() or not _observers or _observers[-1].is_hidden:
                return compiled(*args, **options)
            return _observers[-1].operate(compiled, args, options)

        frames = sys.modules.get("torch._dynamo.eval_frame")
        getattr(frames, "skip_code", id)(getattr(call, "__code__"))
        return call

    names.wrap(torch, "compile", make)
