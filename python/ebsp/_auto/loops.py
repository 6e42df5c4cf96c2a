# SPDX-License-Identifier: Apache-2.0
"""Joins a script's own loop at its first backward pass.

Only that pass proves that the script trains, and shows what. A loop that has
to be cut from its first mini-batch on joins earlier; see loaders.py.
"""
from __future__ import annotations

import contextlib
import functools
import sys
from typing import Any, Iterator

import torch
from torch import Tensor
from torch.nn import ParameterList

from .. import _claim, _command, _process
from .._follow import parts, readings
from .._garbage import uncollected
from .._patch import names, python, pytorch, watched
from .._proof import finding
from .._state.torch.table import can_travel, list_parameters
from . import loaders
from .refusals import Refusals, check_own_memory

_ALONE = ("ebsp: warning: this loop trains without the run, which is left to "
          "the trainer of the command: to join the loop instead, add "
          "`import ebsp.torch as ebsp` and "
          "`loader = ebsp.join(model, opt, loader)`")


class _Joiner:
    def __init__(self) -> None:
        self._look: Any = self._join_if_due
        self._note_scaler: Any = parts.note_scaler
        self._refusals = Refusals()

    def follows_loaders(self) -> bool:
        return _claim.may_join() and not _is_in_trainer() and (
            readings.is_served() or not _process.current()
            or bool(parts.new.get()))

    def note_optimizer(self, optimizer: Any) -> None:
        """The compiler is imported by now, so keeping it out costs nothing."""
        if _claim.may_join() and not _is_in_trainer():
            parts.note_optimizer(optimizer)
            self._refusals.note_optimizer(optimizer)
            if not _process.is_lockstep():
                from .._dealt.steps import optimizers
                optimizers.watch(optimizer)
            elif isinstance(optimizer, torch.optim.LBFGS):
                from .._journal import steps
                steps.watch_first_step(optimizer)
            self._look = pytorch.uncompiled(self._join_if_due)
            self._note_scaler = pytorch.uncompiled(parts.note_scaler)

    def note_scaler(self, scaler: Any, losses: Any) -> None:
        self._note_scaler(scaler, losses)

    def backward(self, own: Any, *args: Any, **options: Any) -> Any:
        """A pass that has joined begins again, with the run's wrappers."""
        if self._look(args[0] if args else options.get("tensors")):
            own = torch.autograd.backward
        return own(*args, **options)

    def _join_if_due(self, losses: Any) -> bool:
        if not _claim.may_join() or _is_in_trainer():
            return False
        if not (self._refusals.has_own_optimizer(losses)
                or parts.begins_training(losses)):
            return False
        if not loaders.may_join():
            parts.new.clear()
            if _claim.is_open() and not _command.uses_ebsp():
                print(_ALONE, file=sys.stderr)
            return False
        check_own_memory(parts.list_reached(losses))
        if not _claim.take():
            return False
        self._join(losses)
        return True

    def _join(self, losses: Any) -> None:
        share = _share_passes if _process.is_lockstep() else _share_steps
        _process.begin_join()
        with uncollected():  # the search for the optimizers collects
            share(losses)
        with names.for_training():
            pytorch.wrap_backward(self.backward)


def _find_parts(losses: Any) -> tuple[list[Any], list[Any]]:
    """Returns the models and the optimizers of a new training."""
    optimizers = parts.find_optimizers(losses)
    parts.new.clear()
    if optimizers:
        return (parts.find_models(optimizers, loaders.prepared.list_trained()),
                optimizers)
    reached = parts.list_reached_parameters(losses)
    models = parts.find_holders(reached)
    held = {x for model in models for x in model.parameters()}
    loose = [x for x in reached if x not in held]
    return models + [ParameterList(loose)] * bool(loose), []


def _share_passes(losses: Any) -> None:
    from .._lockstep.trainings import end_previous
    from .._skip import run
    is_same = run.is_same_pass(losses)
    end_previous()
    with python.searching_once():
        models, optimizers = _find_parts(losses)
        with _thawed(_list_paused(models, optimizers)):
            run.start(models, optimizers,
                      ends_loader=bool(loaders.prepared.list_trained()),
                      is_same=is_same)


def _list_paused(models: list[Any], optimizers: list[Any]) -> list[Tensor]:
    """The parameters of the optimizers that have only frozen ones. A GAN
    freezes each model during the other's pass, and a run that takes in further
    parameters cannot be resumed. An earlier release has left them out of its
    runs, which the number of their tensors shows."""
    from .._state.torch.tensors import Tensors
    paused = [x for group in map(list_parameters, optimizers)
              if not any(x.requires_grad for x in group)
              for x in group if x.is_floating_point() and can_travel(x)]
    if paused and _process.count_run_tensors() == len(
            Tensors(models, optimizers).entries):
        return []
    return paused


@contextlib.contextmanager
def _thawed(parameters: list[Tensor]) -> Iterator[None]:
    for x in parameters:
        x.requires_grad_(True)
    try:
        yield
    finally:
        for x in parameters:
            x.requires_grad_(False)


def _share_steps(losses: Any) -> None:
    """The run has the tensors of the first training only."""
    from .._dealt.steps import run
    if isinstance(current := _process.current(), run.StepsRun):
        parts.new.clear()
        current.go_alone()
    else:
        run.start(*_find_parts(losses))


def _is_in_trainer() -> bool:
    return _process.is_in_trainer() or _process.is_in_tuner()


@functools.lru_cache(maxsize=None)
def watch() -> None:
    if not finding.is_asked():
        joiner = _Joiner()
        pytorch.watch_new_optimizers(joiner.note_optimizer)
        _claim.on_following.add(joiner.note_optimizer)
        pytorch.watch_scaling(joiner.note_scaler, may_compile=True)
        pytorch.wrap_backward(joiner.backward, may_compile=True)
        watched.wrap_compiler()
        readings.watch(joiner.follows_loaders)
        loaders.watch_plain()
