# SPDX-License-Identifier: Apache-2.0
"""Lets all members draw the same random numbers in the step of an optimizer.

Stochastic rounding and Langevin dynamics would otherwise part their models.
The seed follows from the count of steps, so it needs no message. Afterwards
each worker goes on with its own numbers.
"""
from __future__ import annotations

import random
import sys
from typing import Any

from ... import _abi
from ..._digest import derive_seed
from ..._generators import Generators, States, are_equal
from ..._group.group import Group
from ..._state.torch.replica import Replica
from ..steps import Steps


class Updates:
    """Serves one optimizer; see pytorch.enclose_updates."""

    def __init__(self, group: Group, steps: Steps, replica: Replica,
                 index: int) -> None:
        self._group, self._steps = group, steps
        self._replica, self._index = replica, index
        self._generators = replica.generators
        self._own: States = {}  # while the generators have the common seed
        self._untouched: list[Any] = []  # what `_probe` gives for that seed
        self._n_parts = 0  # of this step, between the calls of its closure

    def begin(self) -> None:
        """The only member draws as the script does alone."""
        if self._group.size <= 1 or self._steps.are_local:
            return
        self._own = self._own or self._generators.save()
        self._n_parts += 1
        seed = derive_seed(self._replica.seed, self._index, self._n_parts,
                           self._replica.steps[self._index])
        for i, generator in enumerate(self._generators.objects):
            generator.manual_seed(seed + i)
        Generators().seed(seed)
        self._untouched = self._probe()
        Generators().seed(seed)

    def pause(self) -> None:
        """The optimizer calls its closure. If it has used the generators, it
        may have set them to repeat a pass, so they stay as they are."""
        if self._own:
            left = self._generators.save()
            if not self._note_draws():
                left, self._own = self._own, {}
            self._generators.load(left)

    def end(self) -> None:
        if self._own:
            self._note_draws()
            self._generators.load(self._own)
        self._own, self._n_parts = {}, 0

    def _note_draws(self) -> bool:
        if has_drawn := not are_equal(self._untouched, self._probe()):
            self._group.judge(_abi.REPORT_SAME,
                              "the random numbers that its optimizer draws")
        return has_drawn

    def _probe(self) -> list[Any]:
        """In Python and NumPy a draw is much quicker than a copy."""
        numpy = sys.modules.get("numpy")
        return [random.random(), numpy and numpy.random.random(),
                *(x.get_state() for x in self._generators.objects)]
