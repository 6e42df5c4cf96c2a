# SPDX-License-Identifier: Apache-2.0
"""A PyTorch script in lockstep; see ebsp._lockstep.

    tensors.py     which tensors of the model travel
    gradients.py   the exchange at the end of a backward pass
    optimizers.py  watches the steps of the script's own optimizers
    replica.py     the state for newcomers and checkpoints
    loader.py      cuts the mini-batches of a DataLoader
    saving.py      torch.save in all workers
    accelerate.py  optimizers and loaders that accelerate has prepared
    trainers.py    is shared by hugging_face.py and lightning.py
    *_record.py    the counts and callbacks of these two, for newcomers
"""
from __future__ import annotations

import warnings
from typing import Any, Iterable, Sequence

import torch
from torch.nn import Module, ModuleList
from torch.optim import Optimizer

from ... import _keep, _process
from ..._client import Client
from ..._lockstep.local import LocalRun
from .._memory import Mapped
from . import accelerate as _accelerate
from . import loader as _loader
from . import optimizers as _optimizers
from .gradients import Gradients
from .replica import Replica, TorchGenerators
from .saving import guard_saves
from .tensors import Tensors, list_parameters


class TorchRun(LocalRun):
    def __init__(self, client: Client, tensors: Tensors,
                 optimizers: list[Optimizer], generators: TorchGenerators,
                 keep: Sequence[object], reduction: str) -> None:
        memory = Mapped(client, tensors.device)
        self._replica = Replica(tensors, memory, optimizers, generators, keep)
        super().__init__(client, self._replica, reduction)
        self._has_searched = False  # for optimizers that were not joined
        self.has_optimizer = bool(optimizers)
        self._tensors = tensors
        self._forward_hooks: list[Any] = []
        self._n_before_forward = 0  # calls of share
        self._gradients = Gradients(self, tensors, memory)
        for i, optimizer in enumerate(optimizers):
            self._watch(optimizer, i)
        _optimizers.watch_scalers(optimizers, self)
        if optimizers:
            _optimizers.watch_new(self._adopt)

    def _adopt(self, opt: Optimizer) -> None:
        """Joins an optimizer of the model that the script creates later."""
        if all(map(self._tensors.has, list_parameters(opt))):
            self._watch(opt, self._replica.adopt(opt))

    def _watch(self, opt: Optimizer, index: int) -> None:
        _optimizers.watch(opt, index, self, self._gradients,
                          self._replica.optimizers)

    def share(self, rows: Any) -> Any:
        """An evaluation gets all rows."""
        if not torch.is_grad_enabled():
            return rows
        if not (self.feed or self._forward_hooks or self.passes.current):
            self._forward_hooks = [
                model.register_forward_pre_hook(self._note_forward)
                for model in self._tensors.models]
        return super().share(rows)

    def begin_pass(self) -> float:
        """A script that calls share between the forward and the backward pass
        reads ahead. Earlier calls are of one mini-batch, or were a peek."""
        if self._forward_hooks and self.passes.lag is None:
            n = len(self.passes.pending)
            self.passes.lag = n - (self._n_before_forward or n)
        while self._forward_hooks:
            self._forward_hooks.pop().remove()
        if not self._has_searched and self.group.size > 1:
            self._has_searched = True
            _optimizers.watch_others(self, self._tensors.trained)
        return super().begin_pass()

    def take_rates(self, rates: list[Any]) -> None:
        own = self.replica.get_rates()
        super().take_rates(rates)
        if (own != self.replica.get_rates() and self.epochs.n_skipped == 0
                and self._replica.follows_plateau()):
            self.group.warn(
                "ReduceLROnPlateau decides otherwise than in the lead, whose "
                "rate all take: give it `ebsp.mean(loss)`, and not the loss "
                "of this worker's shares")

    def skip(self) -> None:
        """A scheduler may step in an empty epoch; its state is taken later."""
        warnings.filterwarnings("ignore", r"Detected call of `lr_scheduler")
        super().skip()

    def _note_forward(self, module: Module, inputs: Any) -> None:
        if torch.is_grad_enabled():
            self._n_before_forward = len(self.passes.pending)


def _as_list(x: Any) -> list[Any]:
    if isinstance(x, (list, tuple)):
        return list(x)
    return [] if x is None else [x]


def start(model: Module | Sequence[Module],
          opt: Optimizer | Sequence[Optimizer] | None, loader: Any,
          epochs: int | None, keep: Iterable[object], reduction: str,
          kind: type[TorchRun] = TorchRun) -> tuple[TorchRun, Any]:
    """Joins the run. Returns it, and the loader to loop over."""
    optimizers, kept = list(map(_accelerate.unwrap, _as_list(opt))), list(keep)
    given, loader = loader, _accelerate.unwrap(loader)
    _keep.save(kept)  # fails early for what cannot be kept
    whole = model if isinstance(model, Module) else ModuleList(model)
    tensors = Tensors(whole, _as_list(model), optimizers)
    client = _process.connect(tensors.entries, epochs, lockstep=1,
                              least=tensors.least, **_loader.describe(loader))
    generators = TorchGenerators(_loader.find_generators(loader),
                                 tensors.device)
    run = kind(client, tensors, optimizers, generators, kept, reduction)
    _process.enter(run)
    _accelerate.adapt(run, _as_list(opt), given)
    run.tell_epoch = lambda: _loader.find_epoch(loader)
    run.begin(None if loader is None else _loader.make_feed(loader, run))
    guard_saves(run)
    if loader is None:
        return run, None
    joined = _loader.stand_in(loader, run, run.note_division)
    return run, _accelerate.rewrap(given, joined, run)
