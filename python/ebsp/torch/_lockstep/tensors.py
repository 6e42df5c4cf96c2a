# SPDX-License-Identifier: Apache-2.0
"""Sorts the tensors of a model: trained, running statistic, or constant."""
from __future__ import annotations

from typing import NoReturn, Sequence

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm, _NormBase
from torch.optim import Optimizer

from ... import _abi
from ..._client import Entry
from ..._error import Error
from .._dealt.table import plain_name


def as_real(tensor: Tensor) -> Tensor:
    """The numbers of a tensor, which autograd does not watch."""
    data = tensor.data
    return torch.view_as_real(data) if data.is_complex() else data


def list_parameters(opt: Optimizer) -> list[Tensor]:
    return [x for group in opt.param_groups for x in group["params"]]


class Buffer:
    """A buffer is looked up each time, because a module may assign another."""

    def __init__(self, name: str, module: nn.Module, key: str) -> None:
        self.name, self._module, self._key = name, module, key
        self.is_statistic = isinstance(module, _NormBase)
        self.remember()

    def get(self) -> Tensor:
        tensor = self._module._buffers[self._key]
        assert tensor is not None
        return tensor

    def remember(self) -> None:
        self._seen = self.get(), self.get()._version

    def has_changed(self) -> bool:
        """Normalization changes its statistics without counting a version."""
        if self.is_statistic:
            return self._module.training
        tensor, (seen, version) = self.get(), self._seen
        return (tensor.shape == seen.shape
                and (tensor is not seen or tensor._version != version))


class Tensors:
    """`entries` describes `trained`, and then `levels`."""

    def __init__(self, whole: nn.Module, models: Sequence[nn.Module],
                 optimizers: Sequence[Optimizer]) -> None:
        _check_modules(whole)
        self.whole, self.models, self._optimizers = whole, models, optimizers
        self.entries: list[Entry] = []
        self.trained: list[Tensor] = []
        self.frozen: dict[str, Tensor] = {}
        self.levels: list[Buffer] = []
        self._names: dict[Tensor, str] = {
            x: plain_name(name) for name, x in whole.named_parameters()}
        for tensor in self._list_optimized():
            self._names.setdefault(tensor, f"parameter.{len(self._names)}")
        self._n_optimized = len(self._list_optimized())
        self._add_parameters()
        self._add_levels()
        self.device = (self.trained[0].device if self.trained
                       else torch.device("cpu"))
        # Batch normalization needs two samples.
        self.least = 1 + any(isinstance(module, _BatchNorm)
                             for module in whole.modules())
        self.sparse = {module.weight for module in whole.modules()
                       if isinstance(module, (nn.Embedding, nn.EmbeddingBag))
                       and module.sparse}

    def name(self, parameter: Tensor) -> str:
        return self._names[parameter]

    def has(self, parameter: Tensor) -> bool:
        return parameter in self._names

    def values(self) -> list[Tensor]:
        """The tensors of `entries`."""
        return [as_real(x) for x in
                (*self.trained, *(level.get() for level in self.levels))]

    def constants(self) -> dict[str, Tensor]:
        """Frozen parameters, and the buffers that are no levels."""
        levels = {level.name for level in self.levels}
        buffers = {plain_name(name): tensor
                   for name, tensor in self.whole.named_buffers()}
        return {name: tensor
                for name, tensor in {**self.frozen, **buffers}.items()
                if name not in levels and tensor.layout == torch.strided
                and not (tensor.is_quantized or tensor.is_meta)}

    def check(self) -> None:
        """Fails if the script trains a parameter that does not travel."""
        for tensor in self.frozen.values():
            if tensor.requires_grad:
                self._refuse(tensor, "was unfrozen after ebsp.join: freeze it "
                             "after ebsp.join instead of before")
        if self._n_optimized != sum(len(group["params"])
                                    for opt in self._optimizers
                                    for group in opt.param_groups):
            for tensor in self._list_optimized():
                if tensor not in self._names:
                    self._refuse(tensor, "was added after ebsp.join: make it "
                                 "part of the model before")
            self._n_optimized = len(self._list_optimized())

    def _list_optimized(self) -> list[Tensor]:
        return [x for opt in self._optimizers for x in list_parameters(opt)]

    def _add_parameters(self) -> None:
        for tensor, name in self._names.items():
            if isinstance(tensor, nn.parameter.UninitializedParameter):
                self._refuse(tensor, "has no shape yet: call the model once "
                             "before ebsp.join")
            if tensor.numel() == 0:
                continue
            if not tensor.requires_grad:
                self.frozen[name] = tensor
            elif tensor.layout != torch.strided:
                self._refuse(tensor, "is not a dense tensor")
            else:
                self.trained.append(tensor)
                self.entries.append(Entry(name, as_real(tensor).shape))

    def _add_levels(self) -> None:
        for name, tensor in self.whole.named_buffers():
            path, _, key = name.rpartition(".")
            module = self.whole.get_submodule(path)
            if (tensor.is_floating_point() and tensor.numel() > 0
                    and tensor.layout == torch.strided
                    and key not in module._non_persistent_buffers_set):
                self.levels.append(Buffer(plain_name(name), module, key))
                self.entries.append(
                    Entry(plain_name(name), tensor.shape, _abi.TENSOR_LEVEL))

    def _refuse(self, tensor: Tensor, reason: str) -> NoReturn:
        name = self._names.get(tensor)
        raise Error(f'parameter "{name}" {reason}' if name else
                    f"a parameter of the shape {list(tensor.shape)} {reason}")


def _check_modules(whole: nn.Module) -> None:
    for name, module in whole.named_modules():
        if isinstance(module, nn.parallel.DistributedDataParallel):
            raise Error("a script with DistributedDataParallel needs no "
                        "ebsp.join: start it with `ebsp run --ddp`")
        if isinstance(module, nn.SyncBatchNorm):
            raise Error(f'"{plain_name(name)}" is a SyncBatchNorm, but each '
                        "worker normalizes its own share: use BatchNorm, or "
                        "start the script with `ebsp run --ddp`")
