# SPDX-License-Identifier: Apache-2.0
"""Finds the loader that trains in a script's own loop.

A mini-batch is cut before the script computes anything with it, so the choice
is made when an iteration begins, from what the script has done until then.
"""
from __future__ import annotations

import weakref
from typing import Any

import torch
from torch.utils.data import SequentialSampler

from .._error import Error
from .._proof import finding
from . import claim


class _Living:
    """Objects in their order, which the script may still free."""

    def __init__(self) -> None:
        self._references: list[weakref.ref[Any]] = []

    def add(self, x: Any) -> None:
        known = self.get()
        if not any(x is other for other in known):
            self._references = [weakref.ref(y) for y in (*known, x)]

    def get(self) -> list[Any]:
        return [x for ref in self._references if (x := ref()) is not None]


def _shuffles(loader: Any) -> bool:
    """Any order but that of the data set counts."""
    sampler = getattr(loader, "batch_sampler", None)
    while hasattr(sampler, "sampler"):
        sampler = getattr(sampler, "sampler")
    return hasattr(sampler, "__len__") and not isinstance(sampler,
                                                          SequentialSampler)


class Parts:
    """The models, optimizers and loaders that a library has been given."""

    def __init__(self) -> None:
        self._models, self._optimizers = _Living(), _Living()
        self._loaders = _Living()
        self._sets_modes = False  # a model has been seen in training mode
        self._joined: Any = None  # keeps the loader's id from being reused

    def add_model(self, model: Any) -> None:
        self._models.add(model)
        self._sets_modes |= model.training

    def add_optimizer(self, optimizer: Any) -> None:
        self._optimizers.add(optimizer)

    def add_loader(self, loader: Any) -> None:
        self._loaders.add(loader)

    def has_loader(self, loader: Any) -> bool:
        """Whether this loader could be joined now."""
        return (claim.is_open() and bool(self._list_trained())
                and any(loader is x for x in self._loaders.get()))

    def trains(self, loader: Any) -> bool:
        """Whether the iteration that begins looks like a training. A
        pretrained model comes in evaluation mode, and may be trained so."""
        if not torch.is_grad_enabled():
            return False
        if any(model.training for model in self._list_trained()):
            return _shuffles(loader) or loader is self._loaders.get()[0]
        return _shuffles(loader) and not self._sets_modes

    def join(self, loader: Any) -> Any:
        """Returns the loader to loop over."""
        claim.take()
        from ..torch import _lockstep, _proof
        self._joined, models = loader, self._list_trained()
        parts = (models[0] if len(models) == 1 else models,
                 self._optimizers.get(), loader)
        if finding.is_asked():
            return _proof.join(*parts, "mean")
        return _lockstep.start(*parts, None, (), "mean")[1]

    def refuse_pass(self) -> None:
        """Every worker would train alone, and the run would fail only when
        they have finished."""
        if claim.is_open() and self._optimizers.get():
            raise Error("the script trains, but ebsp has not found the loader "
                        "that it trains on: add `import ebsp.torch` and "
                        "`loader = ebsp.torch.join(model, opt, loader)`; see "
                        "TRAINERS in ebsp-python(7)")

    def _list_trained(self) -> list[Any]:
        """Leaves out the models that no optimizer steps, such as a teacher."""
        stepped = {id(x) for opt in self._optimizers.get()
                   for group in opt.param_groups for x in group["params"]}
        return [model for model in self._models.get()
                if any(id(x) in stepped for x in model.parameters())]
