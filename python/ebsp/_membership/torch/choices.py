# SPDX-License-Identifier: Apache-2.0
"""Reads what a script has chosen for a training; see _membership/choices.py.

It leaves out what a script may choose by its device, and what a training
changes.
"""
from __future__ import annotations

from typing import Any, Mapping, Sequence

from torch.nn import Module, ReLU
from torch.optim import Optimizer

from ..._patch import pytorch
from ..choices import Choices


def read_floats(settings: Mapping[Any, Any], of: str = "") -> Choices:
    """Whole numbers may count the processes or devices of a machine."""
    return {f"{name}{of}": float(x) for name, x in settings.items()
            if isinstance(x, float)}


def read_attributes(owner: object, names: str) -> Choices:
    found = {name: getattr(owner, name, None) for name in names.split()}
    return {name: x if isinstance(x, (int, float)) else str(x)
            for name, x in found.items() if x is not None}


def read(model: Module, optimizers: Sequence[Optimizer]) -> Choices:
    found: Choices = {}
    for i, opt in enumerate(optimizers):
        if type(opt).__module__.startswith("torch."):
            found[f"optimizer {i}"] = type(opt).__name__
        found.update(read_floats(getattr(opt, "defaults", {}),
                                 f" of optimizer {i}"))
    for name, module in model.named_modules():
        layer = f'layer "{pytorch.plain_name(name)}"'
        if type(module).__module__ == ReLU.__module__:  # an activation
            found[layer] = type(module).__name__
        found.update(read_floats(pytorch.find_dropout_rates(module),
                                 f" of {layer}"))
    return found
