# SPDX-License-Identifier: Apache-2.0
"""Wraps the two functions below PyTorch's cross_entropy and nll_loss. A script
may have imported those by name, and their modules call them, too."""
from __future__ import annotations

import sys
from typing import Any, Callable, NamedTuple, Protocol

import torch
from torch import Tensor

from . import names
from .names import Names, optional, present, wrap

_USUAL_IGNORED = -100
_FEW_LABELS = 512  # Python searches so many sooner than PyTorch


class Divisor(Protocol):
    def weigh(self) -> Any:
        """What each label adds to the divisor, or the sum of that."""

    def is_special(self) -> bool:
        """Whether the divisor may be another than the number of labels."""


class Labels(NamedTuple):
    """The arguments of a loss that decide about its Divisor."""

    target: Any
    weight: Any
    ignored: int

    def weigh(self) -> Any:
        counts = self.target != self.ignored
        if self.weight is None:
            return counts
        return self.weight.float()[self.target.long() * counts] * counts

    def is_special(self) -> bool:
        """The only negative label that a loss accepts is the ignored one, so
        the minimum of many shows in one operation whether there is any."""
        if self.weight is not None or self.ignored != _USUAL_IGNORED:
            return True
        if self.target.ndim == 1 and self.target.numel() <= _FEW_LABELS:
            return _USUAL_IGNORED in self.target.tolist()
        return self.target.numel() > 0 and int(self.target.min()) < 0


# Gets what computes the loss from scores, the scores, and the labels.
Observer = Callable[[Callable[[Tensor], Tensor], Tensor, Labels], Tensor]
# Gets the loss of each label or their sum, and the labels.
Follower = Callable[[Tensor, Labels], Tensor]

_MEAN = 1  # the number of that reduction


def list_names() -> list[Names]:
    return [present(torch, "_C._nn.cross_entropy_loss _C._nn.nll_loss_nd "
                    "_C._functorch.is_functorch_wrapped_tensor"),
            optional("_register_builtin")]


def keep_scriptable(module: Any, name: str) -> None:
    """TorchScript takes this wrapped function for the operator of its name."""
    script = sys.modules.get("torch.jit._builtins")
    if register := getattr(script, "_register_builtin", None):
        register(getattr(module, name), f"aten::{name}")


def _is_plain(x: Any) -> bool:
    """Not a tensor that is being traced, or transformed as by vmap."""
    return (type(x) is Tensor
            and not torch._C._functorch.is_functorch_wrapped_tensor(x))


def watch_means(observe: Observer,
                follow: Follower = lambda terms, _: terms) -> None:
    """The observer computes each mean over labels that are classes. A loss
    with another reduction passes through `follow`."""
    def compute(own: Callable[..., Tensor], *args: Any,
                **options: Any) -> Any:
        if (torch.compiler.is_compiling() or len(args) < 5
                or not (_is_plain(args[0]) and _is_plain(args[1]))
                or args[1].is_floating_point()):
            return own(*args, **options)
        scores, target, weight, reduction, ignored = args[:5]
        labels = Labels(target, weight, ignored)
        if reduction != _MEAN:
            return follow(own(*args, **options), labels)
        return observe(lambda x: own(x, *args[1:], **options), scores, labels)

    names.check("torch", list_names())
    for name in "cross_entropy_loss", "nll_loss_nd":
        wrap(torch._C._nn, name, compute)
        keep_scriptable(torch._C._nn, name)


def zero_if_empty(mean: Tensor, labels: Divisor) -> Tensor:
    """The mean of a share whose labels are all ignored would be NaN."""
    # A checkpoint fails if the pass that repeats the loss saves other tensors
    # than the first, so the one that is saved here is hidden from it.
    with torch.autograd.graph.saved_tensors_hooks(lambda x: x, lambda x: x):
        return torch.where(labels.weigh().any(), mean, torch.zeros_like(mean))
