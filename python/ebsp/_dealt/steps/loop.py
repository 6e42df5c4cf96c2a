# SPDX-License-Identifier: Apache-2.0
"""Follows the script from step to step, and skips those of other workers.

A step begins where the last one has ended, so it has all mini-batches of a
gradient accumulation. It ends when all parameters have had their update, or
else with the next mini-batch.
"""
from __future__ import annotations

import math
import weakref
from typing import Any, Callable

import torch
from torch import Tensor
from torch.optim import Optimizer

from ... import _nested
from ..._data.torch.generators import TorchGenerators
from ..._digest import derive_seed
from ..._follow import loop
from ..._follow.loop import FIRST_SKIPPED, Backward, Role
from ..._follow.template import give_zeros
from ..._state.torch.table import list_parameters
from .copies import ReplicaWithCopies
from .exchange import Exchange
from .pace import Pace
from .rates import Rates
from .samples import Samples
from .table import StepTable
from .values import Values


class Loop(loop.Loop):
    """See optimizers.Owner."""

    def __init__(self, exchange: Exchange, table: StepTable,
                 replica: ReplicaWithCopies, rates: Rates, values: Values,
                 on_growth: Callable[[], None]) -> None:
        super().__init__(table.is_training)
        self._exchange, self._table, self._replica = exchange, table, replica
        self._rates, self._on_growth = rates, on_growth
        self._values = values
        values.watch(self.calls)
        self.samples = Samples(self, exchange)
        self._generators = TorchGenerators(devices=table.devices)
        self._seed = torch.initial_seed()
        self._covered: weakref.WeakKeyDictionary[Optimizer, set[int]] = (
            weakref.WeakKeyDictionary())
        self._zeros: dict[int, Tensor] = {}  # see give_zeros
        self._own_outputs: list[Any] = []  # small ones, of the last own step
        self._rows = 0  # of the last forward pass
        self._pace = Pace(exchange)
        self._begin_step()

    # ---- from one step to the next ----

    def _begin_step(self) -> None:
        position, is_own = self._exchange.position, self._exchange.is_own
        learns = position < FIRST_SKIPPED
        role = (Role.COMPUTES if is_own
                else Role.LEARNS if learns else Role.SKIPS)
        self._begin_turn(position, role, self._own_outputs, learns, True)
        self._values.begin_step()
        self._forget_scales()
        self.n_passes = self._n_rows = 0
        self._losses: list[Tensor] = []
        self._updated: set[int] = set()  # the ids of parameters
        self._has_begun = self._has_computed = False
        if is_own:
            self._zeros.clear()

    def _end_step(self) -> None:
        exchange, samples = self._exchange, self.samples
        self._values.end_step()
        self._pace.end_step(self.role, self.calls.explain_delay)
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
        if not self._has_begun:
            self._pace.begin_step()
        self._has_begun = True

    def stop_skipping(self) -> None:
        self.role = Role.LEARNS
        self.calls.begin_batch()

    # ---- passes ----

    def note_forward(self, rows: int) -> None:
        self._rows = rows
        self._begin_pass()

    def _begin_pass(self) -> None:
        self.note_work()
        if self.role is Role.COMPUTES and not self._has_computed:
            self._exchange.begin_step(self._pace.own_seconds)
        self._has_computed = True

    def note_evaluation(self) -> None:
        self._values.note_evaluation()

    def _make_pass(self, backward: Backward) -> None:
        self._begin_pass()
        self._n_rows += self._rows
        self.samples.note_backward()
        if self.role is not Role.COMPUTES:
            self._skip(backward)
            give_zeros(self._table.trained, self._zeros)
            return
        self._losses += [x.detach().float() / backward.scale
                         for x in _nested.find(backward.losses,
                                               torch.is_tensor)
                         if x.numel() == 1]
        self._compute(backward)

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
