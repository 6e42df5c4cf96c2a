# SPDX-License-Identifier: Apache-2.0
"""Takes the script's DataLoader apart, and makes others like it."""
from __future__ import annotations

from typing import Any, Iterator

from torch.utils.data import DataLoader


def list_layers(sampler: Any) -> Iterator[Any]:
    """A sampler and those inside it, from the outermost one."""
    while sampler is not None:
        yield sampler
        sampler = getattr(sampler, "sampler", None)


def clone(loader: Any, kind: type | None = None, **changes: object) -> Any:
    """Keeps all options, also those of a subclass or of a later PyTorch, but
    not the persistent processes. A wrapper that poses as a DataLoader, as that
    of accelerate does, gets a clone of the one inside."""
    new: Any = object.__new__(kind or type(loader))
    vars(new).update(vars(loader), **changes, _iterator=None)
    if "dataset" not in vars(loader):
        for name, inner in vars(loader).items():
            if isinstance(inner, DataLoader):
                vars(new)[name] = clone(inner, None, **changes)
    return new
