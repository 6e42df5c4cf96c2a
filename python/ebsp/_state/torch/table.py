# SPDX-License-Identifier: Apache-2.0
"""Sorts the tensors of a model: trained, running statistic, or constant."""
from __future__ import annotations

import re
from typing import Any, Iterable, Iterator, NamedTuple, NoReturn, Sequence

import torch
from torch import Tensor, nn
from torch.nn.parameter import is_lazy
from torch.optim import Optimizer

from ... import _abi
from ..._client.client import Entry
from ..._device.memory import download
from ..._digest import digest
from ..._error import Error
from ..._patch import pytorch
from ..._patch.pytorch import plain_name
from .anatomy import is_dense, is_encoded, list_fields, strip
from .dense import as_integers
from .values import put_together, take_apart

_PACKED = re.compile(r"bits|int[1-7]$|_x2$")  # types that cannot be converted
_PIECE = 1 << 20  # numbers that a fingerprint adds up at once


def as_real(tensor: Tensor) -> Tensor:
    """The numbers of a tensor, which autograd does not watch."""
    data = tensor.data
    return torch.view_as_real(data) if data.is_complex() else data


def list_devices(parameters: Iterable[Tensor]) -> list[torch.device]:
    """GPUs come first, by their index. There is at least one device."""
    found = {x.device for x in parameters} - {torch.device("meta")}
    return sorted(found or [torch.device("cpu")],
                  key=lambda x: (x.type == "cpu", x.index or 0))


def list_parameters(opt: Optimizer) -> list[Tensor]:
    return [x for group in opt.param_groups for x in group["params"]]


def _add_bits(tensor: Tensor) -> Tensor | int:
    if not is_dense(tensor):
        return digest(sorted(
            str(fingerprint(x) if isinstance(x, Tensor) else x)
            for x in list_fields(tensor)))
    bits = as_integers(strip(tensor))
    dtype = torch.promote_types(bits.dtype, torch.int32)
    if bits.dtype == dtype or bits.numel() <= _PIECE:
        return bits.sum(dtype=dtype)
    # PyTorch would copy all to the type of the sum. A new copy for each piece
    # would fragment the heap, so one buffer serves them all.
    wide = bits.new_empty(_PIECE, dtype=dtype)
    total = bits.new_zeros((), dtype=dtype)
    for piece in pytorch.cut(bits, _PIECE):
        total += wide[:piece.numel()].view(piece.shape).copy_(piece).sum(
            dtype=dtype)
    return total


def fingerprint(tensor: Tensor) -> int:
    """The sum of the bits of its numbers, which is exact on every device."""
    return int(_add_bits(tensor))


def fingerprint_all(tensors: Iterable[Tensor]) -> list[int]:
    """It waits only once for a GPU."""
    return list(map(int, download(list(map(_add_bits, tensors)))))


def _can_copy(wrapper: Tensor) -> bool:
    """Whether it gives and takes floats. That may change its codes and draw
    random numbers, so a duplicate is tried."""
    try:
        with torch.random.fork_rng([wrapper.device] * wrapper.is_cuda):
            own = [put_together(take_apart(wrapper), wrapper).data]
            floats = [torch.empty(wrapper.shape, device="cpu").float()]
            pytorch.copy_all(floats, own)
            pytorch.copy_all(own, floats)
    except Exception:  # each subclass refuses in its own way
        return False
    return True


def can_travel(tensor: Tensor) -> bool:
    """Whether its numbers come back from a vector of floats."""
    return (not is_lazy(tensor)
            and tensor.layout == torch.strided and tensor.numel() > 0
            and not (tensor.is_complex() or tensor.is_quantized
                     or tensor.is_meta or tensor.is_nested
                     or is_encoded(tensor) and not _can_copy(tensor)
                     or _PACKED.search(str(tensor.dtype))))


def list_buffers(whole: nn.Module
                 ) -> Iterator[tuple[str, Tensor, nn.Module, str]]:
    """Yields the name of each, the tensor, its module and its key there."""
    modules = dict(whole.named_modules())  # scripted ones, too
    for name, tensor in whole.named_buffers():
        path, _, key = name.rpartition(".")
        yield plain_name(name), tensor, modules[path], key


class Place(NamedTuple):
    """Where a tensor is. The script may put a new one there."""

    name: str
    holder: Any
    key: Any
    module: nn.Module | None = None  # whose buffer it is

    def get(self) -> Tensor:
        tensor: Tensor = self.holder[self.key]
        return tensor


class Table:
    """`entries` describes the tensors of `trained`, and then those of
    `places`. These buffers travel as values, and not as gradients."""

    def __init__(self, whole: nn.Module,
                 optimizers: Sequence[Optimizer]) -> None:
        """The list of optimizers may change later."""
        self.whole, self._optimizers = whole, optimizers
        self.entries: list[Entry] = []
        self.trained: list[Tensor] = []
        self.frozen: dict[str, Tensor] = {}
        self.places: list[Place] = []
        self._names = self._read_names()
        self._n_optimized = self._count_optimized()
        for tensor in self._list_optimized():
            if tensor not in self._names:
                self._names[tensor] = self._name_outsider(tensor)
        for tensor, name in self._names.items():
            if is_lazy(tensor):
                self._refuse(tensor, "has no shape yet: call the model once "
                             "before the training")
            if tensor.numel() > 0:
                self._add_parameter(name, tensor)
        self._add_buffers()
        self.devices = list_devices(self._names)

    def name(self, parameter: Tensor) -> str:
        return self._names[parameter]

    def has(self, parameter: Tensor) -> bool:
        return parameter in self._names

    def get_buffers(self) -> list[Tensor]:
        """Looks them up, because a module may assign new buffers."""
        return [place.get() for place in self.places]

    # ---- what a way to train may decide otherwise ----

    n_kept = 0  # of the last buffers, which are tensors of `keep`

    def check_step(self) -> None:
        """Fails if the script trains a parameter that does not travel."""

    def _name_outsider(self, tensor: Tensor) -> str:
        """An optimizer has this parameter, and the model does not."""
        return f"parameter.{len(self._names)}"

    def _add_parameter(self, name: str, tensor: Tensor) -> None:
        if not tensor.requires_grad:
            self.frozen[name] = tensor
        else:
            self._add_trained(name, tensor)

    def _find_group(self, tensor: Tensor) -> int:
        """The group of the coordinator's optimizer that trains it."""
        return 0

    def _find_added(self) -> list[Tensor]:
        return [x for x in self._list_optimized() if x not in self._names]

    # ---- what all share ----

    def _read_names(self) -> dict[Tensor, str]:
        return {x: plain_name(name)
                for name, x in self.whole.named_parameters()}

    def _add_trained(self, name: str, tensor: Tensor) -> None:
        if tensor.layout != torch.strided or tensor.is_nested:
            self._refuse(tensor, "is not a dense tensor")
        self.trained.append(tensor)
        self.entries.append(Entry(name, as_real(tensor).shape,
                                  group=self._find_group(tensor)))

    def _list_optimized(self) -> list[Tensor]:
        return [x for opt in self._optimizers for x in list_parameters(opt)]

    def _count_optimized(self) -> int:
        return sum(len(group["params"]) for opt in self._optimizers
                   for group in opt.param_groups)

    def _add_buffers(self) -> None:
        for name, tensor, module, key in list_buffers(self.whole):
            if is_lazy(tensor):
                raise Error(f'buffer "{name}" has no shape yet: '
                            "call the model once before the training")
            if (tensor.is_floating_point() and can_travel(tensor)
                    and pytorch.is_persistent(module, key)):
                self._add_buffer(Place(name, pytorch.get_buffers(module), key,
                                       module))

    def _add_buffer(self, place: Place) -> None:
        self.places.append(place)
        self.entries.append(
            Entry(place.name, place.get().shape, _abi.TENSOR_LEVEL))

    def _refuse(self, tensor: Tensor, reason: str) -> NoReturn:
        name = self._names.get(tensor) or self._read_names().get(tensor)
        raise Error(f'parameter "{name}" {reason}' if name else
                    f"a parameter of the shape {list(tensor.shape)} {reason}")
