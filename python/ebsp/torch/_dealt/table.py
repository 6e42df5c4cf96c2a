# SPDX-License-Identifier: Apache-2.0
"""Sorts the tensors of a module: trained, running statistic, or constant."""
from __future__ import annotations

import ctypes
from typing import Iterable, NoReturn

import torch
from torch import Tensor, nn

from ... import _abi
from ..._client import Entry
from ..._digest import digest
from ..._error import Error
from ..._keep import Place, find_tensors

_MAX_DENSE = 2 ** 31  # elements of a sparse tensor that is hashed as dense


def plain_name(name: str) -> str:
    """A name without the wrappers of torch.compile."""
    return ".".join(part for part in name.split(".") if part != "_orig_mod")


def digest_tensor(tensor: Tensor) -> int:
    """A hash of the values, or of the type where they cannot be read."""
    try:
        plain = _copy_values(tensor.detach())
    except Exception:  # on the meta device, nested, or of an opaque subclass
        return digest([tensor.dtype])
    array = ctypes.c_char * (plain.numel() * plain.element_size())
    return digest([memoryview(array.from_address(plain.data_ptr()))])


def _copy_values(tensor: Tensor) -> Tensor:
    """A subclass may have no memory of its own, so this always copies."""
    if tensor.is_quantized:
        tensor = tensor.int_repr()
    elif tensor.layout != torch.strided:
        tensor = (tensor.to_dense() if tensor.numel() <= _MAX_DENSE
                  else tensor.to_sparse().coalesce().values())
    plain = torch.zeros(tensor.shape, dtype=tensor.dtype, device="cpu")
    plain.copy_(tensor)
    return plain


def _is_lazy(tensor: Tensor) -> bool:
    """isinstance() of PyTorch 1 takes any subclass for a lazy parameter."""
    return issubclass(type(tensor), (nn.parameter.UninitializedParameter,
                                     nn.parameter.UninitializedBuffer))


def _can_travel(tensor: Tensor) -> bool:
    return (not _is_lazy(tensor)
            and tensor.layout == torch.strided and tensor.numel() > 0
            and not (tensor.is_complex() or tensor.is_quantized
                     or tensor.is_meta))


class Table:
    """`entries` describes the tensors of `trained`, then those of `levels`:
    the model's buffers, and at the end `n_kept` tensors of `keep`."""

    def __init__(self, model: nn.Module, opt: torch.optim.Optimizer | None,
                 keep: Iterable[object] = ()) -> None:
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
        self._places: list[Place] = []  # of the levels
        self._groups = self._find_groups()
        self._n_optimized = self._count_optimized()
        kept = [(name, place) for name, place in find_tensors(keep)
                if _can_travel(place.get())]
        self._kept = {place.get() for _, place in kept}
        self._add_parameters()
        self._add_buffers()
        self.n_kept = self._add_kept(kept)

    def levels(self) -> list[Tensor]:
        """Looks them up, because a module may assign new buffers."""
        return [place.get() for place in self._places]

    def find_tables(self) -> list[Tensor]:
        """The buffers of integers that stay behind, but for counters."""
        return [tensor for tensor in self._model.buffers()
                if tensor.numel() > 1 and not tensor.is_floating_point()
                and tensor not in self._kept]

    def digest_constants(self) -> int:
        return digest(map(digest_tensor,
                          [*self._frozen, *self._idle, *self.find_tables()]))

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
                             "and ebsp.step(), or ebsp run -p balance; name "
                             "an average of weights in keep=")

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
            if _is_lazy(tensor):
                self._refuse(tensor, "has no shape yet: call the model once "
                             "before ebsp.join")
            is_trained = tensor.requires_grad and tensor in self._groups
            if tensor.numel() == 0 or (tensor in self._kept
                                       and not is_trained):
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
        modules = dict(self._model.named_modules())  # scripted ones, too
        for name, tensor in self._model.named_buffers():
            path, _, key = name.rpartition(".")
            module = modules[path]
            if _is_lazy(tensor):
                raise Error(f'buffer "{plain_name(name)}" has no shape yet: '
                            "call the model once before ebsp.join")
            if (tensor.is_floating_point() and _can_travel(tensor)
                    and key not in module._non_persistent_buffers_set):
                self._add_level(name, Place(module._buffers, key))

    def _add_kept(self, kept: list[tuple[str, Place]]) -> int:
        """Adds those that do not travel yet, and counts them."""
        known, before = {*self.trained, *self.levels()}, len(self.entries)
        for name, place in kept:
            if place.get() not in known:
                known.add(place.get())
                self._add_level(name, place)
        return len(self.entries) - before

    def _add_level(self, name: str, place: Place) -> None:
        self._places.append(place)
        self.entries.append(
            Entry(plain_name(name), place.get().shape, _abi.TENSOR_LEVEL))

    def _refuse(self, tensor: Tensor, reason: str) -> NoReturn:
        for name, candidate in self._model.named_parameters():
            if candidate is tensor:
                raise Error(f'parameter "{plain_name(name)}" {reason}')
        raise Error(f"a parameter of the shape {list(tensor.shape)} {reason}")
