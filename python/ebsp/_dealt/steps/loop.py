# SPDX-License-Identifier: Apache-2.0
"""Follows the script from step to step, and skips those of other workers.

A step begins where the last one has ended, so it has all mini-batches of a
gradient accumulation. It ends when all parameters have had their update, or
else with the next mini-batch.
"""
from __future__ import annotations

import contextlib
import math
import weakref
from typing import Any, Callable, ContextManager

import torch
from torch import Tensor
from torch.optim import Optimizer

from ... import _nested
from ..._advice import OWN_RESUME
from ..._auto.parts import take_scaler
from ..._data.torch.generators import TorchGenerators
from ..._digest import derive_seed
from ..._error import warn
from ..._skip.calls import FIRST_SKIPPED, RENEWAL, Calls
from ..._skip.template import give_zeros
from ..._sync.torch.table import list_parameters
from .copies import ReplicaWithCopies
from .exchange import Exchange
from .rates import Rates
from .samples import Samples
from .table import StepTable


class Loop:
    """See calls.Owner, optimizers.Owner and samples.Steps."""

    def __init__(self, exchange: Exchange, table: StepTable,
                 replica: ReplicaWithCopies, rates: Rates,
                 on_growth: Callable[[], None]) -> None:
        self._exchange, self._table, self._replica = exchange, table, replica
        self._rates, self._on_growth = rates, on_growth
        self.calls, self.samples = Calls(self), Samples(self, exchange)
        self._generators = TorchGenerators(devices=table.devices)
        self._seed = torch.initial_seed()
        self._covered: weakref.WeakKeyDictionary[Optimizer, set[int]] = (
            weakref.WeakKeyDictionary())
        self._zeros: dict[Tensor, Tensor] = {}  # gradients, by parameter
        self._own_outputs: list[Any] = []  # small ones, of the last own step
        self._kept = 0  # the step that stands in for others
        self._rows = 0  # of the last forward pass
        self._was_training = False
        self._begin_step()

    # ---- from one step to the next ----

    def _begin_step(self) -> None:
        position, is_own = self._exchange.position, self._exchange.is_own
        self.keeps = position < FIRST_SKIPPED or is_own and (
            self.calls.has_missed or position >= self._kept + RENEWAL)
        self.skips = position >= FIRST_SKIPPED and not is_own
        self._kept = position if self.keeps else self._kept
        self.calls.begin_batch(self.skips, self.keeps, self._own_outputs)
        self.n_passes = self._n_rows = 0
        self._losses: list[Tensor] = []
        self._updated: set[int] = set()  # the ids of parameters
        self._has_begun = False
        if is_own:
            self._zeros.clear()

    def _end_step(self) -> None:
        exchange, samples = self._exchange, self.samples
        if exchange.is_own:
            self._own_outputs = [x.tolist() for x in self.calls.losses]
        if exchange.is_own and exchange.leads:
            exchange.tell_notice("rates", self._rates.last)
        loss = sum(map(float, self._losses)) if self._losses else math.nan
        n_left = samples.count_steps_left()
        exchange.end_step(samples.count_samples() or self._n_rows or 1, loss,
                          0 if n_left is None
                          else exchange.position + 1 + n_left)
        samples.end_step()
        if n_left == 0:
            exchange.await_steps()
        self.seed(0)
        self._begin_step()

    def seed(self, number: int) -> None:
        """A skipped step draws no random numbers, so the workers take new
        seeds to agree again."""
        self._generators.seed_each(
            derive_seed(self._seed, self._exchange.position, number))

    def end_updated_step(self) -> None:
        if self._updated:
            self._end_step()

    def note_work(self) -> None:
        """The script is about to load or compute for a step."""
        if not self._has_begun and self._table.has_grown():
            self._on_growth()
        self._has_begun = True

    def stop_skipping(self) -> None:
        self.skips = False
        self.calls.begin_batch()

    # ---- passes ----

    def note_forward(self, rows: int) -> None:
        self._rows = rows
        self.note_work()

    def note_arguments(self, tensors: list[Tensor]) -> None:
        """All passes of a step belong to one worker anyway."""

    def note_evaluation(self) -> None:
        exchange = self._exchange
        if exchange.leads and exchange.is_repeating and exchange.position:
            warn("the script repeats its evaluations with one model, which "
                 "misleads its best score and its count for an early stop: "
                 f"if these matter, {OWN_RESUME}")

    def is_evaluating(self) -> bool:
        return self._was_training and not self._table.is_training()

    def seeded(self, number: int) -> ContextManager[None]:
        """The seed of the step serves for all its calls."""
        return contextlib.nullcontext()

    def backward(self, compute: Callable[[], None], losses: Any,
                 retains_graph: bool) -> None:
        self._was_training = self._table.is_training()
        self.n_passes += 1
        self._n_rows += self._rows
        self.samples.note_backward()
        scaler = take_scaler()
        scale = scaler.get_scale() if scaler else 1.0
        self.calls.end_forward(losses, scale)
        if not self._exchange.is_own:
            self.calls.skip_backward(losses, retains_graph)
            give_zeros(self._table.trained, self._zeros)
            return
        self._losses += [x.detach().float() / scale
                         for x in _nested.find(losses, torch.is_tensor)
                         if x.numel() == 1]
        with self.calls.unwatched():
            compute()

    # ---- updates ----

    def _find_covered(self, opt: Optimizer) -> set[int]:
        if opt not in self._covered:
            self._covered[opt] = {id(x) for x in list_parameters(opt)
                                  if self._table.has(x) and x.numel()}
        return self._covered[opt]

    def begin_update(self, opt: Optimizer) -> bool:
        exchange = self._exchange
        if not self._find_covered(opt):  # it optimizes an input
            return True
        if not self._updated:
            self._rates.begin_update(exchange.position)
        if not exchange.is_own:
            return False
        if not self._updated:
            exchange.begin_update()
        if exchange.forgets_state():
            opt.state.clear()
        return True

    def end_update(self, opt: Optimizer) -> None:
        """Without a loader only a second update shows that the rest of the
        parameters get none."""
        if not (self.n_passes and (covered := self._find_covered(opt))):
            return
        if self._exchange.is_own:
            self._replica.end_update(opt)
        is_repeated = not (self.samples.has_loader
                           or self._updated.isdisjoint(covered))
        self._updated |= covered
        if is_repeated or len(self._updated) >= len(self._table.trained):
            self._end_step()
