# SPDX-License-Identifier: Apache-2.0
"""Adds generators, and copies of the model or of its layers, to ../kinds.py.
"""
from __future__ import annotations

import copy
import functools
from typing import Any

import torch
from torch import Tensor
from torch.nn import Module

from ..._patch.pytorch import plain_name
from .. import kinds
from .anatomy import is_dense
from .table import list_devices
from .values import HOST


def _describe(x: Module) -> Any:
    return repr(x), [(name, y.dtype) for name, y in x.named_parameters()]


class Kinds(kinds.Kinds):
    def __init__(self, whole: Module) -> None:
        self._whole = whole

    @functools.cached_property
    def _modules(self) -> dict[str, Module]:
        return {plain_name(name): x for name, x in self._whole.named_modules()}

    @functools.cached_property
    def _addresses(self) -> set[int]:
        tensors = *self._whole.parameters(), *self._whole.buffers()
        return {x.data_ptr() for x in tensors if is_dense(x) and x.numel()}

    def name(self, x: Any) -> str | None:
        if (isinstance(x, Module) and x in self._whole.modules()
                or isinstance(x, Tensor) and is_dense(x)
                and x.data_ptr() in self._addresses):
            return kinds.OF_MODEL
        return super().name(x)

    def write_recipe(self, x: Any) -> list[Any] | None:
        if isinstance(x, torch.Generator):
            return ["generator", x.device == HOST]
        if not isinstance(x, Module):
            return super().write_recipe(x)
        for name, own in self._modules.items():
            if own is x:
                return ["layer", name]
        for name, own in self._modules.items():
            if type(own) is type(x) and _describe(own) == _describe(x):
                is_moved = (list_devices(x.parameters()) == [HOST]
                            != list_devices(own.parameters()))
                return ["copy", name, is_moved,
                        [y.training for y in x.modules()],
                        [y.requires_grad for y in x.parameters()]]
        return None

    def make_generator(self, is_of_host: bool) -> torch.Generator:
        return torch.Generator(HOST if is_of_host
                               else list_devices(self._whole.parameters())[0])

    def make_layer(self, name: str) -> Module:
        return self._modules[name]

    def make_copy(self, name: str, is_moved: bool, modes: list[bool],
                  are_trained: list[bool]) -> Module:
        new = copy.deepcopy(self._modules[name])
        for module, mode in zip(new.modules(), modes):
            module.training = mode
        for parameter, is_trained in zip(new.parameters(), are_trained):
            parameter.requires_grad_(is_trained)
        return new.cpu() if is_moved else new
