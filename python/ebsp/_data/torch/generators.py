# SPDX-License-Identifier: Apache-2.0
"""The random generators of a PyTorch script."""
from __future__ import annotations

import contextlib
from typing import Any, Iterator, Sequence

import torch

from ..._device import memory
from ..._digest import derive_seed, digest
from ..._generators import Generators
from ..._patch.pytorch import get_default_device
from ..._state.torch.table import fingerprint


class TorchGenerators(Generators):
    """Those of the process, of a loader, and of the model's devices, or else
    of the default device."""

    def __init__(self, of_loader: Sequence[torch.Generator] = (),
                 devices: Sequence[torch.device] | None = None) -> None:
        self.objects = [torch.default_generator, *of_loader]
        if devices is None:
            devices = [get_default_device()]
        for device in devices:
            self.objects += memory.find_generators(device)

    def save(self) -> dict[str, Any]:
        return {**super().save(), "torch": [
            (x.device.type, x.get_state()) for x in self.objects]}

    def load(self, states: dict[str, Any]) -> None:
        super().load(states)
        for x, (device, state) in zip(self.objects, states["torch"]):
            if x.device.type == device and len(state) == len(x.get_state()):
                x.set_state(state)

    def seed(self, seed: int) -> None:
        super().seed(seed)
        torch.manual_seed(seed)

    def seed_each(self, seed: int) -> None:
        """Unlike `seed` this takes in those of the loader, and leaves the
        other devices alone."""
        super().seed(seed)
        for generator in self.objects:
            generator.manual_seed(seed)

    @contextlib.contextmanager
    def seeded(self, seed: int) -> Iterator[None]:
        """Draws from this seed, and then goes on as before."""
        own = self.save()
        try:
            self.seed_each(seed)
            yield
        finally:
            self.load(own)

    def describe_seeds(self) -> int:
        return digest([super().describe_seeds(), torch.initial_seed()])

    def diverge(self, *numbers: int) -> None:
        """A script may have seeded only PyTorch, and then is repeatable."""
        state = torch.default_generator.get_state()
        self.seed(derive_seed(fingerprint(state), *numbers))
