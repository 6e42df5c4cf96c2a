# SPDX-License-Identifier: Apache-2.0
"""Joins a script's own loop at its loader, as ebsp.join would. That is for a
run in which a worker may have no room for a whole mini-batch, and for local
steps.

A mini-batch is cut before the script computes anything with it, so the choice
is made when an iteration begins, from what the script has done until then.
"""
from __future__ import annotations

from typing import Any

import torch
from torch.utils.data import SequentialSampler

from .. import _claim, _command, _process
from .._follow import parts, readings
from .._follow.parts import Living
from .._patch import accelerate, names, pytorch, torchdata
from .._proof import finding


def _shuffles(loader: Any) -> bool:
    """Any order but that of the data set counts."""
    sampler = getattr(loader, "batch_sampler", None)
    while hasattr(sampler, "sampler"):
        sampler = getattr(sampler, "sampler")
    return hasattr(sampler, "__len__") and not isinstance(sampler,
                                                          SequentialSampler)


def _may_accumulate(loader: Any) -> bool:
    """A loop with fewer than two samples for each worker usually does."""
    size = getattr(getattr(loader, "batch_sampler", None), "batch_size", None)
    return accelerate.accumulates(loader) or (
        size is not None and size < 2 * _process.workers())


class Parts:
    """The models, optimizers and loaders that a library has been given."""

    def __init__(self) -> None:
        self._models, self._optimizers = Living(), Living()
        self._loaders = Living()
        self._sets_modes = False  # a model has been seen in training mode
        self._trained_on = Living()  # loaders
        self._first = Living()  # the first loader since each of those
        self._awaits_first = True
        self._has_joined = False
        self._forget_training()

    def _forget_training(self) -> None:
        self._joined_models = Living()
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

    def wants_cut(self, loader: Any) -> bool:
        """Whether a training on this loader joins here. With local steps the
        first training decides that for all later ones."""
        if must_cut():
            return True
        return (_process.expects_local_steps()
                and _process.get_mini_batches() == "auto"
                and (self._has_joined if _claim.is_taken()
                     else not _may_accumulate(loader)))

    def choose(self, loader: Any, resumes: bool = False) -> Any:
        """An iteration begins. Returns the loader to loop over. A new model
        begins a new training, and a new loader alone goes on with the old."""
        if _process.is_in_trainer() or not (
                _claim.may_join() and loader in self._loaders
                and self.list_trained()) or readings.is_served():
            return loader
        if any(x not in self._joined_models for x in self.list_trained()):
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
        if any(model.training for model in self.list_trained()):
            return _shuffles(loader) or is_first
        return _shuffles(loader) and not self._sets_modes

    def _join(self, loader: Any) -> None:
        _claim.take()
        self._has_joined = True
        from .._lockstep.torch import run
        from .._lockstep.trainings import end_previous
        from .._proof import tensors
        end_previous()  # which frees the same models in all workers
        models = self.list_trained()
        parts.new.clear()
        given = (models[0] if len(models) == 1 else models,
                 self._optimizers.get(), loader)
        if finding.is_asked():
            joined = tensors.join(*given, "mean")
        else:
            _, joined = run.start(*given, None, (), "mean")
        self._take(loader, joined)
        for model in models:
            self._joined_models.add(model)
        with names.for_training():
            names.on_undo(self._forget_training)

    def _change_loader(self, loader: Any) -> None:
        """One that is begun inside the joined loop stays whole."""
        from .._lockstep.torch.run import TorchRun
        run = _process.current()
        if (isinstance(run, TorchRun) and not run.epochs.is_inside
                and run.can_take(loader)):
            self._take(loader, run.take_loader(loader))

    def _take(self, loader: Any, joined: Any) -> None:
        self._loader, self._joined = loader, joined
        self._trained_on.add(loader)
        self._awaits_first = True

    def list_trained(self) -> list[Any]:
        """Leaves out the models that no optimizer steps, such as a teacher."""
        stepped = {id(x) for opt in self._optimizers.get()
                   for group in opt.param_groups for x in group["params"]}
        return [model for model in self._models.get()
                if any(id(x) in stepped for x in model.parameters())]


prepared = Parts()  # by accelerate or Fabric


def may_join() -> bool:
    """A plain loop leaves the run to any other part of the command that can
    join. Where steps are dealt, the loop of any trainer is a plain one."""
    if _process.is_in_followed_trainer() or (_claim.is_taken()
                                             and not _process.is_lockstep()):
        return True
    return _claim.may_join() and (bool(prepared.list_trained()) or not (
        _command.uses_ebsp() or _command.has_trainer()
        or _process.has_had_trainer()))


def must_cut() -> bool:
    """Whether an option of the run asks for the cut at the loader."""
    return _process.is_lockstep() and (
        _process.get_mini_batches() == "cut" or _process.has_limits())


def choose_prepared(loader: Any, resumes: bool = False) -> Any:
    """See Parts.choose."""
    is_early = (prepared.wants_cut(loader)
                or _process.get_mini_batches() == "whole")
    return prepared.choose(loader, resumes) if is_early else loader


class _Plain(Parts):
    """Finds the parts of a loop that no library has been given."""

    _is_choosing = False  # a joined loader begins the script's own

    def iterate(self, own: Any, loader: Any) -> Any:
        if (self._is_choosing or loader not in self._loaders
                or not (self.wants_cut(loader) and torch.is_grad_enabled())
                or prepared.list_trained() or not may_join()):
            return own(loader)
        try:
            self._is_choosing = True
            if parts.new.get() and not _process.is_in_trainer():
                self._find_parts()
            chosen = self.choose(loader)
            return own(loader) if chosen is loader else iter(chosen)
        finally:
            self._is_choosing = False

    def _find_parts(self) -> None:
        optimizers = parts.find_optimizers()
        for optimizer in optimizers:
            self.add_optimizer(optimizer)
        for model in parts.find_models(optimizers):
            self.add_model(model)


def watch_plain() -> None:
    plain = _Plain()
    pytorch.watch_new_loaders(plain.add_loader)
    pytorch.wrap_iteration(plain.iterate)
    torchdata.watch_loaders(plain.add_loader, plain.iterate)
