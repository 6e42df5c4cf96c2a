# SPDX-License-Identifier: Apache-2.0
"""Moves an optimizer's copy of the weights along with the parameters.

Schedule-free optimizers, Lookahead and those with master weights pull the
parameters towards such a copy. If that lacked the steps of the other workers,
each own step would undo them.
"""
from __future__ import annotations

import weakref
from typing import Hashable

from torch import Tensor
from torch.optim import Optimizer

from ..._client.client import Client
from ..._patch.pytorch import get_version, measure_all
from ..._state.torch.table import Table
from ..torch.replica import Replica

_NEAR = 0.1  # of the norm of the parameters
_LEAST_NUMBERS = 16  # fewer might be so near by chance


def _list_pairs(opt: Optimizer, key: Hashable) -> list[tuple[Tensor, Tensor]]:
    """Returns each parameter with this entry of its state, if that has its
    shape."""
    return [(x, entry) for x, state in opt.state.items()
            if isinstance(x, Tensor) and isinstance(state, dict)
            and key in state and type(entry := state[key]) is Tensor
            and entry.shape == x.shape and entry.layout == x.layout
            and entry.is_floating_point()]


def _is_copy(opt: Optimizer, key: Hashable) -> bool:
    pairs = [(x.detach(), y.detach()) for x, y in _list_pairs(opt, key)]
    if sum(x.numel() for x, _ in pairs) < _LEAST_NUMBERS:
        return False
    apart = sum(float(measure_all([entry.to(x) - x])) for x, entry in pairs)
    return apart < _NEAR * float(measure_all([x for x, _ in pairs]).sum())


def _stamp(opt: Optimizer, key: Hashable) -> list[tuple[int, int]]:
    return [(id(x), get_version(x)) for _, x in _list_pairs(opt, key)]


class _Keys:
    """The keys of one optimizer's state that hold copies. A copy that no
    update changes is a point of reference, like the first weights of Prodigy,
    and stays where it is. A new one may be of either kind, and moves once."""

    def __init__(self) -> None:
        self._seen: set[Hashable] = set()
        self._unchanged: dict[Hashable, object] = {}  # with their stamps
        self._changed: list[Hashable] = []
        self.moving: list[Hashable] = []

    def stamp_new(self, opt: Optimizer) -> None:
        self._unchanged.update({key: _stamp(opt, key) for key in self.moving
                                if key not in self._changed})

    def end_update(self, opt: Optimizer) -> None:
        for key, stamp in list(self._unchanged.items()):
            if _stamp(opt, key) != stamp:
                self._changed.append(key)
                del self._unchanged[key]
        unseen = {key for state in opt.state.values()
                  if isinstance(state, dict) for key in state} - self._seen
        new = [key for key in unseen if _is_copy(opt, key)]
        self._seen |= unseen
        self.moving = self._changed + new
        self.stamp_new(opt)


class ReplicaWithCopies(Replica):
    """Keeps the distance of each copy from its parameter when that gets the
    common model. It has to hear of this worker's own updates."""

    def __init__(self, client: Client, table: Table) -> None:
        super().__init__(client, table)
        self._keys: weakref.WeakKeyDictionary[Optimizer, _Keys] = (
            weakref.WeakKeyDictionary())

    def end_update(self, opt: Optimizer) -> None:
        self._keys.setdefault(opt, _Keys()).end_update(opt)

    def read(self, address: int, is_in_pass: bool = False) -> None:
        pairs = [(x.detach(), copy.detach())
                 for opt, keys in self._keys.items() for key in keys.moving
                 for x, copy in _list_pairs(opt, key)
                 if copy.data_ptr() != x.data_ptr()]
        for x, copy in pairs:
            copy.sub_(x.to(copy.device))
        super().read(address, is_in_pass)
        for x, copy in pairs:
            copy.add_(x.to(copy.device))
        for opt, keys in self._keys.items():
            keys.stamp_new(opt)
