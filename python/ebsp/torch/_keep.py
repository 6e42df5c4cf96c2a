# SPDX-License-Identifier: Apache-2.0
"""Finds the tensors of `keep=`, which travel with the model."""
from __future__ import annotations

from typing import Any, Iterable, Iterator, Mapping, NamedTuple

from torch import Tensor, nn

from .._checkpoint import KEPT
from .._error import warn


class Place(NamedTuple):
    """Where a tensor is. The script may put a new one there."""

    holder: Any
    key: Any

    def get(self) -> Tensor:
        tensor: Tensor = self.holder[self.key]
        return tensor


def find_kept(keep: Iterable[object]) -> Iterator[tuple[str, Place]]:
    return _find(KEPT, dict(enumerate(keep)))


def _find(prefix: str, holder: Any) -> Iterator[tuple[str, Place]]:
    items = holder.items() if hasattr(holder, "items") else enumerate(holder)
    for key, item in items:
        name = f"{prefix}.{key}"
        if isinstance(item, Tensor):
            yield name, Place(holder, key)
        elif isinstance(item, nn.Module):
            for part in item._parameters, item._buffers, item._modules:
                yield from _find(name, part)
        elif isinstance(item, (Mapping, list, tuple)):
            yield from _find(name, item)
        elif item is not None:
            warn(f"keep= does not keep its {type(item).__name__}: this policy "
                 "keeps modules and tensors, also in lists and dictionaries, "
                 "and ebsp run -p balance keeps more")
