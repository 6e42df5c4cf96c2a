# SPDX-License-Identifier: Apache-2.0
"""The direct test of a call: its parts have to give the rows and the gradients
of the whole call, and each has to change the script's objects as that does.

The test runs in the lead alone.
"""
from __future__ import annotations

import contextlib
from functools import lru_cache
from itertools import chain, compress
from typing import Callable, NamedTuple, Sequence

import torch
from torch import Tensor
from torch.nn import Module

from .._lockstep.torch.run import TorchRun
from .._patch import loops
from .dependence import KEEPS, Dependence
from .forms import Form
from .plans import Axis, Plan, count_rows, guess_axes, resize, take, take_input
from .sketches import find_rounding
from .trials import NO_MEMORY, Failure, Trial, Trials, are_alike

TRAFFIC = "its traffic would take longer than the split saves"
OTHER_ROWS = "its parts give other rows than the whole call"
NO_ROWS = "an output, such as a loss, has no rows"
HARMLESS = TRAFFIC, NO_MEMORY  # these say nothing against earlier splits


class Work(NamedTuple):
    """What decides whether a split saves time."""

    seconds: float  # of the whole call, with its backward pass
    n_trips: int
    n_bytes: int


def count_bytes(tensors: Sequence[Tensor]) -> int:
    return sum(x.numel() * x.element_size() for x in tensors)


@lru_cache(maxsize=256)
def _is_setting(kind: type) -> bool:
    return issubclass(kind, (int, float, str))


def read_settings(module: Module, arguments: Form) -> int:
    """A number that changes if the script adds a hook to the module, or gives
    it another number, flag or text, as an attribute or as an argument."""
    modules = list(module.modules())
    values = list(chain.from_iterable(vars(x).values() for x in modules))
    return hash((repr(arguments.plain),
                 *map(loops.count_forward_hooks, modules),
                 *compress(values, map(_is_setting, map(type, values)))))


class Test:
    def __init__(self, module: Module, arguments: Form,
                 compute: Callable[[Sequence[Tensor]], Form],
                 run: TorchRun) -> None:
        """`compute` makes the call with other tensors."""
        self._module, self._arguments = module, arguments
        self._trained = run.tensors.trained
        self.trials = Trials(module, compute, run)
        self._rounding = self._warm_seconds = 0.0
        self._passed: tuple[Plan, int] = Plan(), 0
        self.seconds = 0.0  # of the whole call
        self.trace = 0  # see Snapshot.trace

    def rely_on(self, plan: Plan, trace: int) -> None:
        """The call has passed a test with this trace. If it still has that,
        only values have changed, and the forward pass is tested alone."""
        self._passed = plan, trace

    def make_plan(self, weigh: Callable[[Work], Plan], least: int) -> Plan:
        """`weigh` says whether a split saves time. No part will have fewer
        than `least` rows anyway."""
        try:
            guesses = self._check_call()
            with self.trials.holding_still():
                whole = self.trials.make(self._arguments.tensors)
                self.seconds, self.trace = whole.seconds, whole.trace
                if (weighed := weigh(self._describe_work(whole))).reason:
                    return weighed
                further = self._find_further(whole.leaves)
                plan = self._choose(whole, guesses, least)
        except Failure as failure:
            return Plan(str(failure))
        weighed = weigh(self._describe_work(whole._replace(
            seconds=min(whole.seconds, self._warm_seconds))))
        return weighed if weighed.reason else plan._replace(
            saved=weighed.saved, further=further)

    def _find_further(self, leaves: set[Tensor]) -> list[int]:
        """An adapter may replace a layer's method, and keep its parameters
        elsewhere. Only the all-reduce completes their gradients."""
        leaves = leaves - set(self._module.parameters())
        found = [i for i, x in enumerate(self._trained) if x in leaves]
        if len(found) < len(leaves) or self.trials.snapshot.has_read_graph:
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

    def _describe_work(self, whole: Trial) -> Work:
        """A backward pass takes twice as long as the forward pass."""
        n_bytes = count_bytes(whole.outputs)
        if not whole.has_gradient:
            return Work(whole.seconds, 2, n_bytes)
        back = count_bytes([x for x in self._arguments.tensors
                            if x.requires_grad])
        return Work(3 * whole.seconds, 3 + bool(back),
                    n_bytes + (n_bytes + back) // 2)

    # ---- the parts ----

    def _choose(self, whole: Trial, guesses: list[list[Axis]],
                least: int) -> Plan:
        """The failure of the likeliest guess explains most."""
        self._rounding = find_rounding(whole.outputs,
                                       self.trials.snapshot.types)
        passed, trace = self._passed
        if trace == whole.trace:
            rows = range(passed.least)
            self._compare(whole, self._run_part(passed.inputs, rows), passed,
                          rows)
            self._test_rows(whole, passed)
            return passed
        failures = []
        for axes in guesses:
            try:
                return self._test_guess(whole, axes, least)
            except Failure as failure:
                failures.append(failure)
        raise failures[0]

    def _test_guess(self, whole: Trial, axes: list[Axis], least: int) -> Plan:
        """A small part shows best what depends on the other rows. A module may
        fail on a single row, as with squeeze()."""
        n = count_rows(self._arguments.tensors, axes)
        first = range(2 if n >= 4 else 1)
        small = self._run_part(axes, first)
        plan = Plan(inputs=axes, least=len(first), outputs=[
            _find_axis(x, y, n, len(first))
            for x, y in zip(whole.outputs, small.outputs)])
        self._compare(whole, small, plan, first)
        last = range(n - len(first), n)
        self._compare(whole, self._run_part(axes, last), plan, last)
        if not any(plan.outputs):
            raise Failure("no output has rows")
        dependence = self._test_rows(whole, plan)
        if whole.has_gradient:
            dependence.test_gradients(list(dict.fromkeys(
                [*self._module.parameters(), *whole.leaves])))
        with contextlib.suppress(Failure):
            if plan.least > least:
                last = range(n - 1, n)
                self._compare(whole, self._run_part(axes, last), plan, last)
                return plan._replace(least=1)
        return plan

    def _test_rows(self, whole: Trial, plan: Plan) -> Dependence:
        dependence = Dependence(self.trials, self._arguments.tensors, plan,
                                self._rounding)
        self._warm_seconds = dependence.test_rows(whole).seconds
        return dependence

    def _run_part(self, axes: Sequence[Axis], rows: range) -> Trial:
        return self.trials.make([take_input(x, axis, rows) for x, axis
                                 in zip(self._arguments.tensors, axes)])

    def _compare(self, whole: Trial, part: Trial, plan: Plan,
                 rows: range) -> None:
        """An output without rows may be a mean, which rounding could hide."""
        if len(part.outputs) != len(whole.outputs) or not are_alike(
                part.plain, whole.plain, 0):
            raise Failure(OTHER_ROWS)
        for x, y, axis in zip(part.outputs, whole.outputs, plan.outputs):
            if not are_alike(x, take(y, axis, rows),
                             self._rounding if axis else 0):
                raise Failure(OTHER_ROWS if axis else NO_ROWS)
        if not are_alike(part.changes, whole.changes, self._rounding):
            raise Failure(KEEPS)


def _find_axis(whole: Tensor, part: Tensor, n: int, n_own: int) -> Axis:
    if part.shape == whole.shape:
        return None
    for i, size in enumerate(whole.shape):
        if size % n == 0 and list(part.shape) == resize(
                whole.shape, (i, size // n), n_own):
            return i, size // n
    raise Failure(OTHER_ROWS)
