# SPDX-License-Identifier: Apache-2.0
"""The direct test of a call: its parts have to give the rows of the whole
call, and each has to change the script's objects as the whole call does.

The test runs in the lead alone, and takes back all that it changes. Dropout is
off, and BatchNorm gives the parts the statistics of the whole call.
"""
from __future__ import annotations

import contextlib
import contextvars
import math
import warnings
from collections import deque
from time import monotonic
from typing import Any, Callable, Iterator, NamedTuple, Sequence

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
from .plans import Axis, Plan, count_rows, guess_axes, resize, take, take_input
from .sketches import find_rounding, make_finite

TRAFFIC = "its traffic would take longer than the split saves"
OTHER_ROWS = "its parts give other rows than the whole call"
_NO_MEMORY = "its test has run out of memory"
HARMLESS = TRAFFIC, _NO_MEMORY  # these say nothing against earlier splits
_PLAIN = {bool, int, float, str, type(None)}


class Failure(Exception):
    """Its text can follow "because"."""


class Work(NamedTuple):
    """What decides whether a split saves time."""

    seconds: float  # of the whole call, with its backward pass
    n_trips: int
    n_bytes: int


class _Run(NamedTuple):
    outputs: list[Tensor]  # without their graph
    plain: list[Any]
    changes: dict[int, list[Any]]
    seconds: float
    has_gradient: bool
    leaves: set[Tensor]  # of its graph, without the arguments


def count_bytes(tensors: Sequence[Tensor]) -> int:
    return sum(x.numel() * x.element_size() for x in tensors)


def read_settings(module: Module) -> int:
    """A number that changes if the script adds a hook to the module, or sets a
    flag in it. Numbers only count as zero or not, as many follow a schedule.
    """
    modules = list(module.modules())
    return hash((
        *(len(loops.list_forward_hooks(x)) for x in modules),
        *(y if type(y) is str else bool(y) for x in modules
          for y in vars(x).values() if type(y) in _PLAIN)))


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


class Test:
    def __init__(self, module: Module, arguments: Form,
                 compute: Callable[[Sequence[Tensor]], Form],
                 run: TorchRun) -> None:
        """`compute` makes the call with other tensors."""
        self._module, self._arguments = module, arguments
        self._compute, self._generators = compute, run.generators
        self._trained, cost = run.tensors.trained, run.batch_norm.cost
        self._may_hide_norm = cost.is_local or cost.is_chosen
        self._moments: list[tuple[Tensor, Tensor]] = []  # of the whole call
        self._coming: deque[tuple[Tensor, Tensor]] | None = None  # of a part
        self._rounding = 0.0
        self._parts_seconds = 0.0
        self.seconds, self.has_norm = 0.0, False  # of the whole call

    def make_plan(self, weigh: Callable[[Work], Plan], least: int) -> Plan:
        """`weigh` says whether a split saves time. No part will have fewer
        than `least` rows anyway."""
        try:
            guesses = self._check_call()
            with self._holding_still():
                self._snapshot = take_snapshot(self._module)
                if any(hasattr(type(x), "__next__")
                       for x in self._snapshot.near.values()):
                    raise Failure("it has an iterator, which a test would "
                                  "advance")
                whole = self._run(self._arguments.tensors)
                self.seconds = whole.seconds
                if (weighed := weigh(self._describe_work(whole))).reason:
                    return weighed
                further = self._find_further(whole.leaves)
                plan = self._choose(whole, guesses, least)
        except Failure as failure:
            return Plan(str(failure))
        weighed = weigh(self._describe_work(whole._replace(
            seconds=min(whole.seconds, self._parts_seconds))))
        return weighed if weighed.reason else plan._replace(
            saved=weighed.saved, further=further)

    def _find_further(self, leaves: set[Tensor]) -> list[int]:
        """An adapter may replace a layer's method, and keep its parameters
        elsewhere. Only the all-reduce completes their gradients."""
        leaves = leaves - set(self._module.parameters())
        found = [i for i, x in enumerate(self._trained) if x in leaves]
        if len(found) < len(leaves) or self._snapshot.has_read_graph:
            raise Failure("it has a gradient for more than its arguments")
        return found

    def _check_call(self) -> list[list[Axis]]:
        module = self._module
        guesses = list(guess_axes(self._arguments.tensors))
        if self._arguments.objects or not guesses:
            raise Failure("its arguments are no tensors with several rows")
        if torch.is_grad_enabled() and any(map(
                loops.has_backward_hooks,
                [*module.modules(), *module.parameters()])):
            raise Failure("a hook watches its gradients")
        return guesses

    @contextlib.contextmanager
    def _holding_still(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            stack.enter_context(warnings.catch_warnings())
            warnings.simplefilter("ignore")
            stack.enter_context(pytorch.without_compiler())
            stack.enter_context(pytorch.holding_noise(self._module,
                                                      lambda *_: None))
            stack.callback(self._generators.load, self._generators.save())
            yield

    # ---- the calls ----

    def normalize(self, call: batch_norm.Call) -> Tensor:
        """Takes the place of BatchNorm."""
        self.has_norm = True
        if not self._may_hide_norm and pytorch.would_be_compiled():
            raise Failure("compiled code hides its BatchNorm, unless the run "
                          "has --batch-norm sync or local")
        if self._coming is None:
            self._moments.append(normalization.find_moments(call.x))
        moments = (self._moments[-1] if self._coming is None
                   else self._coming.popleft())
        return normalization.normalize_by(call, *moments)

    def _run(self, tensors: Sequence[Tensor]) -> _Run:
        inputs = [x.detach().requires_grad_(x.requires_grad) for x in tensors]
        copies = [x.clone() for x in inputs]
        seeds = self._generators.save()
        with self._snapshot.rolling_back():
            began = self._read_clock()
            try:
                found = self._compute(copies)
            except Failure:
                raise
            except Exception as error:
                if is_out_of_memory(error):
                    raise Failure(_NO_MEMORY) from None
                raise Failure(f"its test ends in {type(error).__name__}"
                              ) from None
            seconds = self._read_clock() - began
            changes = self._snapshot.list_changes()
        if not are_equal(seeds, self._generators.save()):
            raise Failure("it draws other random numbers than for dropout")
        if not are_alike(copies, list(tensors), 0):
            raise Failure("it changes its arguments")
        if not all(map(can_put_off, found.objects)):
            raise Failure("an output is no tensor")
        return _Run([x.detach() for x in found.tensors], found.plain, changes,
                    seconds, any(x.requires_grad for x in found.tensors),
                    set(nodes.list_leaves(found.tensors)) - set(inputs))

    def _read_clock(self) -> float:
        for device in {x.device for x in self._module.parameters()}:
            synchronize(device)
        return monotonic()

    def _describe_work(self, whole: _Run) -> Work:
        """A backward pass takes twice as long as the forward pass."""
        n_bytes = count_bytes(whole.outputs)
        if not whole.has_gradient:
            return Work(whole.seconds, 2, n_bytes)
        back = count_bytes([x for x in self._arguments.tensors
                            if x.requires_grad])
        return Work(3 * whole.seconds, 3 + bool(back),
                    n_bytes + (n_bytes + back) // 2)

    # ---- the parts ----

    def _choose(self, whole: _Run, guesses: list[list[Axis]],
                least: int) -> Plan:
        """The failure of the likeliest guess explains most."""
        self._rounding = find_rounding(whole.outputs, self._snapshot.types)
        failures = []
        for axes in guesses:
            try:
                return self._test_guess(whole, axes, least)
            except Failure as failure:
                failures.append(failure)
        raise failures[0]

    def _test_guess(self, whole: _Run, axes: list[Axis], least: int) -> Plan:
        """A small part shows best what depends on the other rows. A module may
        fail on a single row, as with squeeze()."""
        n = count_rows(self._arguments.tensors, axes)
        first = range(2 if n >= 4 else 1)
        small = self._run_part(axes, first)
        plan = Plan(inputs=axes, least=len(first), outputs=[
            _find_axis(x, y, n, len(first))
            for x, y in zip(whole.outputs, small.outputs)])
        self._compare(whole, small, plan, first)
        rest = self._run_part(axes, range(len(first), n))
        self._compare(whole, rest, plan, range(len(first), n))
        if not any(plan.outputs):
            raise Failure("no output has rows")
        self._parts_seconds = small.seconds + rest.seconds
        with contextlib.suppress(Failure):
            if plan.least > least:
                last = range(n - 1, n)
                self._compare(whole, self._run_part(axes, last), plan, last)
                return plan._replace(least=1)
        return plan

    def _run_part(self, axes: list[Axis], rows: range) -> _Run:
        self._coming = deque(self._moments)
        return self._run([take_input(x, axis, rows) for x, axis
                          in zip(self._arguments.tensors, axes)])

    def _compare(self, whole: _Run, part: _Run, plan: Plan,
                 rows: range) -> None:
        """An output without rows may be a mean, which rounding could hide."""
        if len(part.outputs) != len(whole.outputs) or not are_alike(
                part.plain, whole.plain, 0):
            raise Failure(OTHER_ROWS)
        for x, y, axis in zip(part.outputs, whole.outputs, plan.outputs):
            if not are_alike(x, take(y, axis, rows),
                             self._rounding if axis else 0):
                raise Failure(OTHER_ROWS if axis else "an output, such as a "
                              "loss, has no rows")
        if not are_alike(part.changes, whole.changes, self._rounding):
            raise Failure("it keeps something of its rows")


def _find_axis(whole: Tensor, part: Tensor, n: int, n_own: int) -> Axis:
    if part.shape == whole.shape:
        return None
    for i, size in enumerate(whole.shape):
        if size % n == 0 and list(part.shape) == resize(
                whole.shape, (i, size // n), n_own):
            return i, size // n
    raise Failure(OTHER_ROWS)
