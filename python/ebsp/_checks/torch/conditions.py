# SPDX-License-Identifier: Apache-2.0
"""Makes passes of PyTorch comparable; see ebsp._checks.comparison."""
from __future__ import annotations

import contextlib
from collections import defaultdict
from typing import Any, Callable, Hashable, Iterator

import torch
from torch import Tensor
from torch.nn import Module

from ... import _nested
from ..._patch import pytorch
from ..comparison import Kind, Precision, Trial

_LEAST = 1e-4  # long sums in float32 may err by that much
# A GPU adds in no fixed order, and may multiply float32 with ten bits (TF32).
_GPU_REPEAT, _GPU_HALF_REPEAT, _GPU_SHIFT = 5e-3, 3e-2, 3e-5
_SHIFT = 8  # units in the last place
# The side to which a pass leans, and a factor that spoils the last bit.
_ERRORS = {Kind.UP: (1, 0.71), Kind.DOWN: (-1, 0.63)}


def multiply(losses: list[Tensor], factor: float) -> list[Tensor]:
    """Leaves out a constant, which a share without labels may have as loss."""
    with torch.enable_grad():
        return [x * factor for x in losses if x.requires_grad]


class Conditions:
    """Gives a sample the same noise in each pass, and the passes UP and DOWN
    other rounding errors. The model stays in training mode."""

    def __init__(self, model: Module, locate: Callable[[], Trial]) -> None:
        self._model, self._locate = model, locate
        # The random tensors of the whole, and how many each pass has drawn.
        self._noise: dict[Hashable, list[Tensor]] = defaultdict(list)
        self._n_drawn: dict[Hashable, int] = defaultdict(int)
        self._epsilon = 0.0  # of the coarsest numbers that a layer has given
        self._is_on_cpu = all(x.device.type == "cpu"
                              for x in model.parameters())

    @contextlib.contextmanager
    def applied(self) -> Iterator[None]:
        def hook(layer: Module, inputs: Any, output: Any) -> Any:
            return _nested.convert(output, self._round,
                                   lambda x: type(x) is not tuple)

        with contextlib.ExitStack() as stack:
            stack.enter_context(pytorch.without_compiler())
            stack.enter_context(pytorch.holding_noise(self._model, self._hold))
            for layer in list_layers(self._model):
                if list(layer.parameters(recurse=False)):
                    stack.enter_context(layer.register_forward_hook(hook))
            yield

    @property
    def precision(self) -> Precision:
        on_gpu = _GPU_HALF_REPEAT if self._epsilon > _LEAST else _GPU_REPEAT
        return Precision(max(self._epsilon, _LEAST),
                         _LEAST if self._is_on_cpu else on_gpu)

    @property
    def factor(self) -> float:
        """Multiplying the loss by it changes the rounding of the backward
        pass. It is exact in 16 bits, and 32 bits do not need it."""
        side, _ = _ERRORS.get(self._locate().kind, (0, 1))
        return 1 if 0 < self._epsilon < _LEAST else 1 + side * 3 / 128

    def _round(self, x: Any) -> Any:
        """Rounds the output of a layer anew. Wide numbers are also shifted,
        because their largest error is rare: a value so near the kink of a ReLU
        that its side depends on the kernel. One of two shifts crosses it."""
        if not (isinstance(x, Tensor) and x.is_floating_point()
                and x.layout is torch.strided and x.element_size() > 1):
            return x
        epsilon = torch.finfo(x.dtype).eps
        self._epsilon = max(self._epsilon, epsilon)
        side, factor = _ERRORS.get(self._locate().kind, (0, 1))
        if not (side and x.numel()):
            return x
        if epsilon > _LEAST:
            return x.mul(factor).div_(factor)
        size = torch.linalg.vector_norm(x.detach()) / x.numel() ** 0.5
        shift = side * size.clamp(max=16) * (  # a mask may be infinite
            _SHIFT * epsilon if self._is_on_cpu else _GPU_SHIFT)
        return x.detach().sign().mul_(shift).add_(x).mul_(factor).div_(factor)

    def _hold(self, call: Hashable, noise: Tensor) -> None:
        trial = self._locate()
        earlier = self._noise[trial.number - trial.kind, call]
        if trial.kind is Kind.WHOLE:
            earlier.append(noise.detach().to("cpu", copy=True))
            return
        i = self._n_drawn[trial.number, call]
        self._n_drawn[trial.number, call] += 1
        # A loop that reads ahead may draw for its next mini-batch.
        is_ahead = trial.rows.start and noise.shape[:1] == (trial.size,)
        if i < len(earlier) and not (
                is_ahead and noise.shape == earlier[i].shape):
            part = _take_part(earlier[i], noise.shape, trial)
            if part.shape == noise.shape:
                noise.data.copy_(part)


def _take_part(whole: Tensor, shape: torch.Size, trial: Trial) -> Tensor:
    """The samples lie along the first axis that has shrunk as their number
    has. Other axes may have lost padding."""
    first = trial.rows.start
    for axis, (before, now) in enumerate(zip(whole.shape, shape)):
        start = 0
        if first and before * len(trial.rows) == now * trial.size:
            start, first = first * before // trial.size, 0
        whole = whole.narrow(axis, start, min(now, before))
    return whole


def list_layers(model: Module) -> list[Module]:
    """Those that take hooks."""
    return [x for x in model.modules()
            if not isinstance(x, torch.jit.ScriptModule)]
