# SPDX-License-Identifier: Apache-2.0
"""Notices tensors that the script changes, and that the run would lose."""
from __future__ import annotations

import weakref
from typing import Any

import torch
from torch import Tensor, nn

from ..._error import warn
from ..._patch import pytorch
from ..worker import Worker
from .table import DealtTable, digest_tensor

_PROBES = 256  # elements of a tensor that are compared


def _probe(tensor: Tensor) -> int:
    return digest_tensor(
        tensor.detach().flatten()[::1 + tensor.numel() // _PROBES])


def _is_plain(tensor: Any) -> bool:
    return (type(tensor) in (Tensor, nn.Parameter) and not tensor.is_nested
            and tensor.layout == torch.strided)


def _find_copies(trained: list[Tensor], objects: list[Any]) -> list[Tensor]:
    """The plain tensors that have the values of a parameter, as an average of
    weights has at first. Gradients and moments may equal a constant one."""
    originals = [x for x in trained if _is_plain(x) and x.min() < x.max()]
    shapes, memory = ({x.shape for x in originals},
                      {x.data_ptr() for x in originals})
    probes = set(map(_probe, originals))
    return [x for x in objects
            if type(x) is Tensor and _is_plain(x) and x.shape in shapes
            and not pytorch.is_view(x) and _probe(x) in probes
            and x.data_ptr() not in memory]


class StrayWatch:
    """Looks at steps 1, 2, 4, 8 and so on, so that it costs next to nothing
    and still sees what begins late."""

    def __init__(self, worker: Worker, table: DealtTable,
                 objects: list[Any]) -> None:
        self._table = table
        self._steps = 0
        traveling = {*table.trained, *table.get_buffers()}
        parameters = [x for x in objects if isinstance(x, nn.Parameter)]
        copies = _find_copies(table.trained, objects)
        self._strays = [(weakref.ref(x), _probe(x))
                        for x in parameters + table.find_tables() + copies
                        if _is_plain(x) and x not in traveling]
        self._is_averaged = worker.client.memory.workers > 1
        self._before: list[tuple[str, int, Tensor]] = []
        self._copy_buffers()
        worker.on_step.append(self._check)
        worker.on_progress.append(lambda steps: self._copy_buffers())

    def _is_due(self) -> bool:
        """Whether the number of the next step is a power of two."""
        return self._steps & (self._steps + 1) == 0

    def _copy_buffers(self) -> None:
        if self._is_averaged and self._is_due():
            table = self._table
            buffers = table.get_buffers()[:-table.n_kept or None]
            entries = table.entries[len(table.trained):]
            self._before = [(entries[i].name, i, x.detach().clone())
                            for i, x in enumerate(buffers) if x.ndim > 1]

    def _check(self) -> None:
        if self._is_due():
            self._check_strays()
            self._check_buffers()
        self._steps += 1

    def _check_strays(self) -> None:
        for reference, probe in self._strays:
            tensor = reference()
            if tensor is not None and _probe(tensor) != probe:
                warn(f"a tensor of the shape {list(tensor.shape)} changes "
                     "during the training, but the run neither shares nor "
                     "saves it: name an average of weights in ebsp.join(..., "
                     "keep=[average]), and join all models that train")
                self._strays = []
                return

    def _check_buffers(self) -> None:
        """A running statistic changes everywhere, a memory bank in a few rows.
        The mean of the workers then mixes new rows with old ones."""
        buffers = self._table.get_buffers()
        before, self._before = self._before, []
        for name, i, old in before:
            changed = ~buffers[i].isclose(old, 0, 0, equal_nan=True)
            if 0 < 2 * int(changed.sum()) <= old.numel():
                warn(f'the script writes to a part of buffer "{name}", but '
                     "the run averages it with the old values of the other "
                     "workers: register it with persistent=False, and each "
                     "worker has its own")
