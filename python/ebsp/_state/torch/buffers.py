# SPDX-License-Identifier: Apache-2.0
"""Describes the buffers that a run cannot compose from those of its workers,
which are all but the running statistics."""
from __future__ import annotations

from typing import Any, Iterator

from torch import Tensor
from torch.nn import Module

from ..._objects import mark
from ..._patch import pytorch
from .anatomy import is_dense
from .table import fingerprint, fingerprint_all

_STATISTICS = "running_mean", "running_var", "num_batches_tracked"


def list_slots(model: Module) -> Iterator[tuple[str, Any, str]]:
    """Yields the name of each buffer, its holder, and its key there."""
    for path, module in model.named_modules():
        holder = pytorch.get_buffers(module)
        exempt = _STATISTICS if pytorch.has_running_statistics(module) else ()
        for key, _ in holder.items():
            if key not in exempt:
                name = pytorch.plain_name(f"{path}.{key}".lstrip("."))
                yield name, holder, key


def describe_all(model: Module, with_writes: bool) -> dict[str, Any]:
    """Only the numbers show a write through `data`. The count of writes also
    shows one that has no effect yet."""
    found = {name: holder[key] for name, holder, key in list_slots(model)}
    dense = {name: x for name, x in found.items()
             if x is not None and is_dense(x)}
    sums = dict(zip(dense, fingerprint_all(dense.values())))
    return {name: x is not None and (x.shape, sums.get(name), with_writes and (
        id(x), x.is_inference() or pytorch.get_version(x)))
        for name, x in found.items()}


def _describe_attribute(x: Any) -> Any:
    """A tensor with a graph serves only the pass that has made it."""
    if isinstance(x, Tensor):
        return x.requires_grad or (x.shape, is_dense(x) and fingerprint(x))
    return mark(x)


def describe_attributes(model: Module) -> dict[str, Any]:
    """Those of its modules in which a count or a history could be kept."""
    return {f"{path}.{key}".lstrip("."): _describe_attribute(x)
            for path, module in model.named_modules()
            for key, x in vars(module).items()}
