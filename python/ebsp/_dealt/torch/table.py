# SPDX-License-Identifier: Apache-2.0
"""The tensors that travel where mini-batches are dealt. The coordinator steps
the optimizer, so only its real parameters are trained."""
from __future__ import annotations

import ctypes
from typing import Any, Iterable, Iterator, Mapping

import torch
from torch import Tensor, nn

from ..._digest import digest
from ..._error import Error, warn
from ..._patch import pytorch
from ..._sketches import Field
from ..._state.model_file import KEPT
from ..._state.torch.anatomy import has_wide_floats, strip
from ..._state.torch.table import Place, Table, can_travel

_MAX_DENSE = 2 ** 31  # elements of a sparse tensor that is hashed as dense
_PIECE = 1 << 22  # signs that a device has to hold at once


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


def _is_rounded(x: Tensor) -> bool:
    return has_wide_floats(x) and x.numel() > 0


def describe_constants(frozen: list[Tensor],
                       exact: list[Tensor]) -> dict[str, Any]:
    """The fields of struct ebsp_start for the tensors that do not travel. A
    script may choose the types of the frozen ones by its device. No rounding
    changes a sign, so the sketch has all signs, and a sample of the values."""
    digests = list(map(digest_tensor, [*frozen, *exact]))
    rounded = [strip(x) for x in frozen if _is_rounded(x)]
    sketch = Field(rounded)
    sketch.exact += [digest_tensor(piece.signbit()) for x in rounded
                     for piece in pytorch.cut(x, _PIECE)]
    sketch.exact += [own for own, x in zip(digests, frozen)
                     if not _is_rounded(x)] + digests[len(frozen):]
    return {"constants": digest(digests), "constant_sketch": sketch.sum_up(),
            "constant_types": digest(x.dtype for x in rounded)}


def _find_kept(prefix: str, holder: Any) -> Iterator[Place]:
    """The tensors in the objects of keep=."""
    items = holder.items() if hasattr(holder, "items") else enumerate(holder)
    for key, item in items:
        name = f"{prefix}.{key}"
        if isinstance(item, Tensor):
            yield Place(pytorch.plain_name(name), holder, key)
        elif hasattr(item, "named_modules"):
            for members in pytorch.get_members(item):
                yield from _find_kept(name, members)
        elif isinstance(item, (Mapping, list, tuple)):
            yield from _find_kept(name, item)
        elif item is not None:
            warn(f"keep= does not keep its {type(item).__name__}: this policy "
                 "keeps modules and tensors, also in lists and dictionaries, "
                 "so put the value into a tensor, or use -p balance")


class DealtTable(Table):
    def __init__(self, model: nn.Module, opt: torch.optim.Optimizer | None,
                 keep: Iterable[object] = ()) -> None:
        if isinstance(model, nn.parallel.DistributedDataParallel):
            raise Error("ebsp takes the place of DistributedDataParallel: "
                        "join the module itself")
        self._groups = _find_groups(model, opt)
        self._opt = opt
        # Not frozen and not the optimizer's; with their count of changes.
        self._idle: dict[Tensor, int] = {}
        kept = [place for place in _find_kept(KEPT, list(keep))
                if can_travel(place.get())]
        self._kept = {place.get() for place in kept}
        super().__init__(model, [opt] if opt else [])
        self.n_kept = self._add_kept(kept)

    def find_tables(self) -> list[Tensor]:
        """The buffers of integers that stay behind, but for counters."""
        return [tensor for tensor in self.whole.buffers()
                if tensor.numel() > 1 and not tensor.is_floating_point()
                and tensor not in self._kept]

    def describe_constants(self) -> dict[str, Any]:
        return describe_constants([*self.frozen.values(), *self._idle],
                                  self.find_tables())

    def check_model(self) -> None:
        """Fails if a parameter is new; too slow for every step."""
        for tensor in self._find_added():
            self._refuse(tensor, "was added after ebsp.join: join later")

    def check_step(self) -> None:
        if self._count_optimized() != self._n_optimized:
            self.check_model()
            self._n_optimized = self._count_optimized()
        for tensor in self.frozen.values():
            if tensor.requires_grad:
                self._refuse(tensor, "was unfrozen after ebsp.join: join "
                             "later, or freeze it after joining")
        for tensor, version in self._idle.items():
            if pytorch.get_version(tensor) != version:
                self._refuse(tensor, "changes outside of the optimizer: with "
                             "two optimizers use ebsp.join(model, None, ...) "
                             "and ebsp.step(), or ebsp run -p balance; name "
                             "an average of weights in keep=")

    def _name_outsider(self, tensor: Tensor) -> str:
        self._refuse(tensor, "is in the optimizer, but not in the model: join "
                     "an nn.ModuleDict of all parts")

    def _add_parameter(self, name: str, tensor: Tensor) -> None:
        if tensor.requires_grad and tensor in self._groups:
            if tensor.is_complex() or tensor.layout != torch.strided:
                self._refuse(tensor, "is not a dense tensor of real numbers")
        elif tensor in self._kept:
            return
        elif tensor.requires_grad:
            self._idle[tensor] = pytorch.get_version(tensor)
            return
        super()._add_parameter(name, tensor)

    def _find_group(self, tensor: Tensor) -> int:
        return self._groups[tensor]

    def _find_added(self) -> list[Tensor]:
        return [x for x in _find_groups(self.whole, self._opt)
                if x not in self._groups]

    def _add_kept(self, kept: list[Place]) -> int:
        """Adds those that do not travel yet, and counts them."""
        known, before = {*self.trained, *self.get_buffers()}, len(self.entries)
        for place in kept:
            if place.get() not in known:
                known.add(place.get())
                self._add_buffer(place)
        return len(self.entries) - before


def _find_groups(model: nn.Module,
                 opt: torch.optim.Optimizer | None) -> dict[Tensor, int]:
    groups: list[Iterable[Tensor]] = (
        [group["params"] for group in opt.param_groups] if opt
        else [model.parameters()])
    return {tensor: i for i, group in enumerate(groups) for tensor in group}
