# SPDX-License-Identifier: Apache-2.0
"""Decides which calls of modules are split, and makes the members agree.

The lead tests each kind of call. It repeats the test now and then, and when
the script has changed a setting of the call. A call that stays whole needs no
message until its next test, and the calls of its children are tried in its
place.

A call counts only if the members had the same arguments and weights in it.
Before the first calls of a kind the lead tells its plan, and all compare these
tensors, so that they can still get the lead's rows. That waits for their
devices. So once they have agreed a few times they keep the plan, begin without
a message, and compare the tensors with the outputs.
"""
from __future__ import annotations

import contextlib
import os
import sys
import traceback
import weakref
from collections import Counter
from dataclasses import dataclass, field
from functools import partial
from time import monotonic, monotonic_ns
from typing import Any, Callable, Hashable, Iterator, NamedTuple, Sequence

import torch
from torch import Tensor
from torch.nn import Module

from .. import _abi
from .._digest import digest
from .._error import Error
from .._lockstep.torch.run import TorchRun
from .._patch import batch_norm, loops, pytorch
from .._script import find_caller, get_module
from . import sketches, testing
from .account import Account, divide
from .call import Call, Gradients, Normalize, Task
from .channel import Channel, Stage
from .forms import Form
from .passes import Passes
from .plans import Plan, count_rows, take
from .testing import Test, Work, count_bytes, read_settings
from .trials import SHARED, Failure

_WAITS = 32, 128, 512  # calls from one test to the next
_RETRY = 4  # calls, after the lead has not come to one
_MOST_KINDS = 16  # of one module
_MOST_SETTINGS = 4  # with which one kind is tested, before it stays whole
_LEAST_TRIPS = 2
_TRUSTED = 4  # calls with equal tensors, before these are compared afterwards
_MOST_CREDIT, _MOST_DEBT = 1.0, 0.3  # seconds; see Calls._count_evaluation
# One timing cannot show whether a program with calls of less than so many
# seconds gains. Its calls may each cost a little more than they save, and the
# policy, which times whole steps, lets the other workers rest if that is so.
_SHORT, _SLACK = 0.03, 0.005

_Compute = Callable[[Sequence[Tensor]], Form]


@dataclass
class _Kind:
    """The calls of a module from one line, with arguments of one form. See
    call.Kind."""

    code: int  # it is the same in all members
    plan: Plan = Plan("it is not tested")
    n_left: int = 0  # calls until its next test
    n_tests: int = 0
    was_split: bool = False  # since its last test
    has_norm: bool = False
    seconds: float = 0  # of the whole call, in the last test
    settings: set[int] = field(default_factory=set)  # that have passed
    veto: Plan | None = None  # which no later test changes
    trace: int = 0  # of the last test, if that has passed; see Snapshot.trace
    n_agreed: int = 0  # calls in which all members had the same tensors
    n_kept: int = 0  # further calls that all begin without a message
    is_distrusted: bool = False

    @property
    def is_trusted(self) -> bool:
        """Only a backward pass reunites members that disagree on this."""
        return (self.n_agreed >= _TRUSTED and not self.is_distrusted
                and torch.is_grad_enabled())

    def keep_whole(self, plan: Plan) -> None:
        self.veto, self.n_left = plan, 0

    def distrust(self) -> None:
        self.is_distrusted, self.n_kept = True, 0

    def begin_anew(self) -> None:
        self.n_agreed = self.n_kept = 0

    def meet(self, settings: int) -> None:
        """No call is split under settings that have not passed a test."""
        if settings not in self.settings:
            if len(self.settings) == _MOST_SETTINGS:
                self.keep_whole(Plan("it gets numbers that change"))
            self.settings.add(settings)
            self.n_left, self.was_split = -1, False


class _Agreed(NamedTuple):
    task: Task
    is_compared: bool = False  # the members' tensors are, before the call
    given: Sequence[Tensor] | None = None  # see Call.make


class Calls:
    """See loops.Observer and call.Owner."""

    def __init__(self, run: TorchRun, is_of_loop: Callable[[], bool],
                 accumulates: Callable[[], bool]) -> None:
        self.run, self._group = run, run.group
        self._is_of_loop = is_of_loop
        self.channel = Channel(run)
        self.account = Account(run, accumulates)
        self.passes = Passes(run, self.channel, self.account)
        self.is_inside = True  # also while no call is split at all
        self._is_on = self._only_evaluates = self._has_failed = False
        self._kinds: weakref.WeakKeyDictionary[Module, dict[Hashable, _Kind]]
        self._kinds = weakref.WeakKeyDictionary()
        for module in run.tensors.whole.modules():
            self._kinds[module] = {}
        self._depth = 0  # of the calls under way that stay whole
        self._normalize: Normalize | None = None
        self._is_testing = False
        self._longest = 0.0  # seconds of any call that was tested
        self._n_changes = -1  # of the members, when the link was measured
        self._batch = 0
        self._counts: Counter[int] = Counter()  # of its calls, by their codes
        self._credit = 0.0  # seconds that splits have saved evaluations lately
        self._began = 0.0  # the call in hand, once its arguments were ready
        self.splits_evaluations = True

    def watch(self) -> None:
        """Comes before the calls of modules are wrapped for this observer."""
        self._call_module = Module.__call__
        batch_norm.replace(lambda call: self._normalize(call)
                           if self._normalize and self._is_of_thread()
                           else None, breaks_graphs=False)

    def _is_of_thread(self) -> bool:
        return self.run.batch_norm.calls.can_call()

    def begin_batch(self, batch: int, is_on: bool) -> None:
        self._batch, self._only_evaluates = batch, False
        self._counts.clear()
        self.channel.begin_batch()
        self.account.begin_batch()
        self._switch(is_on)

    def pause(self) -> None:
        """No call is split until the next mini-batch."""
        self._switch(False)

    def begin_evaluation(self) -> None:
        """Calls without gradients are split until the next mini-batch."""
        if not self._is_on:
            self._only_evaluates = True
            self._switch(True)

    def _switch(self, is_on: bool) -> None:
        """A newcomer has no plans, and may bring a slower link."""
        group = self._group
        self._is_on = is_on and group.size > 1
        self.is_inside = not self._is_on or self._has_failed
        if (self._is_on and self._n_changes != group.n_changes
                and self.channel.measure()):
            self._n_changes = group.n_changes
            for kinds in self._kinds.values():
                for kind in kinds.values():
                    kind.n_left = 0
                    kind.begin_anew()

    def check_pass(self) -> None:
        """A backward pass begins."""
        if self._is_testing:
            raise Failure("it makes a backward pass itself")

    @contextlib.contextmanager
    def computing(self, normalize: Normalize | None) -> Iterator[None]:
        before = self.is_inside, self._normalize
        self.is_inside, self._normalize = True, normalize
        try:
            yield
        finally:
            self.is_inside, self._normalize = before

    def differentiate(self, call: Call, gradients: Gradients) -> Gradients:
        return self.passes.differentiate(call, gradients)

    # ---- a call of the script ----

    def enter(self, module: Any, inputs: Any) -> tuple[Any] | None:
        if not self._is_of_loop():
            return None
        with (self.account.leaving_out() if self._depth
              else contextlib.nullcontext()):
            try:
                output, is_final = self._try(module, inputs)
            except Error:
                raise
            except Exception as error:
                self._give_up(error)
                output, is_final = None, True
        if not output:
            self._depth, self.is_inside = self._depth + 1, is_final
            if self._depth == 1:
                self.account.begin_whole()
        return output

    def leave(self, outputs: list[Any]) -> None:
        if self._is_of_loop():
            self._depth -= 1
            self.is_inside = not self._is_on or self._has_failed
            if self._depth == 0:
                self.account.end_whole()

    def _give_up(self, error: Exception) -> None:
        self._has_failed = True
        self.account.note_failure()
        self._group.warn(
            "the workers split no further call, because ebsp has failed in "
            f"one ({type(error).__name__}: {error}); the model is not "
            "affected, but please report this")

    def _try(self, module: Module,
             inputs: Any) -> tuple[tuple[Any] | None, bool]:
        """Returns the output if the call was split, and else whether its
        children stay whole, too. A module that the script makes for a single
        call, such as a slice of a Sequential, is not worth a test."""
        if (self._group.size < 2 or not self._group.is_active
                or self._only_evaluates and torch.is_grad_enabled()
                or not self.splits_evaluations and self._is_evaluating()
                or next(module.parameters(), None) is None
                or not (line := _find_line())):
            return None, True
        if module not in self._kinds:
            self._kinds[module] = {}
            return None, False
        (_, *args), options = inputs
        arguments = Form((args, options))
        if not (kind := self._find_kind(module, arguments, line)):
            return None, False
        kind.n_left -= 1
        if kind.plan.reason and kind.n_left >= 0:
            return None, kind.plan.is_final

        def compute(tensors: Sequence[Tensor]) -> Form:
            args, options = arguments.fill(tensors)
            return Form(self._call_module(module, *args, **options))

        if self._group.leads:
            kind.meet(read_settings(module, arguments))
        if kind.n_left < 0 and not kind.n_kept:
            self.run.stopwatch.spoil()
            if self._group.leads:
                began_ns = monotonic_ns()
                self._renew(kind, module, arguments, compute)
                self.run.meetings.spend(monotonic_ns() - began_ns)
        output = self._split(kind, module, arguments, compute)
        if self._group.leads and self._is_evaluating():
            self._count_evaluation(kind.seconds if output else 0)
        return output, kind.plan.is_final or not kind.plan.reason

    def _is_evaluating(self) -> bool:
        return not torch.is_grad_enabled() and self.run.stopwatch.is_away()

    def _count_evaluation(self, whole_seconds: float) -> None:
        """The lead could evaluate without waiting for anybody, and then go on.
        So the splits must make up for all that slower members do between them.
        """
        if self._group.spares_late and not os.getenv("EBSP_TEST_CALL_SECONDS"):
            saved = whole_seconds - (monotonic() - self._began)
            self._credit = min(self._credit + saved, _MOST_CREDIT)

    def _find_kind(self, module: Module, arguments: Form,
                   line: int) -> _Kind | None:
        kinds = self._kinds[module]
        key = (line, module.training, torch.is_grad_enabled(),
               tuple((x.dim(), x.shape[:1] == (1,), x.requires_grad)
                     for x in arguments.tensors),
               tuple(x for x in arguments.plain if type(x) is bool or x is None
                     ), len(arguments.objects))
        if key not in kinds and len(kinds) < _MOST_KINDS:
            kinds[key] = _Kind(digest([
                type(module).__name__, key,
                *(list(x.shape) for x in module.parameters())]))
        return kinds.get(key)

    # ---- the lead's test ----

    def _renew(self, kind: _Kind, module: Module, arguments: Form,
               compute: _Compute) -> None:
        group, name = self._group, type(module).__name__
        test = Test(module, arguments, compute, self.run)
        if kind.was_split and kind.n_tests < len(_WAITS):
            test.rely_on(kind.plan, kind.trace)
        try:
            self._is_testing = True
            with self.computing(test.trials.normalize):
                plan = kind.veto or test.make_plan(self._weigh,
                                                   group.client.start.least)
        finally:
            self._is_testing = False
        if not plan.reason:
            group.count_compared()
        elif plan.reason == SHARED and not kind.veto:
            kind.keep_whole(plan := plan._replace(is_final=True))
            group.doubt(f"the test of {name} may have left a change in an "
                        "object of another thread", "give that thread only "
                        "the objects that it needs", can_check=False)
        elif kind.was_split and not kind.veto and (
                plan.reason not in testing.HARMLESS):
            group.doubt(f"calls of {name} were split, but it has failed a "
                        "later test", f"it stays whole now, as {plan.reason}",
                        can_check=False)
        if plan.reason and loops.is_compiled(module):
            plan = plan._replace(is_final=True)
            group.warn(f"a compiled module stays whole, because {plan.reason}")
        if plan.reason:
            self.account.note_obstacle(test.seconds, name, plan.reason)
            kind.settings.clear()
        kind.plan, kind.was_split, kind.trace = plan, False, test.trace
        kind.seconds, kind.has_norm = test.seconds, test.trials.has_norm
        if plan.reason == testing.NO_ROWS:  # that seldom changes
            kind.n_tests = len(_WAITS)
        kind.n_left = _WAITS[min(kind.n_tests, len(_WAITS) - 1)]
        kind.n_tests += 1

    def _weigh(self, work: Work) -> Plan:
        """The other members are assumed to be half as fast as the lead.
        tests/bats/hold.bash may state the time of a call."""
        seconds = float(os.getenv("EBSP_TEST_CALL_SECONDS", work.seconds))
        self._longest = max(self._longest, seconds)
        saved = (seconds * (1 - 2 / (self._group.size + 1))
                 + _SLACK * (self._longest < _SHORT))
        cost = self.channel.estimate(work.n_trips, work.n_bytes)
        if saved > cost:
            return Plan(saved=saved - cost)
        return Plan(testing.TRAFFIC,
                    saved <= self.channel.estimate(_LEAST_TRIPS, 0))

    # ---- the members agree ----

    def _split(self, kind: _Kind, module: Module, arguments: Form,
               compute: _Compute) -> tuple[Any] | None:
        """If only some members keep the plan, they do not meet the others.
        The call then stays whole, and they begin to agree anew."""
        parameters: list[Tensor] = list(module.parameters())
        sketch = partial(self._sketch, module, parameters, arguments.tensors)
        form = _digest_form(parameters, arguments)
        self._counts[kind.code] += 1
        if kind.n_kept:
            agreed = self._keep_plan(kind, arguments.tensors, form)
        else:
            agreed = self._agree(kind, module, arguments.tensors, form, sketch)
            kind.n_kept = max(kind.n_left, 0) * kind.is_trusted
        if not agreed or not agreed.task.parts:
            kind.begin_anew()
            return None
        self.account.note_able()
        if not agreed.task.is_divided:
            return None
        call, began_ns = Call(self, module, parameters, arguments, compute,
                              agreed.task, kind), self._group.read_clock()
        output = call.make(agreed.given, None if agreed.is_compared
                           else sketch)
        if output and call.is_joined:
            self._count(kind, call, self._group.read_clock() - began_ns)
        else:
            kind.begin_anew()
        return output

    def _keep_plan(self, kind: _Kind, tensors: list[Tensor],
                   form: int) -> _Agreed | None:
        """A lead that needs a test sooner calls this split off, so that the
        others listen for its plan the next time."""
        kind.n_kept -= 1
        task = self._make_task(kind, tensors, form)
        if self._group.leads and kind.n_left < 0 and task.is_divided:
            self.channel.exchange(Stage.OUTPUTS, task.number, "")
            return None
        return _Agreed(task)

    def _agree(self, kind: _Kind, module: Module, tensors: list[Tensor],
               form: int, sketch: Callable[[], list[Tensor]]
               ) -> _Agreed | None:
        group = self._group
        own: dict[str, Any] = {"form": form}
        if not (kind.is_trusted or group.leads and kind.plan.reason):
            own["sketches"] = sketches.read(sketch())
        if group.leads:
            number, _, parts = self._make_task(kind, tensors, form)
            own["order"] = [kind.plan, kind.n_left, number, {
                rank: [x.start, x.stop] for rank, x in parts.items()}]
            own["pays"] = self._credit > -_MOST_DEBT
        self._began = monotonic()
        told = self.channel.exchange(Stage.INPUTS, kind.code, own)
        of_lead = told.get(group.lead, {})
        self.splits_evaluations &= of_lead.get("pays", True)
        if "order" not in of_lead:
            if not (group.leads or kind.n_left >= 0):
                kind.n_left = _RETRY
            return None
        plan, kind.n_left, number, ends = of_lead["order"]
        kind.plan = Plan(*plan)
        task = Task(number, self._widen(kind.plan),
                    {rank: range(*x) for rank, x in ends.items()})
        if kind.plan.reason:  # this member may lead when the run explains it
            self.account.note_obstacle(0, type(module).__name__,
                                       kind.plan.reason)
        if kind.plan.reason or not self._have_same_form(module, task, told):
            return None
        if not all("sketches" in x for x in told.values()):
            return _Agreed(task)
        return self._compare(kind, module, task, tensors,
                             {rank: x["sketches"] for rank, x in told.items()})

    def _sketch(self, module: Module, parameters: list[Tensor],
                tensors: list[Tensor]) -> list[Tensor]:
        """The run itself keeps the weights equal that it trains. But only the
        lead may have loaded its best ones for an evaluation."""
        weights = ([x for x in parameters if not self._is_trained(x)]
                   if torch.is_grad_enabled()
                   else [*parameters, *module.buffers()])
        return sketches.sketch_inputs(tensors) + sketches.sketch_weights(
            weights)

    def _is_trained(self, parameter: Tensor) -> bool:
        return parameter.requires_grad and self.run.tensors.has(parameter)

    def _widen(self, plan: Plan) -> Plan:
        """A BatchNorm that lacks the other parts needs two rows."""
        if not self.run.batch_norm.cost.may_be_local():
            return plan
        return plan._replace(least=max(plan.least, self.run.tensors.least))

    def _make_task(self, kind: _Kind, tensors: list[Tensor],
                   form: int) -> Task:
        """Members meet only under the same number, so that stands for all in
        which they have to agree."""
        plan = self._widen(kind.plan)
        n_rows = count_rows(tensors, plan.inputs)
        parts = divide(self._group, n_rows, plan.least) if n_rows else {}
        if sum(map(len, parts.values())) < n_rows:  # there is no room for all
            parts = {}
        return Task(digest([self.run.seed, self._batch, kind.code,
                            self._counts[kind.code], form,
                            list(map(len, parts.values()))]) >> 1, plan, parts)

    def _have_same_form(self, module: Module, task: Task,
                        told: dict[int, Any]) -> bool:
        """Every member has the same notes, and so comes to the same answer."""
        of_lead, name = told[self._group.lead], type(module).__name__
        if told.keys() != task.parts.keys():
            return False
        if any(x["form"] != of_lead["form"] for x in told.values()):
            self.account.note_obstacle(self._longest, name, "the workers call "
                                       "it with other shapes")
            return False
        return True

    def _compare(self, kind: _Kind, module: Module, task: Task,
                 tensors: list[Tensor],
                 told: dict[int, list[sketches.Sketch]]) -> _Agreed | None:
        """The sketches of the arguments come before those of the weights."""
        def list_odd(which: slice) -> list[int]:
            return [rank for rank, x in told.items() if not sketches.are_close(
                x[which], told[self._group.lead][which])]

        kind.n_agreed += 1
        if list_odd(slice(None)):
            kind.distrust()
        if list_odd(slice(len(tensors), None)):
            self._note_other_weights(module)
            return None
        if task.is_divided and (others := list_odd(slice(len(tensors)))):
            return self._get_rows(module, task, tensors, others)
        return _Agreed(task, is_compared=True)

    def _note_other_weights(self, module: Module) -> None:
        """No all-reduce completes the gradients of such parameters."""
        self.account.note_obstacle(self._longest, type(module).__name__,
                                   "the workers have other weights in it")
        if torch.is_grad_enabled() and any(
                x.was_split for x in self._kinds[module].values()) and any(
                    x.requires_grad and not self._is_trained(x)
                    for x in module.parameters()):
            self._group.judge(_abi.REPORT_UNCHECKED, "a split call has "
                              "parameters that no known optimizer trains",
                              can_check=False)

    def _get_rows(self, module: Module, task: Task, tensors: list[Tensor],
                  others: list[int]) -> _Agreed | None:
        """The `others` have other arguments than the lead, and get its rows if
        that pays."""
        group = self._group
        rows = {rank: [take(x.detach(), axis, task.get_rows(rank))
                       for x, axis in zip(tensors, task.plan.inputs)]
                for rank in others}
        pays = group.leads and task.plan.saved > self.channel.estimate(
            1, sum(map(count_bytes, rows.values())))
        if group.leads and not pays:
            self.account.note_unable(type(module).__name__)
        told = self.channel.exchange(Stage.ROWS, task.number,
                                     rows if pays else None)
        found = told.keys() == task.parts.keys() and told[group.lead]
        return _Agreed(task, True, found.get(group.rank)) if found else None

    def _count(self, kind: _Kind, call: Call, own_ns: int) -> None:
        task, rank = call.task, self._group.rank
        kind.was_split = True
        if call.has_spanned:  # which changes the running statistics at once
            kind.distrust()
        if kind.has_norm and self.run.batch_norm.cost.is_local:
            self.run.batch_norm.note_local()
        if call.is_open:
            self.passes.add(call)
        self.account.note_split(task.n_rows, task.plan,
                                own_ns / len(task.get_rows(rank)))


def _digest_form(parameters: list[Tensor], arguments: Form) -> int:
    return digest([*(list(x.shape) for x in arguments.tensors),
                   *(x for x in arguments.plain
                     if not isinstance(x, (torch.dtype, torch.device))),
                   sum(x.requires_grad for x in parameters)])


def _find_line() -> int:
    """That of the script which makes the call. It is 0 where no call can be
    split: in compiled code, and in a checkpoint, which repeats it as a whole.
    """
    here = sys._getframe()
    if any(get_module(frame) == "torch.utils.checkpoint"
           for frame, _ in traceback.walk_stack(here)) or (
               pytorch.has_compiled() and pytorch.would_be_compiled()):
        return 0
    return find_caller(here).f_lineno or 1
