# SPDX-License-Identifier: Apache-2.0
"""Finds the optimizers, modules and gradient scalers of a script."""
from __future__ import annotations

import contextlib
import gc
import weakref
from typing import Any, Sequence

import torch
from torch import Tensor
from torch.autograd.function import BackwardCFunction
from torch.nn import Module, Parameter
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer

from .. import _nested, _process
from .._patch import python
from .._state.torch.table import list_parameters
from .._state.torch.wrappers import list_nested
from .._sync.torch import nodes


class Living:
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

    def clear(self) -> None:
        self._references = []


optimizers = Living()  # that the script has created outside of a trainer
new = Living()  # those of them that no training has had
_scalers = Living()  # that have scaled a loss since the last backward pass


def note_optimizer(optimizer: Optimizer) -> None:
    optimizers.add(optimizer)
    new.add(optimizer)


def note_scaler(scaler: Any, losses: Any) -> None:
    _scalers.add(scaler)


def take_scaler() -> Any:
    """That of the backward pass which begins, or None."""
    found = _scalers.get()
    _scalers.clear()
    return found[-1] if found else None


def list_reached(losses: Any) -> list[Tensor]:
    return nodes.list_leaves(_nested.find(losses, torch.is_tensor))


def list_reached_parameters(losses: Any) -> list[Tensor]:
    return [x for x in list_reached(losses) if isinstance(x, Parameter)]


def _list_stepped(some: Sequence[Optimizer]) -> list[Tensor]:
    return [x for opt in some for x in list_parameters(opt)]


def begins_training(losses: Any) -> bool:
    """Whether the pass is for a new optimizer. Beside a training, one without
    a parameter of a module is taken to optimize an input."""
    if not (candidates := new.get()):
        return False
    run: Any = _process.current()
    stepped = {x for x in _list_stepped(candidates) if not run or (
        isinstance(x, Parameter) and not run.tensors.has(x))}
    if run and (not stepped or all(map(run.tensors.adopt, candidates))):
        new.clear()
        return False
    reached = list_reached(losses)
    return not stepped.isdisjoint(reached) or _may_hide_all(losses, reached)


def _may_hide_all(losses: Any, reached: list[Tensor]) -> bool:
    """A reentrant checkpoint has no graph of its layers until it runs."""
    roots = (x.grad_fn for x in _nested.find(losses, torch.is_tensor))
    return not any(isinstance(x, Parameter) for x in reached) and any(
        isinstance(x, BackwardCFunction) for x in nodes.sort(roots))


def find_optimizers(losses: Any = ()) -> list[Any]:
    """The new ones, and the older ones that this pass still needs."""
    gc.collect()  # so that all workers have the same
    needed = set(list_reached(losses)).difference(_list_stepped(new.get()))
    found = [x for x in optimizers.get()
             if x in new or not needed.isdisjoint(list_parameters(x))]
    # One that was built around another, as SAM is, may never call `step`.
    inner = [x for x in found
             if not any(y in optimizers for y in list_nested(x)[1:])]
    wrappers = [list_nested(x) for x in python.find_instances(Optimizer)
                if x not in optimizers]
    outer = (max((x for x in wrappers if any(opt is y for y in x)), key=len,
                 default=[opt])[0] for opt in inner)
    return list({id(x): x for x in outer}.values())


def list_outermost(objects: list[Any]) -> list[Any]:
    """Leaves out the modules that are part of another one."""
    inner: set[int] = set()
    for x in (x for x in objects if isinstance(x, Module)):
        with contextlib.suppress(AttributeError):  # it is no finished module
            inner.update(map(id, x.children()))
    return [x for x in objects if id(x) not in inner]


def find_models(some: Sequence[Optimizer],
                known: Sequence[Module] = ()) -> list[Module]:
    return find_holders(_list_stepped(some), known)


def find_holders(parameters: Sequence[Tensor],
                 known: Sequence[Module] = ()) -> list[Module]:
    """The fewest modules that have these parameters, in an order that does not
    depend on the heap."""
    left = {x: i for i, x in enumerate(parameters)}
    held: list[tuple[Module, set[Tensor]]] = []
    for x in list_outermost(python.find_objects(
            lambda kind: issubclass(kind, Module))):
        with contextlib.suppress(AttributeError):
            model = x.module if isinstance(x, DistributedDataParallel) else x
            held.append((model, set(Module.parameters(model))))

    def rate(model: Module, parameters: set[Tensor]) -> tuple[Any, ...]:
        numbers = [left[x] for x in parameters if x in left]
        return (-len(numbers), min(numbers, default=0),
                sum(1 for _ in model.modules()), type(model).__name__)

    models = [x for x in known if any(y in left for y in x.parameters())]
    while True:
        for parameter in (y for x in models for y in x.parameters()):
            left.pop(parameter, None)
        if not (held := [x for x in held if not x[1].isdisjoint(left)]):
            return models
        models.append(min(held, key=lambda x: rate(*x))[0])
