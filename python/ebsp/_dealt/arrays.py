# SPDX-License-Identifier: Apache-2.0
"""A model of NumPy arrays that is dealt mini-batches."""
from __future__ import annotations

from functools import lru_cache
from typing import Any, Callable, Mapping

import numpy as np
from numpy.typing import NDArray

from .. import _process
from .._client.client import Client, Entry
from .._client.needs import tell_needs
from .loop import Loop
from .run import DealtRun
from .sources import DealtSource, OwnSource, Plan
from .worker import Worker

Arrays = Mapping[str, NDArray[Any]]


class _Replica:
    """See worker.Replica. The push itself holds the mark."""

    def __init__(self, client: Client, model: Arrays,
                 names: list[str]) -> None:
        self._client = client
        self._model = model
        self._names = names
        # Parameters arrive at a few addresses in turn.
        self._views = lru_cache(maxsize=None)(self._split)

    def read(self, address: int) -> None:
        for name, view in self._views(address):
            np.copyto(self._model[name], view)

    def find_change(self, address: int) -> str | None:
        return next((name for name, view in self._views(address)
                     if not np.allclose(self._model[name], view, atol=1e-6)),
                    None)

    def write_values(self) -> None:
        for name, view in self._views(self._client.memory.push):
            np.copyto(view, self._model[name])

    mark = write_values

    def write_movement(self, factor: float) -> None:
        for name, view in self._views(self._client.memory.push):
            np.subtract(self._model[name], view, out=view)
            if factor != 1:
                view *= factor

    def _split(self, address: int) -> list[tuple[str, NDArray[Any]]]:
        flat = np.frombuffer(self._client.vector(address), np.float32)
        return [(name, flat[part].reshape(shape)) for name, (part, shape)
                in zip(self._names, self._client.layout)]


def join(model: Arrays, whole: Any, plan: Callable[[int, int], Plan] | None,
         epochs: int | None, **start: Any) -> Loop:
    """`whole` has the mini-batches of the script alone. If they are numbers,
    `plan` gives them for a seed and an epoch."""
    names = [name for name, array in model.items() if array.size]
    client = _process.connect(
        [Entry(name, model[name].shape) for name in names], epochs, **start)
    size = sum(model[name].nbytes for name in names)
    tell_needs(client, size, size, growth=0)
    worker = Worker(client, _Replica(client, model, names))
    if plan:
        loop = Loop(worker, DealtSource(client, plan, lambda indices: indices))
    else:
        loop = Loop(worker, OwnSource(client, whole))
    _process.enter(DealtRun(loop))
    return loop
