# SPDX-License-Identifier: Apache-2.0
"""Joins a PyTorch script to a run in lockstep, and builds the parts that know
PyTorch."""
from __future__ import annotations

import functools
import gc
import sys
from typing import Any, Callable, Iterable, Iterator, Sequence

import torch
from torch.nn import Module
from torch.optim import Optimizer

from ... import _nested, _process
from ..._accumulation.window import Window
from ..._client.client import Client
from ..._collectives.torch.batch_norm import BatchNorm
from ..._collectives.torch.gathers import Gathers
from ..._data.torch.generators import TorchGenerators
from ..._data.torch.loaders import find_generators, find_original
from ..._device import cards
from ..._device.mapped import Mapped
from ..._device.spread import map_memory
from ..._group.cuts import Grain, Plan, round_up
from ..._group.meetings import Meetings
from ..._group.passes import Pass
from ..._loop.torch import loader as _loader
from ..._membership.choices import Choices
from ..._membership.torch import choices
from ..._objects import is_own
from ..._patch import accelerate, fabric, names, pytorch
from ..._state import keeping
from ..._state.torch import needs
from ..._state.torch.replica import Replica
from ..._state.torch.tensors import Tensors, as_list
from ..._sync.torch.divisors import Divisors
from ..._sync.torch.forward import ForwardWatch
from ..._sync.torch.gradients import Gradients
from ..._sync.torch.optimizers import Optimizers
from ..._sync.torch.statistics import Statistics
from .. import guards
from ..run import LockstepRun
from ..trainings import end_previous
from . import collectives
from .derived import OtherLoaders


class TorchRun(LockstepRun):
    _replica: Replica

    def __init__(self, client: Client, tensors: Tensors,
                 optimizers: list[Optimizer], loader: Any,
                 keep: Sequence[object], reduction: str) -> None:
        self.tensors, self.loader = tensors, loader
        memory = self._map_memory(client)
        self.generators = generators = TorchGenerators(
            find_generators(loader), tensors.devices)
        replica = Replica(tensors, memory, optimizers, generators, keep)
        self.sources = _loader.make_sources(loader)
        make_feed = functools.partial(_loader.make_feed, loader, self.sources,
                                      replica, lambda: self.epochs.loader)
        super().__init__(client, replica,
                         None if loader is None else make_feed, reduction,
                         has_optimizer=bool(optimizers))
        self.scalers = replica.scalers
        # The script's objects whose code runs in a step.
        self.owners: list[object] = [*filter(is_own, tensors.whole.modules())]
        self._forward = ForwardWatch(tensors.models, self.passes)
        self._others = others = OtherLoaders(self, loader, self.sources,
                                             tensors.is_training)
        others.watch()
        self.divisors = Divisors(self.group, self.collectives, self.stepping)
        gradients = Gradients(self.group, self.stepping, tensors, memory,
                              replica.scalers, self.divisors, self._begin_pass,
                              self.listeners)
        replica.scalers.watch()
        self.divisors.watch()
        self.gradients = gradients
        gradients.watch(self._follow_model)
        self.statistics = Statistics(self.group, self.tensors)
        if self.windowing:
            self.windowing.combine_with(gradients, self.statistics)
        self.gathers = Gathers(self.group, self.collectives, self.stepping,
                               gradients)
        self.meetings = Meetings(self.group, self.stopwatch)
        self.batch_norm = norm = BatchNorm(self.group, self.collectives,
                                           self.passes, tensors, gradients,
                                           self.meetings)
        self.listeners += norm, norm.cost
        norm.watch()
        Optimizers(self.group, self.passes, self.stepping, replica, tensors,
                   gradients, lambda: self.gathers.abstain(norm.answer),
                   others.explain_pass).watch(self._take_optimizer,
                                              self._begin_step)
        collectives.replace_in_lightning(self.gathers, self)
        # A decorator would import the compiler together with this package.
        self._gather = pytorch.uncompiled(self._gather_any)

    @property
    def seed(self) -> int:
        """All members have the same."""
        return self._replica.seed

    def _map_memory(self, client: Client) -> Mapped:
        return map_memory(client, self.tensors.devices,
                          lambda text: self.group.warn(text))

    def _follow_model(self) -> None:
        """Opens the run anew if the script has unfrozen or added parameters.
        """
        if not (self.membership.is_live and self.tensors.has_grown()):
            return
        client = self.group.client
        self.ending.end_tensors()
        self.tensors.grow()
        client.open(self.tensors.entries, **client.described)
        needs.tell(client, self.tensors, self._replica.optimizers)
        memory = self._map_memory(client)
        self._replica.take_memory(memory)
        self.gradients.take_memory(memory)
        self.membership.enter_again()
        self.local.follow_tensors()
        self.stopwatch.spoil()

    def add_owners(self, owners: Iterable[object]) -> None:
        """A trainer calls these in its steps, besides the model."""
        self.owners += owners

    def can_take(self, loader: Any) -> bool:
        return _loader.can_follow(accelerate.unwrap(loader), self.sources,
                                  self.group.client.start.ahead)

    @names.for_training()
    def take_loader(self, loader: Any) -> Any:
        """The training goes on with another loader. Returns the one to loop
        over."""
        if not (self.loop and self.can_take(loader)):
            self.group.fail("the new training loader is of another kind than "
                            "the first, or has more processes: make them "
                            "alike, or call fit once for each")
        given = accelerate.unjoin(loader, find_original)
        self.loop.end_iteration()
        plain = accelerate.unwrap(given)
        _loader.change(plain, self.sources, self.feed)
        self.take_data(_loader.describe_data(
            plain, _loader.describe(plain).get("sketch", ())))
        self.epochs.note_new_data()
        return _join_loader(self, given)

    def _begin_pass(self, losses: Any) -> Pass:
        """Does all that comes before a backward pass on these losses."""
        self._others.check_pass()
        self._replica.note_pass()
        self._forward.end()  # the guess of the pass needs what it has seen
        coming = self.stepping.begin_pass()
        self.divisors.begin_pass(coming.scale, losses)
        return coming

    def _take_optimizer(self, opt: Optimizer) -> None:
        """The run is about to wrap its steps."""

    def _begin_step(self, opt: Optimizer) -> None:
        """The optimizer is about to use its gradients."""

    def gather(self, x: Any) -> Any:
        return self._gather(x)

    def _gather_any(self, x: Any) -> Any:
        if any(map(torch.is_tensor, _nested.walk(x))):
            return self.gathers.gather(x, "ebsp.gather()")
        return super().gather(x)

    def share(self, rows: Any) -> Any:
        """An evaluation gets all rows."""
        if not torch.is_grad_enabled():
            return rows
        self._others.note_share(rows)
        if not self.loop:
            self._forward.begin()
        return super().share(rows)


@names.for_training()
def start(model: Module | Sequence[Module],
          opt: Optimizer | Sequence[Optimizer] | None, loader: Any,
          epochs: int | None, keep: Iterable[object], reduction: str,
          grain: Grain = Grain(), chosen: Choices | None = None,
          make_run: Callable[..., TorchRun] = TorchRun,
          least: int | None = None,
          can_catch_up: bool = False) -> tuple[TorchRun, Any]:
    """Joins the run for one training. Returns it, and the loader to loop over.
    `chosen` takes the place of the settings that are compared by default,
    and `least` that of the smallest share that the model allows. See
    LockstepRun.begin for `can_catch_up`."""
    _process.begin_join()
    end_previous()
    pytorch.check()
    optimizers = list(map(fabric.unwrap_optimizer, as_list(opt)))
    kept = list(keep)
    given = accelerate.unjoin(loader, find_original)
    loader = accelerate.unwrap(given)
    keeping.save(kept)  # fails early for what cannot be kept
    tensors = Tensors(model, optimizers)
    least = round_up(least or tensors.least, grain.unit)
    client = _process.connect(tensors.entries, epochs, lockstep=1, least=least,
                              **_loader.describe(loader))
    needs.tell(client, tensors, optimizers)
    cards.report(client, tensors.devices)
    if len(tensors.devices) > 1:
        pytorch.keep_backward_in_thread()
    run = make_run(client, tensors, optimizers, loader, kept, reduction)
    run.group.cutter.keep_together(grain)
    guards.attach(run, has_torch=True)
    run.take_data(_loader.describe_data(loader, client.start.sketch))
    _process.enter(run)
    accelerate.adapt(run, as_list(opt), given)
    fabric.adapt(run)
    # The imports have left a full collection due, unless one has just been
    # made. Each worker would make it in another step, while the others wait.
    # An unchanged loop has made one, and joins with the collector paused.
    if (client.memory.workers > 1 and gc.isenabled() and gc.get_count()[2] > 1
            and not _process.has_left_training()):
        gc.collect()
    run.begin(choices.read(tensors.whole, optimizers) if chosen is None
              else chosen, can_catch_up)
    if warning := tensors.explain_offloading():
        run.group.warn(warning)
    joined = _join_loader(run, given)
    if "accelerate" in sys.modules:
        collectives.replace_in_accelerate(run.gathers, run)
    return run, joined


def _join_loader(run: TorchRun, given: Any) -> Any:
    """`given` may be a loader that accelerate has prepared."""
    if not (run.loop and run.windowing):
        return None
    loader, windowing = accelerate.unwrap(given), run.windowing
    if given is not loader:  # accelerate reads one mini-batch ahead
        run.passes.ahead.set_lag(1, is_fixed=True)

    def count_with(prepared: Any) -> None:
        run.epochs.count_with(None if given is loader else prepared)

    def choose_joined() -> None:
        if run.sources:
            run.sources.choose()

    def read_windows(size: int) -> Iterator[Any] | None:
        if not torch.is_grad_enabled():
            return None
        choose_joined()
        count_with(given)
        return accelerate.as_epoch(given, windowing.read(
            size, loader, functools.partial(accelerate.place, given)))

    def read_accumulated(size: int) -> Iterator[Window]:
        choose_joined()
        return windowing.iterate(Plan(size, needs_counts=True))

    is_whole = _process.get_mini_batches() == "whole"
    joined = accelerate.rewrap(
        given, _loader.join(loader, run.sources, run.feed, run.loop,
                            run.note_division),
        read_accumulated if is_whole else None)
    count_with(joined)
    run.offer_windows(joined, read_windows)
    return joined
