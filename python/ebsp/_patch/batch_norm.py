# SPDX-License-Identifier: Apache-2.0
"""Wraps the function below PyTorch's batch_norm. Every BatchNorm calls it,
also a subclass with a `forward` of its own."""
from __future__ import annotations

from typing import Any, Callable, NamedTuple

import torch
import torch.nn.functional as functional
from torch import Tensor

from . import names
from .losses import keep_scriptable
from .names import Names, present, wrap
from .pytorch import uncompiled


class Call(NamedTuple):
    """The arguments of a call that asks for the statistics of its input."""

    x: Tensor
    weight: Tensor | None
    bias: Tensor | None
    running_mean: Tensor | None
    running_var: Tensor | None
    momentum: float
    eps: float


def list_names() -> list[Names]:
    return [present(torch, "batch_norm batch_norm_update_stats "
                    "native_batch_norm ops.aten.native_batch_norm_backward "
                    "_C._are_functorch_transforms_active")]


def differentiate(*args: Any) -> Any:
    """The backward pass of native_batch_norm."""
    return torch.ops.aten.native_batch_norm_backward(*args)


def _is_traced(x: Any) -> bool:
    return (torch.compiler.is_compiling() or torch.jit.is_tracing()
            or torch._C._are_functorch_transforms_active()
            or not isinstance(x, Tensor) or x.is_meta
            or type(x).__torch_dispatch__ is not Tensor.__torch_dispatch__)


def replace(normalize: Callable[[Call], Tensor | None],
            breaks_graphs: bool) -> None:
    """Where `normalize` returns None, PyTorch computes. Compiled code calls it
    only with `breaks_graphs`."""
    def compute(own: Callable[..., Tensor], *args: Any, **options: Any) -> Any:
        if len(args) < 8 or not args[5] or _is_traced(args[0]):
            return own(*args, **options)
        call = Call(*args[:5] + args[6:8])
        # Libraries standardize weights or single samples in this way.
        is_single = call.running_mean is None and len(call.x) == 1
        y = None if is_single else normalize(call)
        return own(*args, **options) if y is None else y

    names.check("torch", list_names())
    wrap(torch, "batch_norm", compute)
    keep_scriptable(torch, "batch_norm")
    if breaks_graphs:
        plain = functional.batch_norm
        names.assign(functional, "batch_norm", uncompiled(plain))
        vars(functional.batch_norm)["__prepare_scriptable__"] = lambda: plain
