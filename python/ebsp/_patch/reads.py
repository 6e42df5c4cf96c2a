# SPDX-License-Identifier: Apache-2.0
"""Wraps the methods by which the numbers of a tensor become Python's."""
from __future__ import annotations

import sys
from functools import partial
from types import CodeType, FrameType
from typing import Any, Callable, Container

from torch import Tensor
from torch.compiler import is_compiling

from . import names
from .pytorch import uncompiled

_METHODS = ("item tolist numpy is_nonzero equal allclose __array__ __bool__ "
            "__contains__ __float__ __format__ __index__ __int__ __repr__"
            ).split()

# Gets the method's name, its caller and the call, and returns the result.
Observe = Callable[[str, FrameType, "partial[Any]"], Any]


def wrap(observe: Observe, ignored: Container[CodeType]) -> None:
    """The reads of `ignored` code cost next to nothing more, since an
    optimizer may make one for each parameter. A mode of torch.overrides would
    slow down every operation."""
    observe = uncompiled(observe)

    def patch(name: str, own: Callable[..., Any]) -> Any:
        @names.wraps(own)
        def read(*args: Any, **options: Any) -> Any:
            caller = not is_compiling() and sys._getframe().f_back
            if not caller or caller.f_code in ignored:
                return own(*args, **options)
            return observe(name, caller, partial(own, *args, **options))

        frames = sys.modules.get("torch._dynamo.eval_frame")
        getattr(frames, "skip_code", id)(read.__code__)
        return read

    for name in _METHODS:
        names.assign(Tensor, name, patch(name, getattr(Tensor, name)))
