# SPDX-License-Identifier: Apache-2.0
"""Adds every kind of tensor to ebsp._state.values.

Workers have different devices, so a tree names none. A tensor is on the
`device` of the saver or loader, unless the tree says that it is in main
memory, or beside some tensor of the model.
"""
from __future__ import annotations

import functools
import itertools
from typing import Any, Callable, Iterable, Sequence

import torch
from torch import Tensor
from torch.nn import Module
from torch.optim import Optimizer
from torch.utils.data import DataLoader, Dataset

from ..._patch import pytorch
from ..._tree import LEFT_OUT, Tagged
from .. import values
from . import dense
from .anatomy import is_dense, is_ordinary, is_wrapper, strip

HOST = torch.device("cpu")
_HALVES = {torch.float16, torch.bfloat16}  # a script chooses one by its device


class Model:
    """What a state may refer to, and does not hold itself."""

    def __init__(self, whole: Module, trained: Sequence[Tensor]) -> None:
        self._whole, self.trained = whole, trained
        self.numbers = {id(x): i for i, x in enumerate(trained)}

    @functools.cached_property
    def addresses(self) -> set[int]:
        return {x.data_ptr() for x in self.trained if is_dense(x)}

    @functools.cached_property
    def named(self) -> dict[str, Tensor]:
        """All parameters and buffers, in the order of a state_dict."""
        return {pytorch.plain_name(name): x
                for path, module in self._whole.named_modules()
                for name, x in (*module.named_parameters(path, False),
                                *module.named_buffers(path, False))}

    @functools.cached_property
    def members(self) -> set[int]:
        return set(map(id, self.named.values()))

    @functools.cached_property
    def devices(self) -> dict[Any, torch.device]:
        """By the names of all tensors, and the numbers of the trained ones."""
        return {key: x.device for key, x in (*enumerate(self.trained),
                                             *self.named.items())}

    @functools.cached_property
    def residents(self) -> dict[torch.device, Any]:
        """The first key in `devices` of each device."""
        return {x: key for key, x in reversed(self.devices.items())}

    @functools.cached_property
    def shapes(self) -> dict[Any, list[Any]]:
        """The numbers of the trained parameters of each shape."""
        return _sort_by_shape(enumerate(self.trained))

    @functools.cached_property
    def series(self) -> list[dict[Any, list[Any]]]:
        """As `shapes`, for each series of tensors that a script may copy."""
        parameters = ((pytorch.plain_name(name), x)
                      for name, x in self._whole.named_parameters())
        return [_sort_by_shape(self.named.items()), _sort_by_shape(parameters),
                self.shapes]


def _sort_by_shape(tensors: Iterable[tuple[Any, Tensor]]
                   ) -> dict[Any, list[Any]]:
    found: dict[Any, list[Any]] = {}
    for key, x in tensors:
        if not x.is_nested:
            found.setdefault(x.shape, []).append(key)
    return found


def _is_paged(x: Tensor) -> bool:
    """bitsandbytes marks memory that a GPU uses although PyTorch takes it for
    the host's. The mark must not pass to a copy."""
    return bool(vars(x).get("is_paged"))


class Saver(values.Saver):
    def __init__(self, model: Model, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._model, self.device = model, HOST
        self.bases: set[int] = set()  # the ids of tensors that the tree has
        # The tensors of each shape that only their order can place.
        self._unnamed: dict[Any, list[tuple[Tagged, torch.device]]] = {}

    def attempt(self, save: Callable[[], Any]) -> Any:
        saved = super().attempt(save)
        for shape in self._unnamed:
            self._place_in_turn(shape)
        return saved

    def _place_in_turn(self, shape: torch.Size) -> None:
        """Another worker may spread its model otherwise. So tensors of one
        shape go in turn with those of the series that fits them best."""
        def match(keys: list[Any]) -> list[tuple[Tagged, Any]]:
            return [(x, key) for (x, device), key
                    in zip(placed, itertools.cycle(keys))
                    if model.devices.get(key) == device]

        model, placed = self._model, self._unnamed[shape]
        series = [model.shapes] * self._steers + model.series
        best = max((x.get(shape, [None]) for x in series), key=lambda keys: (
            len(match(keys)), len(placed) % len(keys) == 0))
        for x, key in match(best):
            x.fields[1] = key

    def _save_placed(self, x: Any, device: torch.device) -> Tagged:
        """With the key of a tensor of the model whose device it gets in
        another worker, or None for main memory."""
        usual, self.device = self.device, device
        saved = Tagged("placed", [self._save_new(x), None])
        self.device = usual
        if device == HOST:
            return saved
        name = pytorch.plain_name(self._key)
        if self._model.devices.get(name) == device:
            saved.fields[1] = name
            return saved
        saved.fields[1] = self._model.residents.get(device, 0)
        if isinstance(x, Tensor) and not x.is_nested:
            self._unnamed.setdefault(x.shape, []).append((saved, device))
        return saved

    def _save_new(self, x: Any) -> Any:
        if id(x) in self._model.numbers:
            return Tagged("parameter", [self._model.numbers[id(x)]])
        if (is_ordinary(x) and x.device == self.device and not vars(x)
                and not x.requires_grad and pytorch.get_base(x) is None):
            return x
        if not isinstance(x, (Tensor, torch.Generator, torch.device)):
            return super()._save_new(x)
        device = x if isinstance(x, torch.device) else x.device
        if device.type != "meta" and (device == HOST) != (self.device == HOST):
            if not (isinstance(x, Tensor) and _is_paged(x)):
                return self._save_placed(x, device)
        if isinstance(x, torch.device):
            return Tagged("device", [x.type == "meta"])
        if isinstance(x, torch.Generator):
            return Tagged("generator", [x.get_state(), device == HOST])
        if x.is_nested or type(x) is Tensor and (_is_paged(x) or not (
                vars(x) or x.requires_grad and x.is_leaf)):
            return self._save_memory(x)
        if hasattr(type(x), "__del__"):  # it would run on stored attributes
            return self._leave_out(x)
        content = ([list(x.shape), list(x.stride()), x.dtype] if is_wrapper(x)
                   else strip(x))
        outer, self._owners = self._owners, (*self._owners, type(x))
        saved = self._save_object("tensor", x,
                                  [content, x.requires_grad and x.is_leaf])
        self._owners = outer
        return saved

    def _save_memory(self, x: Tensor) -> Any:
        """Fused kernels need a moment in the layout of its parameter."""
        if not is_dense(x):
            return self._save_form(x.detach()) or self._leave_out(x)
        base = pytorch.get_base(x)
        if (id(base) in self.bases and is_dense(base) and base.is_contiguous()
                and base.dtype == x.dtype and not (x.is_conj() or x.is_neg())):
            return Tagged("view", [self.save(base), list(x.shape), x.stride(),
                                   x.storage_offset() - base.storage_offset()])
        if x.is_contiguous():
            return x
        order = sorted(range(x.dim()), key=x.stride, reverse=True)
        return Tagged("permuted", [x.detach().permute(order), order])

    def _has_state(self, x: Any) -> bool:
        """The run keeps optimizers and their schedulers in other places."""
        if isinstance(x, Module):
            return not self._model.members.issuperset(map(id, x.parameters()))
        return super()._has_state(x) and not (
            isinstance(x, (Optimizer, Dataset, DataLoader))
            or hasattr(x, "load_state_dict") and hasattr(x, "optimizer"))


class Loader(values.Loader):
    def __init__(self, model: Model, owner: object, is_in_place: bool) -> None:
        """Copies of the weights are filled in place in any case."""
        super().__init__(owner, is_in_place or isinstance(owner, Module))
        self._model, self.device = model, HOST

    def load_on(self, device: torch.device, stored: Any,
                own: Any = LEFT_OUT) -> Any:
        usual, self.device = self.device, device
        x = self.load(stored, own)
        self.device = usual
        return x

    def _find_device(self, own: Any) -> torch.device:
        if isinstance(own, Tensor) and not own.is_meta:
            return own.device
        return self.device

    def _load_array(self, stored: Any, own: Any) -> Any:
        if not isinstance(stored, Tensor):
            return super()._load_array(stored, own)
        if isinstance(own, Tensor) and {own.dtype, stored.dtype} == _HALVES:
            stored = stored.to(own.dtype)
        if not self._may_fill(own, stored):
            return dense.copy(stored, self._find_device(own))
        dense.fill(strip(own), stored)
        return own

    def _may_fill(self, own: Any, stored: Tensor) -> bool:
        return (isinstance(own, Tensor) and dense.can_fill(own, stored)
                and (self._is_in_place or own.numel() > 1
                     and own.shape in self._model.shapes)
                and own.data_ptr() not in self._model.addresses
                and self._claim(own.data_ptr()))

    def build_parameter(self, stored: Tagged, own: Any) -> Any:
        return self._model.trained[stored.fields[0]]

    def follow_placed(self, stored: Tagged, own: Any) -> Any:
        inner, neighbour = stored.fields
        devices = self._model.devices
        device = HOST if neighbour is None else devices.get(neighbour)
        if device is None or device.type == "meta":
            device = devices.get(0, HOST)
        return self.load_on(device, inner, own)

    def build_device(self, stored: Tagged, own: Any) -> torch.device:
        return (own if isinstance(own, torch.device)
                else torch.device("meta") if stored.fields[0] else self.device)

    def build_generator(self, stored: Tagged, own: Any) -> torch.Generator:
        """Another kind of device draws by another algorithm."""
        state, is_of_host = stored.fields
        x = (own if isinstance(own, torch.Generator)
             else torch.Generator(HOST if is_of_host else self.device))
        if len(state) == len(x.get_state()):
            x.set_state(dense.copy(state))
        return x

    def build_view(self, stored: Tagged, own: Any) -> Any:
        base, shape, strides, offset = self.load(
            stored.fields, [isinstance(own, Tensor) and pytorch.get_base(own)])
        if not is_dense(values.expect(base, Tensor)):
            raise values.refuse("view of a tensor without memory")
        return Tensor.as_strided(base, shape, strides,
                                 Tensor.storage_offset(base) + offset)

    def build_permuted(self, stored: Tagged, own: Any) -> Any:
        data, order = stored.fields
        fits = (isinstance(own, Tensor) and is_dense(own)
                and own.dim() == len(order))
        place = strip(own).permute(order) if fits else LEFT_OUT
        x = self.load(values.expect(data, Tensor), place)
        return own if x is place else x.permute(
            sorted(range(len(order)), key=order.__getitem__))

    def build_tensor(self, stored: Tagged, own: Any) -> Any:
        """One of a subclass, with attributes, or with a gradient."""
        name, (content, requires_grad), _ = stored.fields
        kind = self._choose_class(name, own)
        if not issubclass(kind, Tensor) or hasattr(kind, "__del__"):
            raise values.refuse(kind.__name__)
        if isinstance(content, list):
            x = self._make_wrapper(kind, own, *self.load(content))
        else:
            x = self.load(content, own)
            if x is not own or type(x) is not kind:
                x = pytorch.change_class(x, kind)
        outer, self._owners = self._owners, (*self._owners, kind)
        self._load_attributes(x, stored, own)
        self._owners = outer
        return x.requires_grad_() if requires_grad and x is not own else x

    def _make_wrapper(self, kind: Any, own: Any, shape: list[int],
                      strides: list[int], dtype: torch.dtype) -> Any:
        if (self._is_in_place and type(own) is kind
                and list(own.shape) == shape and self._claim(id(own))):
            return own
        return pytorch.make_wrapper(kind, shape, strides=strides, dtype=dtype,
                                    device=self._find_device(own))


def take_apart(x: Tensor) -> Any:
    """The tree of a single tensor, which refers to no model."""
    saver = Saver(Model(Module(), []), None, "", [])
    saver.device = x.device
    return saver.save(x)


def put_together(tree: Any, like: Tensor) -> Any:
    """A new tensor with the device and the functions of `like`."""
    return Loader(Model(Module(), []), None, False).load_on(like.device, tree,
                                                            like)
