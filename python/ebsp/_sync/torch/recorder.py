# SPDX-License-Identifier: Apache-2.0
"""Takes the gradient of a test's pass, which the run does not see."""
from __future__ import annotations

import contextlib
import functools
from typing import Any, Iterator, Mapping

import torch
from torch import Tensor

from ..._device.memory import download
from ..._patch import pytorch
from ..._state.torch.table import as_real
from ..._state.torch.tensors import as_list
from . import nodes

_WIDTH = 251  # of a projection; a prime, so that no matrix has such rows
_N_PIECES, _LEAST_PIECE = 32, 1 << 19  # in which a tensor is projected


@functools.lru_cache(maxsize=256)
def _draw_signs(n: int, device: torch.device) -> Tensor:
    with torch.inference_mode(False):
        bits = torch.empty(n, dtype=torch.float32, device="cpu").random_(
            2, generator=torch.Generator().manual_seed(0))
        return (2 * bits - 1).to(device)


def _project_on_device(gradient: Tensor) -> Tensor:
    if gradient.is_sparse:
        gradient = gradient.cpu().to_dense()
    x = as_real(gradient)
    if x.numel() <= _WIDTH:
        return x.flatten().to(torch.promote_types(x.dtype, torch.float32),
                              copy=True)
    pieces = x.chunk(min(x.numel() // _LEAST_PIECE + 1, _N_PIECES))
    counts = [-(-piece.numel() // _WIDTH) for piece in pieces]
    total = torch.zeros(_WIDTH, dtype=torch.float32, device=x.device)
    for piece, signs in zip(pieces,
                            _draw_signs(sum(counts), x.device).split(counts)):
        rows = total.new_zeros(len(signs), _WIDTH)
        rows.view(-1)[:piece.numel()].view(piece.shape).copy_(piece)
        total += rows.mul_(signs[:, None]).sum(0)
    return total


def project(gradient: Tensor) -> Any:
    """A few sums of its numbers with random signs, in main memory. That is
    linear, and keeps the norm to about 5 %."""
    return _project_on_device(gradient).cpu().double()


class Recorder:
    """Keeps only projections, and leaves `grad` as it was. A reentrant
    checkpoint rules out torch.autograd.grad."""

    def __init__(self, parameters: Mapping[str, Tensor],
                 factor: float = 1) -> None:
        """The gradients will be `factor` times too large."""
        self._parameters, self._factor = parameters, factor
        self.gradient: dict[str, Any] = {}
        self._stack = contextlib.ExitStack()
        self._leaves: set[Tensor] = set()
        self._depth = 0
        self._taken: list[tuple[str, Tensor]] = []  # still on their devices
        # Beside older gradients a new one is dropped when the next comes, and
        # the two largest old ones of each device make room for these two.
        older = sorted((x.grad for x in parameters.values()
                        if x.grad is not None), key=torch.numel)
        self._older: list[Tensor] = []
        for device in {x.device for x in older}:
            self._older += [x for x in older if x.device == device][-2:]
        self._last: Tensor | None = None  # that has got a gradient

    @contextlib.contextmanager
    def recording(self) -> Iterator[None]:
        with self._stack, pytorch.replacing_backward(self._backward):
            x: Any
            for name, x in self._parameters.items():
                if x.requires_grad:
                    self._set_aside(x)
                    self._stack.enter_context(x.register_hook(
                        functools.partial(self._take, name, x)))
            for gradient in self._older:
                self._stack.enter_context(_in_main_memory(gradient))
            self._stack.callback(self._drop_last)  # before those come back
            yield
        for name, x in download(self._taken):
            self._add(name, x.double() / self._factor)

    def _set_aside(self, leaf: Tensor) -> None:
        if leaf not in self._leaves:
            self._leaves.add(leaf)
            self._stack.enter_context(pytorch.without_gradient(leaf))

    def _begin_pass(self, losses: list[Tensor]) -> list[Tensor]:
        """Returns the tensors at which an outermost pass begins."""
        return losses

    def _backward(self, own: Any, tensors: Any, *args: Any,
                  **options: Any) -> None:
        if not self._depth:
            tensors = self._begin_pass(as_list(tensors))
        for leaf in nodes.list_leaves(as_list(tensors)):
            if not self._depth or isinstance(leaf, torch.nn.Parameter):
                self._set_aside(leaf)
        self._depth += 1
        own(tensors, *args, **options)
        self._depth -= 1

    def _take(self, name: str, parameter: Tensor,
              gradient: Tensor | None) -> None:
        self._drop_last()
        self._last = parameter
        if gradient is not None:
            self._taken.append((name, _project_on_device(gradient)))

    def _drop_last(self) -> None:
        if self._older and self._last is not None:
            self._last.grad = None

    def _add(self, name: str, x: Tensor) -> None:
        self.gradient[name] = self.gradient.get(name, 0) + x


@contextlib.contextmanager
def _in_main_memory(x: Tensor) -> Iterator[None]:
    device = x.device
    if x.is_cuda and not x.is_sparse and pytorch.owns_memory(x):
        x.data = x.data.cpu()
    try:
        yield
    finally:
        x.data = x.data.to(device)
