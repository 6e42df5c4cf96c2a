# SPDX-License-Identifier: Apache-2.0
"""One call that the members split.

Each member computes its rows in a graph of their own. In the script's graph a
single node stands for the call. The lead sends the gradients that arrive there
to the others, so no member's loss but the lead's has any effect. Every member
also keeps the whole arguments, and can compute what a lost one has left.
"""
from __future__ import annotations

import contextlib
import inspect
from functools import partial
from typing import (Any, Callable, ContextManager, Iterator, Mapping,
                    NamedTuple, Protocol, Sequence)

import torch
from torch import Tensor
from torch.nn import Module

from .. import _abi
from .._device.memory import download, upload
from .._digest import derive_seed
from .._error import Error
from .._lockstep.torch.run import TorchRun
from .._patch import batch_norm, loops, pytorch
from . import sketches
from .buffers import Buffers
from .channel import Channel, Stage
from .dependence import KEEPS
from .forms import Form, can_put_off, put_off
from .plans import Plan, join, resize, take, take_input
from .testing import OTHER_ROWS
from .trials import Failure, are_alike, take_snapshot

Gradients = Sequence[Any]  # tensors, or None where there is no gradient
Normalize = Callable[[batch_norm.Call], "Tensor | None"]


class Owner(Protocol):
    """The parts of a run that a call needs."""

    run: TorchRun
    channel: Channel

    def computing(self, normalize: Normalize | None) -> ContextManager[None]:
        """Splits no further call, and gives BatchNorm to this function."""

    def differentiate(self, call: Call, gradients: Gradients) -> Gradients:
        """Autograd has come to the call's node; see Call.derive."""


class Kind(Protocol):
    """The calls that have one plan."""

    def keep_whole(self, plan: Plan) -> None:
        """Later ones cannot be split, and the plan says why."""

    def distrust(self) -> None:
        """The members have to compare their tensors before each later one."""


class Task(NamedTuple):
    """What the members have agreed on."""

    number: int  # it differs from that of any other call of the run
    plan: Plan
    parts: Mapping[int, range]  # by rank; a member may have no rows

    @property
    def n_rows(self) -> int:
        return sum(map(len, self.parts.values()))

    @property
    def is_divided(self) -> bool:
        return sum(map(bool, self.parts.values())) > 1

    def get_rows(self, rank: int) -> range:
        """A member without rows computes some that do not count. It needs the
        form of the output, and has to answer the calls of BatchNorm."""
        return self.parts[rank] or range(self.plan.least)


class _Part(NamedTuple):
    inputs: list[Tensor]  # the leaves of its graph
    outputs: list[Tensor]


class _Note(NamedTuple):
    """What a member tells of its part."""

    outputs: list[Tensor]
    plain: str  # the other outputs
    sketched: list[sketches.Sketch]  # see Call.make
    changes: list[sketches.Sketch]  # of the buffers
    rounding: float


class Joined(torch.autograd.Function):  # type: ignore[misc]
    """Its inputs are the arguments and parameters that ask for a gradient."""

    @staticmethod
    def forward(context: Any, *args: Any, **options: Any) -> Any:
        context.call, outputs, constants = args[0]()
        context.set_materialize_grads(False)
        context.mark_non_differentiable(*constants)
        return tuple(outputs)

    @staticmethod
    def backward(context: Any, *gradients: Any) -> Any:
        return None, *context.call.owner.differentiate(context.call, gradients)


class Call:
    def __init__(self, owner: Owner, module: Module,
                 parameters: Sequence[Tensor], arguments: Form,
                 compute: Callable[[Sequence[Tensor]], Form], task: Task,
                 kind: Kind) -> None:
        """`compute` makes the call with other tensors."""
        self.owner, self.task, self._module = owner, task, module
        self._compute, self._kind = compute, kind
        self._run, self._group = owner.run, owner.run.group
        self._inputs = arguments.tensors
        self._asks = [x.requires_grad and torch.is_grad_enabled()
                      for x in self._inputs]
        further = (self._run.tensors.trained[i] for i in task.plan.further)
        self._parameters = [x for x in (*parameters, *further)
                            if x.requires_grad]
        self._versions = self._sum_versions()
        self._autocast = loops.save_autocast()
        self._own: _Part | None = None  # until its backward pass
        self.has_spanned = False  # a BatchNorm has had the rows of the others
        self.is_joined = False  # the output has the rows of the others
        self._has_norm = self._has_drawn = self._was_given = False
        self._has_computed = False  # its rows

    @property
    def is_open(self) -> bool:
        return self._own is not None

    @property
    def has_input_gradients(self) -> bool:
        return any(self._asks)

    def release(self) -> None:
        """The script may keep a loss, and with it this call."""
        self._own, self._inputs = None, []
        self._compute = _refuse_second_pass

    # ---- the forward pass ----

    def make(self, given: Sequence[Tensor] | None,
             sketch: Callable[[], list[Tensor]] | None) -> tuple[Any] | None:
        """`given` has the lead's rows for this member, if its own ones differ.
        `sketch` describes the tensors, unless they are compared already.
        Returns the output, or None if the script has to make the call."""
        before = Buffers(self._module)
        try:
            return (self._share(given, sketch or list, before),)
        except Failure as failure:
            if self._has_norm:
                self._group.note_other_statistics()
            if str(failure):
                self._kind.keep_whole(Plan(str(failure)))
        before.restore()
        if not self._has_computed:
            return None
        with self._repeating(None):  # the own part has freed its memory
            output = self._compute(self._inputs).value
            after = Buffers(self._module)
        after.restore()
        return (output,)

    def _share(self, given: Sequence[Tensor] | None,
               sketch: Callable[[], list[Tensor]], before: Buffers) -> Any:
        rows = self.task.get_rows(self._group.rank)
        inputs = self._take_inputs(rows)
        if given:
            inputs = [torch.empty_like(x).copy_(y).requires_grad_(
                x.requires_grad) for x, y in zip(inputs, given)]
        try:
            with self._drawing(rows), self.owner.computing(self._normalize):
                own = self._compute(inputs)
        except Error:
            raise
        except Exception:  # the whole call will show if the script has a fault
            own = None
        self._has_computed = own is not None
        outputs = self._gather(own, sketch, before)
        assert own
        self.is_joined, self._was_given = True, bool(given)
        if self._has_drawn:
            self._group.judge(_abi.REPORT_SAME,
                              "the random numbers of dropout")
        return own.fill(self._connect(_Part(inputs, own.tensors), outputs),
                        self._put_off(own.objects))

    def _take_inputs(self, rows: range) -> list[Tensor]:
        return [take_input(x, axis, rows)
                for x, axis in zip(self._inputs, self.task.plan.inputs)]

    def _normalize(self, call: batch_norm.Call) -> Tensor | None:
        y = self._run.batch_norm.normalize_share(
            call, self.task.number, len(self.task.parts[self._group.rank]))
        self._has_norm, self.has_spanned = True, y is not None
        return y

    @contextlib.contextmanager
    def _drawing(self, rows: range) -> Iterator[None]:
        """Each part needs dropout of its own. Afterwards all members go on
        with the same random numbers."""
        generators = self._run.generators.objects
        seed = derive_seed(self.task.number, rows.start)
        before = [x.get_state() for x in generators]
        seeded = [x.manual_seed(seed + i).get_state()
                  for i, x in enumerate(generators)]
        try:
            yield
        finally:
            for x, old, new in zip(generators, before, seeded):
                self._has_drawn |= not new.equal(x.get_state())
                x.set_state(old)

    def _gather(self, own: Form | None, sketch: Callable[[], list[Tensor]],
                before: Buffers) -> list[Tensor]:
        """All members come to the same result. The failure has no text if one
        is lost, or had other tensors. A reentrant checkpoint makes a call
        without gradients, and repeats it as a whole, with other dropout."""
        number, plan, parts = self.task
        note: Any = "a part has failed"
        if self._has_drawn and not torch.is_grad_enabled():
            note = "it has dropout, but no gradient"
        elif own and len(own.tensors) == len(plan.outputs) and all(
                map(can_put_off, own.objects)):
            outputs = [x.detach() for x in own.tensors]
            copies, sketched, changes = download(
                [outputs, sketch(), before.sketch_changes()])
            note = list(_Note(copies, repr(own.plain), sketches.read(sketched),
                              sketches.read(changes),
                              sketches.find_rounding(outputs)))
        told = self.owner.channel.exchange(Stage.OUTPUTS, number, note)
        if told.keys() != parts.keys():
            raise Failure("")
        if reasons := [x for x in told.values() if isinstance(x, str)]:
            raise Failure(max(reasons))
        notes = {rank: _Note(*x) for rank, x in told.items()}
        self._check(notes)
        found = {rows: outputs if rank == self._group.rank
                 else notes[rank].outputs
                 for rank, rows in parts.items() if rows}
        return [join(x, axis, {rows: y[i] for rows, y in found.items()})
                if axis else x.clone()
                for i, (x, axis) in enumerate(zip(outputs, plan.outputs))]

    def _check(self, notes: Mapping[int, _Note]) -> None:
        of_lead, axes = notes[self._group.lead], self.task.plan.outputs
        if not all(sketches.are_close(x.sketched, of_lead.sketched)
                   for x in notes.values()):
            self._kind.distrust()
            raise Failure("")
        rounding = max(x.rounding for x in notes.values())
        for rank, note in notes.items():
            n_rows = len(self.task.get_rows(rank))
            if note.plain != of_lead.plain or not all(
                    list(x.shape) == resize(y.shape, axis, n_rows) if axis
                    else are_alike(x, y, rounding) for x, y, axis
                    in zip(note.outputs, of_lead.outputs, axes)):
                raise Failure(OTHER_ROWS)
            if not sketches.are_close(note.changes, of_lead.changes):
                raise Failure(KEEPS)

    def _connect(self, own: _Part, outputs: list[Tensor]) -> Sequence[Tensor]:
        """Returns the outputs with their node in the script's graph."""
        constants = [x for x, y in zip(outputs, own.outputs)
                     if not y.requires_grad]
        if len(constants) == len(outputs):
            return outputs
        self._own = own
        joined: Sequence[Tensor] = Joined.apply(
            lambda: (self, outputs, constants), *self._list_sources())
        return joined

    def _list_sources(self) -> list[Tensor]:
        return [*(x for x, asks in zip(self._inputs, self._asks) if asks),
                *self._parameters]

    def _put_off(self, objects: list[Any]) -> list[Any]:
        """An object of an unknown class, such as the cache of a language
        model, is seldom used in a training. So it does not travel."""
        def compute(i: int) -> Any:
            self._kind.keep_whole(Plan("the script uses an output that is no "
                                       "tensor"))
            if not found:
                with torch.set_grad_enabled(has_gradient), self._repeating(
                        range(self.task.n_rows)):
                    found.extend(make(inputs).objects)
            return found[i]

        found: list[Any] = []
        make, inputs = self._compute, self._inputs  # these outlast `release`
        has_gradient = torch.is_grad_enabled()
        return [put_off(x, partial(compute, i)) for i, x in enumerate(objects)]

    # ---- the backward pass ----

    def take_gradients(self, gradients: Gradients, rank: int) -> Gradients:
        """Those of a member's outputs. One without rows counts only once."""
        rows, leads = self.task.parts[rank], rank == self._group.rank
        return [None if x is None or not (rows if axis else leads)
                else take(x, axis, rows)
                for x, axis in zip(gradients, self.task.plan.outputs)]

    def derive_own(self, gradients: Gradients, reached: Sequence[bool],
                   options: Mapping[str, Any]) -> Gradients:
        """Adds the gradients of this member's rows to the parameters, and
        returns those of its inputs. All members have to make the same calls of
        BatchNorm, so all begin at the outputs that are `reached`."""
        assert self._own
        gradients = [torch.zeros_like(y) if x is None and is_reached else x
                     for x, y, is_reached
                     in zip(gradients, self._own.outputs, reached)]
        with self.owner.computing(self._normalize):
            return _derive(self._own, gradients, options)

    def derive_again(self, gradients: Gradients, rows: range | None,
                     options: Mapping[str, Any]) -> Gradients:
        """As `derive_own`, for the rows of a lost member, or else for all."""
        if self._was_given:
            self._group.count_affected("the lost lead worker had other data")
        rows = rows or range(self.task.n_rows)
        inputs = self._take_inputs(rows)
        with torch.enable_grad(), self._repeating(rows):
            part = _Part(inputs, self._compute(inputs).tensors)
        with self.owner.computing(None):
            return _derive(part, gradients, {**options, "retain_graph": False})

    def join_gradients(self, parts: Mapping[range, Gradients]) -> Gradients:
        """The result for the call's node, from what each part has returned."""
        found: list[Any] = []
        for i, (x, axis) in enumerate(zip(self._inputs,
                                          self.task.plan.inputs)):
            known = {rows: y[i] for rows, y in parts.items()
                     if y[i] is not None and (rows or not axis)}
            if self._asks[i]:
                found.append(torch.zeros_like(x) if known else None)
                for rows, y in known.items():
                    take(found[-1], axis, rows).add_(upload(y, x))
        return found + [None] * len(self._parameters)

    def derive(self, gradients: Gradients) -> Gradients:
        """The result for the call's node without any other member, and without
        adding to any parameter. That is for torch.autograd.grad, and can be
        differentiated again."""
        self._kind.keep_whole(Plan("torch.autograd.grad goes through it",
                                   True))
        with torch.enable_grad(), self._repeating(range(self.task.n_rows)):
            inputs = [x.view_as(x) for x in self._inputs]
            outputs = self._compute(inputs).tensors
        ends: list[Any] = [x for x, asks in zip(inputs, self._asks) if asks]
        pairs = [x for x in zip(outputs, gradients) if x[1] is not None]
        with contextlib.ExitStack() as stack, self.owner.computing(None):
            for x in ends:  # earlier calls may have used the same parameters
                stack.enter_context(x.grad_fn.register_hook(
                    lambda *_: (None,)))
            found: Gradients = inspect.unwrap(torch.autograd.grad)(
                [x for x, _ in pairs], ends + self._parameters,
                [x for _, x in pairs], retain_graph=True, allow_unused=True,
                create_graph=torch.is_grad_enabled())
        return found

    # ---- a call that is made again ----

    def _sum_versions(self) -> int:
        return sum(pytorch.get_version(x) for x in self._inputs
                   + self._parameters if not x.is_inference())

    @contextlib.contextmanager
    def _repeating(self, rows: range | None) -> Iterator[None]:
        """The own part has made the call's changes to the script's objects.
        Without `rows` the call draws the script's random numbers."""
        if self._sum_versions() != self._versions:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "a split call was repeated after the "
                "script had changed its tensors", can_check=False)
        if self._module.training and pytorch.list_spectral_norms(self._module):
            self._group.note_other_iterations()
        drawing = self._drawing(rows) if rows else contextlib.nullcontext()
        with self._autocast(), drawing, self.owner.computing(None):
            with pytorch.without_compiler(), take_snapshot(
                    self._module).rolling_back():
                yield


def _refuse_second_pass(tensors: Sequence[Tensor]) -> Form:
    raise RuntimeError("a second backward pass through the same graph needs "
                       "retain_graph=True in the first")


def _derive(part: _Part, gradients: Gradients,
            options: Mapping[str, Any]) -> Gradients:
    """`options` are those of the script's backward pass."""
    pairs = [(y, upload(x, y)) for x, y in zip(gradients, part.outputs)
             if x is not None and y.requires_grad]
    if options.get("inputs"):
        options = {**options, "inputs": [
            *options["inputs"], *(x for x in part.inputs if x.requires_grad)]}
    if pairs:
        inspect.unwrap(torch.autograd.backward)(*zip(*pairs), **options)
    found = [x.grad for x in part.inputs]
    for x in part.inputs:
        x.grad = None
    return found
