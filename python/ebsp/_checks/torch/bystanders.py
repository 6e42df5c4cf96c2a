# SPDX-License-Identifier: Apache-2.0
"""Compares the modules beside the trained model, such as a teacher.

Each worker loads them itself, and no state has them. So a run can only say
that they differ.
"""
from __future__ import annotations

import contextlib

from torch.nn import Module

from ... import _process
from ..._digest import digest
from ..._follow.parts import list_outermost
from ..._group.events import Listener
from ..._lockstep.torch.run import TorchRun
from ..._patch.python import find_objects
from ..._state.torch.constants import are_close, sample


class Bystanders(Listener):
    def __init__(self, run: TorchRun) -> None:
        self._run = run

    def on_join(self) -> None:
        """After a first training only the lead may have changed a module. A
        script that asks for its rank may differ on purpose."""
        group = self._run.group
        if (group.size < 2 or not self._run.membership.is_founder
                or _process.has_left_training()):
            return
        own = self._sample_modules()
        told = group.try_gather("the modules beside the model", own)
        for key, of_lead in told.get(group.lead, {}).items():
            if len(own.get(key, ())) == len(of_lead) and not (
                    _process.has_told_rank() or all(
                        any(are_close(x, y) for y in own[key])
                        for x in of_lead)):
                group.doubt(
                    f"a {key[0]} beside the trained model has other weights "
                    "than in the lead worker", "load it from the same file, "
                    "or seed the generator that draws it", can_check=False)

    def _sample_modules(self) -> dict[tuple[str, int], list[list[float]]]:
        """The key has the name of their class, and stands for their shapes."""
        found: dict[tuple[str, int], list[list[float]]] = {}
        for module in list_outermost(find_objects(
                lambda kind: issubclass(kind, Module))):
            with contextlib.suppress(Exception):  # it is unfinished or lazy
                others = [x for x in Module.parameters(module)
                          if not self._run.tensors.has(x)]
                key = type(module).__name__, digest(x.shape for x in others)
                if numbers := [y for x in others for y in sample(x)]:
                    found.setdefault(key, []).append(numbers)
        return found
