# SPDX-License-Identifier: Apache-2.0
"""Finds the random numbers that differ from those of the script alone when
the samples are divided. They are as with another seed, so they draw no
warning, but the verdict names them."""
from __future__ import annotations

from typing import Any

from torch.nn import Module

from ..._generators import Generators, are_equal
from ..._patch import pytorch

OF_STEPS = "the random numbers that its steps draw"
OF_LOADER = "any random numbers that its loader draws"
_LOOKS = 2


class Noise:
    def __init__(self, generators: Generators) -> None:
        self._generators = generators
        self._n_looks = 0
        self._seeds: tuple[object, Any] | None = None  # epoch and generators
        self.sources: list[str] = []  # as the verdict names them

    @property
    def is_looking(self) -> bool:
        """Only the first backward passes are examined."""
        return self._n_looks < _LOOKS

    def look(self, model: Module, loader: Any, epoch: object) -> None:
        """Comes with a backward pass. Without dropout, a change of the
        generators within an epoch shows other noise. What other processes draw
        cannot be seen from here."""
        self._n_looks += 1
        self.sources = []
        if pytorch.has_dropout(model):
            self.sources.append("the random numbers of dropout")
        elif self._has_drawn(epoch):
            self.sources.append(OF_STEPS)
        if getattr(loader, "num_workers", 0):
            self.sources.append(OF_LOADER)

    def _has_drawn(self, epoch: object) -> bool:
        before = self._seeds
        self._seeds = now = epoch, self._generators.save()
        return bool(before and before[0] == epoch
                    and not are_equal(before[1], now[1]))
