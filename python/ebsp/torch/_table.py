# SPDX-License-Identifier: Apache-2.0
"""Sorts the tensors of a module: trained, running statistic, or constant."""
from __future__ import annotations

import ctypes
from typing import Iterable, NoReturn, cast

import torch
from torch import Tensor, nn

from .. import _abi
from .._client import Entry
from .._digest import digest
from .._error import Error


def plain_name(name: str) -> str:
    """A name without the wrappers of torch.compile."""
    return ".".join(part for part in name.split(".") if part != "_orig_mod")


def digest_tensor(tensor: Tensor) -> int:
    dense = tensor.detach().to_dense().cpu().contiguous()
    array = ctypes.c_char * (dense.numel() * dense.element_size())
    return digest([memoryview(array.from_address(dense.data_ptr()))])


class Table:
    """`entries` describes the tensors of `trained`, then those of `levels`."""

    def __init__(self, model: nn.Module,
                 opt: torch.optim.Optimizer | None) -> None:
        if isinstance(model, nn.parallel.DistributedDataParallel):
            raise Error("ebsp takes the place of DistributedDataParallel: "
                        "join the module itself")
        self._model = model
        self._opt = opt
        self.entries: list[Entry] = []
        self.trained: list[Tensor] = []
        self._frozen: list[Tensor] = []
        # Not frozen and not the optimizer's; with their count of changes.
        self._idle: dict[Tensor, int] = {}
        self._buffers: list[tuple[nn.Module, str]] = []
        self._groups = self._find_groups()
        self._n_optimized = self._count_optimized()
        self._add_parameters()
        self._add_buffers()

    def levels(self) -> list[Tensor]:
        """Looks the buffers up, because a module may assign new ones."""
        return [cast(Tensor, module._buffers[key])
                for module, key in self._buffers]

    def digest_constants(self) -> int:
        """Buffers of integers count, too, except single ones: counters."""
        tables = [tensor for tensor in self._model.buffers()
                  if tensor.numel() > 1 and not tensor.is_floating_point()]
        return digest(map(digest_tensor,
                          [*self._frozen, *self._idle, *tables]))

    def check_step(self) -> None:
        """Fails if the program trains a parameter that does not travel."""
        if self._count_optimized() != self._n_optimized:
            self.check_model()
        for tensor in self._frozen:
            if tensor.requires_grad:
                self._refuse(tensor, "was unfrozen after ebsp.join: join "
                             "later, or freeze it after joining")
        for tensor, version in self._idle.items():
            if tensor._version != version:
                self._refuse(tensor, "changes outside of the optimizer: with "
                             "two optimizers use ebsp.join(model, None, ...) "
                             "and ebsp.step()")

    def check_model(self) -> None:
        """Fails if a parameter is new; too slow for every step."""
        for tensor in self._find_groups():
            if tensor not in self._groups:
                self._refuse(tensor, "was added after ebsp.join: join later")

    def _find_groups(self) -> dict[Tensor, int]:
        groups: list[Iterable[Tensor]] = (
            [group["params"] for group in self._opt.param_groups]
            if self._opt else [self._model.parameters()])
        return {tensor: i for i, group in enumerate(groups)
                for tensor in group}

    def _count_optimized(self) -> int:
        groups = self._opt.param_groups if self._opt else []
        return sum(len(group["params"]) for group in groups)

    def _add_parameters(self) -> None:
        known = set(self._model.parameters())
        for tensor in self._groups:
            if tensor not in known:
                self._refuse(tensor, "is in the optimizer, but not in the "
                             "model: join an nn.ModuleDict of all parts")
        for name, tensor in self._model.named_parameters():
            if isinstance(tensor, nn.parameter.UninitializedParameter):
                self._refuse(tensor, "has no shape yet: call the model once "
                             "before ebsp.join")
            if tensor.numel() == 0:
                continue
            if not tensor.requires_grad:
                self._frozen.append(tensor)
            elif tensor not in self._groups:
                self._idle[tensor] = tensor._version
            elif tensor.is_complex() or tensor.layout != torch.strided:
                self._refuse(tensor, "is not a dense tensor of real numbers")
            else:
                self.trained.append(tensor)
                self.entries.append(Entry(plain_name(name), tensor.shape,
                                          group=self._groups[tensor]))

    def _add_buffers(self) -> None:
        for name, tensor in self._model.named_buffers():
            path, _, key = name.rpartition(".")
            module = self._model.get_submodule(path)
            if (tensor.is_floating_point() and tensor.numel() > 0
                    and tensor.layout == torch.strided
                    and key not in module._non_persistent_buffers_set):
                self._buffers.append((module, key))
                self.entries.append(
                    Entry(plain_name(name), tensor.shape, _abi.TENSOR_LEVEL))

    def _refuse(self, tensor: Tensor, reason: str) -> NoReturn:
        for name, candidate in self._model.named_parameters():
            if candidate is tensor:
                raise Error(f'parameter "{plain_name(name)}" {reason}')
        raise Error(f"a parameter of the shape {list(tensor.shape)} {reason}")
