# SPDX-License-Identifier: Apache-2.0
"""The backward pass of a script whose calls are split, and its all-reduce.

Only the lead runs the script's graph. At the node of a split call it sends the
gradients of the outputs, and each member runs the graph of its own rows. So
the members' gradients add up to that of the lead's script alone.

The graph of another member's script is still unused after the all-reduce. If
the lead is lost, its successor runs that one, and the step stays exact.
"""
from __future__ import annotations

import weakref
from dataclasses import replace
from functools import partial
from typing import Any, Callable, Mapping

from .._device.memory import synchronize
from .._group.cuts import Cut
from .._group.group import Result
from .._group.passes import Pass
from .._lockstep.torch.run import TorchRun
from .._state.torch.tensors import as_list
from .._sync.torch import nodes
from .account import Account
from .call import Call, Gradients
from .channel import Channel, Stage

_OPTIONS = "retain_graph", "create_graph", "grad_variables", "inputs"


def _multiply(gradients: Gradients, factor: float) -> Gradients:
    """The members may scale their losses differently."""
    return [x if x is None or factor == 1 else x.float() * factor
            for x in gradients]


class Passes:
    """See all_reduce.Cargo."""

    def __init__(self, run: TorchRun, channel: Channel,
                 account: Account) -> None:
        self._run, self._group = run, run.group
        self._channel, self._account = channel, account
        # The calls that the script's graphs still have, by their numbers.
        self._open: weakref.WeakValueDictionary[int, Call] = (
            weakref.WeakValueDictionary())

        # These describe the pass under way.
        self._options: dict[str, Any] | None = None  # while the lead directs
        self._scale = self._weight = 1.0
        self._has_led = False  # from its beginning
        self._visited: list[Call] = []
        self._awaited: set[int] = set()  # calls for which others may listen
        # What each rank has added to its gradients: calls, and what they got.
        self._owed: dict[int, list[tuple[Call, Gradients]]] = {}
        self._told: dict[int, Any] = {}  # in the all-reduce

    def add(self, call: Call) -> None:
        self._open[call.task.number] = call

    def make(self, compute: partial[None], cut: Cut | None, scaler: Any,
             scale: float) -> bool:
        """`compute` is the script's backward pass, and `cut` its mini-batch if
        that is a new one. Returns whether this worker has run that graph."""
        group, run = self._group, self._run
        named = {**dict(zip(_OPTIONS, compute.args[2:])), **compute.keywords}
        inputs = named.get("inputs")
        options = {"retain_graph": bool(named.get("retain_graph")),
                   "inputs": as_list(list(inputs.values()) if isinstance(
                       inputs, Mapping) else inputs) or None}
        self._scale, self._visited = scale, []
        self._channel.begin_pass()
        if cut:
            run.passes.deliver(cut)
        work: Callable[[], None] | None = partial(
            self._direct, compute, None if named.get("create_graph")
            else options)
        has_run = is_repair = False
        while work and group.is_active:
            lead, has_run = group.lead, has_run or group.leads
            self._reduce(work if group.leads else lambda: self._serve(options),
                         scaler)
            if self._told and lead not in self._told:
                if is_repair:
                    group.count_affected("two workers were lost in one step")
                    break
            elif lost := set(self._told.get(lead, [0, []])[1]) - set(
                    self._told):
                work, is_repair = partial(self._repair, lost, options), True
            else:
                work = None
        self._owed = {}
        if not (options["retain_graph"] or named.get("create_graph")):
            self._release([] if has_run else compute.args[:1]
                          or [named["tensors"]])
        return has_run

    def _reduce(self, work: Callable[[], None], scaler: Any) -> None:
        def compute() -> None:
            run.scalers.assume_pass(scaler)
            work()

        run, self._told = self._run, {}
        self._weight, self._has_led = 1 / self._group.size, self._group.leads
        run.all_reduce.carry(self)
        try:
            run.gradients.make_pass(compute)
        finally:
            run.all_reduce.carry(None)

    def find_pass(self) -> Pass:
        """See steps.Batches. The weights of all members add up to 1."""
        passes = self._run.passes
        passes.state(replace(passes.guess(), weight=self._weight,
                             is_split=True))
        return passes.current

    def _release(self, losses: Any) -> None:
        roots = (x.grad_fn for y in losses for x in as_list(y))
        for call in (*self._visited, *(getattr(node, "call", None)
                                       for node in nodes.sort(roots))):
            if isinstance(call, Call):
                call.release()
                self._open.pop(call.task.number, None)
        self._visited = []

    # ---- the lead ----

    def _direct(self, compute: Callable[[], None],
                options: dict[str, Any] | None) -> None:
        """While nothing is split, only the lead makes a backward pass. The
        policy compares the workers, so it must not count that time."""
        is_apart, stopwatch = self._account.is_idle, self._run.stopwatch
        self._options, self._owed = options, {}
        self._awaited = set(self._open)
        if is_apart:
            stopwatch.go_away()
        try:
            compute()
            if is_apart and self._group.size > 1:
                synchronize(self._run.tensors.devices[0])
        finally:
            self._options = None
            stopwatch.come_back()
        if self._awaited:
            self._channel.exchange(Stage.BACKWARD, 0, None)

    def differentiate(self, call: Call, gradients: Gradients) -> Gradients:
        """See call.Owner."""
        options, group = self._options, self._group
        if all(x is None for x in gradients):
            return call.join_gradients({})
        if options is None:
            return call.derive(gradients)
        self._visited.append(call)
        number, _, parts = call.task
        own = {rank: call.take_gradients(gradients, rank) for rank in parts}
        reached = [x is not None for x in gradients]
        told = self._channel.exchange(Stage.BACKWARD, 0, [
            number if call.is_open else None, self._scale, reached,
            {rank: x for rank, x in own.items() if rank != group.rank}])
        self._awaited = {x for rank, held in told.items()
                         if rank != group.rank for x in held} - {number}
        if not _can_all_serve(call, told, group.rank):
            rows = range(call.task.n_rows)
            return call.join_gradients(
                {rows: call.derive_again(gradients, None, options)})
        found = {group.rank: call.derive_own(own[group.rank], reached,
                                             options)}
        if call.has_input_gradients:
            found = {**self._channel.exchange(Stage.GRADIENTS, number, None),
                     **found}
        for rank in (x for x in parts if parts[x] and x != group.rank):
            if call.has_input_gradients and rank not in found:
                found[rank] = self._make_up(call, own[rank], rank, options)
            else:
                self._owed.setdefault(rank, []).append((call, own[rank]))
        return call.join_gradients({parts[rank]: x for rank, x in found.items()
                                    if parts[rank] or rank == group.rank})

    def _make_up(self, call: Call, gradients: Gradients, rank: int,
                 options: Mapping[str, Any]) -> Gradients:
        """Computes the rows of a lost member."""
        if call.has_spanned:
            self._group.count_affected(
                "a worker was lost between the calls of BatchNorm")
        return call.derive_again(gradients, call.task.parts[rank], options)

    def _repair(self, lost: set[int], options: Mapping[str, Any]) -> None:
        """The gradients of these members have not reached the all-reduce."""
        owed, self._owed = self._owed, {}
        for rank in lost:
            for call, gradients in owed[rank]:
                self._make_up(call, gradients, rank, options)
        if self._open:
            self._channel.exchange(Stage.BACKWARD, 0, None)

    # ---- the other members ----

    def _serve(self, options: Mapping[str, Any]) -> None:
        group, lead, left = self._group, self._group.lead, dict(self._open)
        while left:
            told = self._channel.exchange(Stage.BACKWARD, 0, list(left))
            if group.lead != lead or not told.get(lead):
                return
            number, scale, reached, gradients = told[lead]
            call = left.pop(number, None)
            if not (call and _can_all_serve(call, told, lead)):
                continue
            found = call.derive_own(
                _multiply(gradients[group.rank], self._scale / scale), reached,
                options)
            if call.has_input_gradients:
                self._channel.exchange(Stage.GRADIENTS, number,
                                       _multiply(found, scale / self._scale))

    # ---- the all-reduce ----

    def is_on_trial(self) -> bool:
        return False

    def write_metrics(self) -> Any:
        return [self._weight, list(self._owed), self._has_led,
                self._account.tell()]

    def read_metrics(self, result: Result, told: dict[int, Any]) -> float:
        """The run divides by the weights of those that are left. Without the
        lead's part the sum is worthless."""
        self._told = told
        self._account.hear({rank: x[3] for rank, x in told.items()})
        if not any(x[2] for x in told.values()):
            return 0.0
        return 1.0 if len(told) * self._weight > 1 - 1e-9 else (
            len(told) * self._weight)


def _can_all_serve(call: Call, told: dict[int, Any], lead: int) -> bool:
    return told.keys() == call.task.parts.keys() and all(
        call.task.number in (x[:1] if rank == lead else x)
        for rank, x in told.items())
