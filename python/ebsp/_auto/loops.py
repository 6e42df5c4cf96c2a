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

from .. import _process
from .._error import Error
from .._patch import names
from .._proof import finding
from . import claim


class _Living:
    """Objects in their order, which the script may still free."""

    def __init__(self) -> None:
        self._references: list[weakref.ref[Any]] = []

    def __contains__(self, x: Any) -> bool:
        return any(x is other for other in self.get())

    def add(self, x: Any) -> None:
        if x not in self:
            self._references = [weakref.ref(y) for y in (*self.get(), x)]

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
        self._trained_on = _Living()  # loaders
        self._first = _Living()  # the first loader since each of those
        self._awaits_first = True
        self._forget_training()

    def _forget_training(self) -> None:
        self._joined_models = _Living()
        self._loader: Any = None  # the script's, which is joined now
        self._joined: Any = None  # and what takes its place

    def add_model(self, model: Any) -> None:
        self._models.add(model)
        self._sets_modes |= model.training

    def add_optimizer(self, optimizer: Any) -> None:
        if not _process.is_in_trainer():  # which may use accelerate
            self._optimizers.add(optimizer)

    def add_loader(self, loader: Any) -> None:
        self._loaders.add(loader)
        if self._awaits_first:
            self._first.add(loader)
        self._awaits_first = False

    def choose(self, loader: Any, resumes: bool = False) -> Any:
        """An iteration begins. Returns the loader to loop over. A new model
        begins a new training, and a new loader alone goes on with the old."""
        if _process.is_in_trainer() or not (
                claim.may_join() and loader in self._loaders
                and self._list_trained()):
            return loader
        if any(x not in self._joined_models for x in self._list_trained()):
            if resumes or self._trains(loader, loader in self._first):
                self._join(loader)
        elif loader is not self._loader and self._trains(loader, False):
            self._change_loader(loader)
        return self._joined if loader is self._loader else loader

    def _trains(self, loader: Any, is_first: bool) -> bool:
        """Whether the iteration that begins looks like a training. A
        pretrained model comes in evaluation mode, and may be trained so."""
        if not torch.is_grad_enabled():
            return False
        if loader in self._trained_on:
            return True
        if any(model.training for model in self._list_trained()):
            return _shuffles(loader) or is_first
        return _shuffles(loader) and not self._sets_modes

    def _join(self, loader: Any) -> None:
        claim.take()
        from .._proof import tensors
        from .._sync.torch import run
        from .._sync.trainings import end_previous
        end_previous()  # which frees the same models in all workers
        models = self._list_trained()
        parts = (models[0] if len(models) == 1 else models,
                 self._optimizers.get(), loader)
        self._take(loader, tensors.join(*parts, "mean") if finding.is_asked()
                   else run.start(*parts, None, (), "mean")[1])
        for model in models:
            self._joined_models.add(model)
        with names.for_training():
            names.on_undo(self._forget_training)

    def _change_loader(self, loader: Any) -> None:
        """One that is begun inside the joined loop stays whole."""
        from .._sync.torch.run import TorchRun
        run = _process.current()
        if (isinstance(run, TorchRun) and not run.epochs.is_inside
                and run.can_take(loader)):
            self._take(loader, run.take_loader(loader))

    def _take(self, loader: Any, joined: Any) -> None:
        self._loader, self._joined = loader, joined
        self._trained_on.add(loader)
        self._awaits_first = True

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
