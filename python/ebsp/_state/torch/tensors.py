# SPDX-License-Identifier: Apache-2.0
"""The tensors that travel in lockstep, and those that belong to the state."""
from __future__ import annotations

from operator import attrgetter
from typing import Any, Sequence

from torch import Tensor, nn
from torch.optim import Optimizer

from ... import _abi
from ..._device.memory import describe_machine
from ..._device.vector import TYPES
from ..._digest import digest
from ..._error import Error, get_gpu_advice
from ..._patch import pytorch
from ..._patch.pytorch import get_version, plain_name
from .table import (Place, Table, as_real, list_buffers, list_devices,
                    list_parameters)

_requires_grad = attrgetter("requires_grad")
_PRECISIONS = {dtype: precision for precision, dtype in TYPES.items()}


def as_list(x: Any) -> list[Any]:
    if isinstance(x, (list, tuple)):
        return list(x)
    return [] if x is None else [x]


class Buffer:
    """Notices the changes of a buffer, which travels only if it has any."""

    def __init__(self, place: Place) -> None:
        self.name, self.get = place.name, place.get
        self._module: Any = place.module
        self.is_statistic = pytorch.has_running_statistics(place.module)
        self._shape = self.get().shape
        self.remember()

    def is_resized(self) -> bool:
        """Then it no longer fits into the vector, and counts as a constant."""
        return self.get().shape != self._shape

    def get_values(self) -> Tensor:
        """What the vector has in its place."""
        own = self.get()
        return own.new_zeros(self._shape) if self.is_resized() else own

    def remember(self) -> None:
        self._seen = self.get(), get_version(self.get())

    def has_changed(self) -> bool:
        """Normalization changes its statistics without counting a version."""
        if self.is_statistic:
            return bool(self._module.training) and not self.is_resized()
        tensor, (seen, version) = self.get(), self._seen
        return (tensor.shape == self._shape
                and (tensor is not seen or get_version(tensor) != version))


class Tensors(Table):
    def __init__(self, model: nn.Module | Sequence[nn.Module],
                 optimizers: Sequence[Optimizer]) -> None:
        whole = model if isinstance(model, nn.Module) else nn.ModuleList(model)
        _check_modules(whole)
        for opt in optimizers:
            _check_optimizer(opt)
        super().__init__(whole, optimizers)
        self.models = as_list(model)
        self._survey_modules()

    def _survey_modules(self) -> None:
        whole = self.whole
        self.buffers = list(map(Buffer, self.places))
        # Batch normalization needs two samples.
        self.least = 1 + any(map(pytorch.is_batch_norm, whole.modules()))
        self.sparse = {module.weight for module in whole.modules()
                       if isinstance(module, (nn.Embedding, nn.EmbeddingBag))
                       and module.sparse}
        self.entries[:len(self.trained)] = [
            entry._replace(precision=self._find_precision(x))
            for x, entry in zip(self.trained, self.entries)]

    def _find_precision(self, parameter: Tensor) -> int:
        """A sparse gradient is coalesced in float32. Its sum also marks absent
        rows by -0, which rounding would make of a tiny negative number."""
        if parameter in self.sparse:
            return _abi.PRECISION_FLOAT32
        return _PRECISIONS.get(parameter.dtype, _abi.PRECISION_FLOAT32)

    def _add_parameter(self, name: str, tensor: Tensor) -> None:
        if tensor.requires_grad and tensor.is_meta:
            self._refuse(tensor, "has no values: if device_map has offloaded "
                         "it, mind that a worker's GPUs have to hold all that "
                         "is trained")
        super()._add_parameter(name, tensor)

    def adopt(self, opt: Optimizer) -> bool:
        """Returns whether a new optimizer is one of the model as it is now."""
        self._n_optimized = -1  # it may have as many as the one it replaces
        now = self._read_names()
        return all(self.has(x) or x in now for x in list_parameters(opt))

    def has_grown(self) -> bool:
        """Whether the script trains a parameter that does not travel."""
        n_before, self._n_optimized = (self._n_optimized,
                                       self._count_optimized())
        return (n_before != self._n_optimized and bool(self._find_added())
                or any(map(_requires_grad, self.frozen.values())))

    def grow(self) -> None:
        """Takes in all that is trained now. The tensors of `trained` keep
        their numbers, also those that the model no longer has."""
        now, known = self._read_names(), set(self.trained)
        listed = dict.fromkeys([*self.trained, *now, *self._list_optimized()])
        self._names = {x: now.get(x, f"parameter.{i}")
                       for i, x in enumerate(listed)}
        self.entries = [entry._replace(name=self._names[x])
                        for x, entry in zip(self.trained, self.entries)]
        self.frozen, self.places = {}, []
        for tensor, name in self._names.items():
            if tensor not in known and tensor.numel() > 0:
                self._add_parameter(name, tensor)
        self._add_buffers()
        self._survey_modules()
        self.devices = list_devices(self._names)

    def describe_devices(self) -> str:
        """Workers with the same description round alike. Clipping adds up the
        norms device by device, so it matters where each parameter is."""
        parts = list(map(describe_machine, self.devices))
        if len(parts) > 1:
            parts.append(f"{digest(x.device for x in self.trained):x}")
        return " ".join(parts)

    def explain_offloading(self) -> str | None:
        """A warning if `device_map` has found no room for some layers."""
        places = {str(place) for module in self.whole.modules()
                  for place in vars(module).get("hf_device_map", {}).values()}
        if len(places) < 2 or places.isdisjoint({"cpu", "disk"}):
            return None
        advice = get_gpu_advice() or "quantize it, or leave that GPU out"
        return ("device_map has offloaded some layers, which is slow; "
                f"{advice}")

    def is_training(self) -> bool:
        return any(model.training for model in self.models)

    def values(self) -> list[Tensor]:
        """The tensors of `entries`."""
        values = list(map(as_real, self.trained))
        for x, entry in zip(values, self.entries):
            if x.shape != entry.shape:
                raise Error(f'"{entry.name}" of the shape {list(entry.shape)} '
                            f"has become {list(x.shape)}")
        return values + [as_real(x.get_values()) for x in self.buffers]

    def list_resized(self) -> list[str]:
        return [x.name for x in self.buffers if x.is_resized()]

    def list_saved(self) -> dict[str, Tensor]:
        """The parameters and the persistent buffers that the model has now."""
        return {**{name: x for name, x, module, key in list_buffers(self.whole)
                   if pytorch.is_persistent(module, key)},
                **{plain_name(name): x
                   for name, x in self.whole.named_parameters()}}

    def constants(self) -> dict[str, Tensor]:
        """Frozen parameters, and the buffers that do not travel."""
        traveling = {x.name for x in self.buffers if not x.is_resized()}
        buffers = {plain_name(name): tensor
                   for name, tensor in self.whole.named_buffers()}
        return {name: tensor
                for name, tensor in {**self.frozen, **buffers}.items()
                if name not in traveling and not (tensor.is_meta
                                                  or tensor.is_mkldnn)}


def _check_optimizer(opt: Any) -> None:
    """A wrapper passes if it has the groups and the state of PyTorch's."""
    if isinstance(opt, Optimizer) or (
            hasattr(opt, "param_groups") and hasattr(opt, "state_dict")
            and "param_groups" in opt.state_dict()):
        return
    library = type(opt).__module__.partition(".")[0]
    raise Error(
        f"ebsp cannot drive {type(opt).__name__} of {library}, which is no "
        "torch.optim.Optimizer: join with None in its place, name its state "
        "in keep=, and call ebsp.step() after each of its steps; see "
        "ebsp-python(7)")


def _check_modules(whole: nn.Module) -> None:
    for module in whole.modules():
        if isinstance(module, nn.parallel.DistributedDataParallel):
            raise Error("the model is wrapped in DistributedDataParallel: "
                        "start the script unchanged with `ebsp run --ddp`")
