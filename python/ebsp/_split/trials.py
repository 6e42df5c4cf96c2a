# SPDX-License-Identifier: Apache-2.0
"""Makes a call for its test, and takes back all that it changes.

Dropout is off, and BatchNorm always takes the statistics of the first trial.
"""
from __future__ import annotations

import contextlib
import contextvars
import math
import warnings
from collections import deque
from time import monotonic
from typing import Any, Callable, Dict, Iterator, NamedTuple, Sequence

import torch
from torch import Tensor
from torch.nn import Module

from .. import _objects
from .._collectives.torch import normalization
from .._device.memory import synchronize
from .._error import is_out_of_memory
from .._generators import are_equal
from .._lockstep.torch.run import TorchRun
from .._patch import batch_norm, loops, pytorch
from .._state.torch.rollback import Snapshot
from .._sync.torch import nodes
from .forms import Form, can_put_off
from .sketches import make_finite

NO_MEMORY = "its test has run out of memory"
SHARED = "it changes an object that another thread may use"
Gradient = Dict[str, Tensor]  # projections; see recorder.py
Derive = Callable[[Sequence[Tensor], Sequence[Tensor]], Gradient]


class Failure(Exception):
    """Its text can follow "because"."""


class Trial(NamedTuple):
    outputs: list[Tensor]  # without their graph
    plain: list[Any]
    changes: dict[int, list[Any]]
    trace: int  # see Snapshot.trace
    seconds: float
    has_gradient: bool
    leaves: set[Tensor]  # of its graph, without the arguments
    gradient: Gradient


def take_snapshot(module: Module) -> Snapshot:
    """A hook of a library may write to its own object, or to a variable of the
    context. A scripted module has its buffers in no dictionary."""
    modules = list(module.modules())
    hooks = [y for x in modules for y in loops.list_forward_hooks(x)]
    held = [*hooks, *contextvars.copy_context().values(), *(
        y for x in hooks for y in _objects.list_parts(x).values())]
    return Snapshot(modules, [*module.buffers(), *held, *(
        _objects.list_parts(x) and _objects.get_attributes(x) for x in held)])


def are_alike(a: Any, b: Any, rounding: float) -> bool:
    """Objects of unknown classes may have rows inside, so they are not."""
    if isinstance(a, Tensor) and isinstance(b, Tensor):
        if a.shape != b.shape or not a.is_floating_point():
            return a.shape == b.shape and a.equal(b.to(a))
        a, b = (make_finite(x.to(a.device)) for x in (a, b))
        return bool(torch.dist(a, b) <= rounding * torch.linalg.vector_norm(b))
    if type(a) is not type(b):
        return False
    if isinstance(a, dict):
        a, b = list(a.items()), list(b.items())
    if isinstance(a, (list, tuple)):
        return len(a) == len(b) and all(are_alike(x, y, rounding)
                                        for x, y in zip(a, b))
    if isinstance(a, float):
        return math.isclose(a, b, rel_tol=rounding)
    return a is b or not Form(a).objects and bool(a == b)


class Trials:
    def __init__(self, module: Module,
                 compute: Callable[[Sequence[Tensor]], Form],
                 run: TorchRun) -> None:
        """`compute` makes the call with other tensors."""
        self._module, self._compute = module, compute
        self._generators, cost = run.generators, run.batch_norm.cost
        self._may_hide_norm = cost.is_local or cost.is_chosen
        self._moments: list[tuple[Tensor, Tensor]] = []  # of the first trial
        self._coming: deque[tuple[Tensor, Tensor]] | None = None  # of a later
        self.has_norm = False

    @contextlib.contextmanager
    def holding_still(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            stack.enter_context(warnings.catch_warnings())
            warnings.simplefilter("ignore")
            stack.enter_context(pytorch.without_compiler())
            stack.enter_context(pytorch.holding_noise(self._module,
                                                      lambda *_: None))
            stack.callback(self._generators.load, self._generators.save())
            self.snapshot = take_snapshot(self._module)
            if any(hasattr(type(x), "__next__")
                   for x in self.snapshot.near.values()):
                raise Failure("it has an iterator, which a test would advance")
            yield

    def normalize(self, call: batch_norm.Call) -> Tensor:
        """Takes the place of BatchNorm. Any statistics do for a checkpoint
        that repeats it in a backward pass."""
        self.has_norm = True
        if not self._may_hide_norm and pytorch.would_be_compiled():
            raise Failure("compiled code hides its BatchNorm, unless the run "
                          "has --batch-norm sync or local")
        if self._coming:
            return normalization.normalize_by(call, *self._coming.popleft())
        mean, variance = normalization.find_moments(call.x)
        if self._coming is None:
            self._moments.append((mean, variance))
        else:
            mean, variance = torch.zeros_like(mean), torch.ones_like(variance)
        return normalization.normalize_by(call, mean, variance)

    def make(self, tensors: Sequence[Tensor],
             derive: Derive = lambda *_: {}) -> Trial:
        """`derive` makes a backward pass, given the inputs and the outputs."""
        inputs = [x.detach().requires_grad_(x.requires_grad) for x in tensors]
        copies = [x.clone() for x in inputs]
        seeds, snapshot = self._generators.save(), self.snapshot
        self._coming = deque(self._moments) if self._moments else None
        with snapshot.rolling_back():
            with _failing_on_errors():
                began = self._read_clock()
                found = self._compute(copies)
                seconds, trace = self._read_clock() - began, snapshot.trace
                gradient = derive(inputs, found.tensors)
            changes, has_drawn = snapshot.list_changes(), snapshot.has_drawn()
        if snapshot.has_changed_shared():
            raise Failure(SHARED)
        if has_drawn or not are_equal(seeds, self._generators.save()):
            raise Failure("it draws other random numbers than for dropout")
        if not are_alike(copies, list(tensors), 0):
            raise Failure("it changes its arguments")
        if not all(map(can_put_off, found.objects)):
            raise Failure("an output is no tensor")
        return Trial([x.detach() for x in found.tensors], found.plain, changes,
                     trace, seconds,
                     any(x.requires_grad for x in found.tensors),
                     set(nodes.list_leaves(found.tensors)) - set(inputs),
                     gradient)

    def _read_clock(self) -> float:
        for device in {x.device for x in self._module.parameters()}:
            synchronize(device)
        return monotonic()


@contextlib.contextmanager
def _failing_on_errors() -> Iterator[None]:
    try:
        yield
    except Failure:
        raise
    except Exception as error:
        raise Failure(NO_MEMORY if is_out_of_memory(error) else
                      f"its test ends in {type(error).__name__}") from None
