# SPDX-License-Identifier: Apache-2.0
"""Finds which parts of its mini-batches and outputs a script uses for more
than its loss, and exchanges these for the true ones in a skipped turn.

Each leaf has a name that is the same in all workers. One worker marks the
tensors, and flows.py tells it which are used. Numbers and texts cannot be
followed, so they count as soon as they vary.

The other workers give their made-up tensors marks without a name. These
*traces* show whether such a script could go on in the place of that one.
"""
from __future__ import annotations

import copy
import weakref
from collections import Counter
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Callable, Collection, Iterable, Mapping

import torch
from torch import Tensor
from torch.nn import Module, Parameter

from .._objects import is_array
from .._state.torch.changes import describe
from . import leaves
from .flows import Flows, Mark

_BATCH, _SHAPES = "batch", "batch shapes"  # names
# A script collects tensors if it has some from so many earlier turns. Beyond
# the first turns that is only a limit, since each later read is noticed.
_FEW_TURNS, _MANY_TURNS = 2, 64
_LARGE = 1 << 12  # bytes of an array that is loaded, and does not travel


@dataclass
class Turn:
    watches: bool = False  # this worker's script is the one that counts
    observes: bool = False  # even the true values of this turn
    traces: bool = False  # it does not count, and skips this turn
    given: Mapping[str, Any] = field(default_factory=dict)  # true values
    wanted: Collection[str] = ()  # by another worker
    noted: dict[str, Any] = field(default_factory=dict)  # their values


@dataclass
class _Call:
    inputs: Any
    name: str = ""  # only a call that may be skipped has one
    callee: Any = None
    state: Any = None  # of the callee before the call, if that is tested
    losses: set[int] = field(default_factory=set)  # by id; they are true


def _describe_state(callee: Any) -> Any:
    """None for a model that trains. The layers of a frozen one, and those of
    PyTorch, keep only caches and statistics."""
    if not isinstance(callee, Module) or any(
            x.requires_grad for x in callee.parameters()):
        return None
    is_model = next(callee.parameters(), None) is not None
    return [describe(vars(x)) for x in ([callee] if is_model
                                        else callee.modules())
            if not type(x).__module__.startswith("torch.")]


def _list_shapes(batch: Any) -> list[list[int]]:
    return [list(x.shape) for x in leaves.list_tensors(batch)
            if not x.is_nested]


def _put(x: Any, true: Any) -> Any:
    """A tensor stays the same object, because it may have a graph."""
    if not isinstance(x, Tensor):
        return true
    x.data = true.to(x.device, x.dtype, non_blocking=True)
    return x


class Uses:
    """See flows.Owner."""

    def __init__(self) -> None:
        self.flows = Flows(self)
        self.used: set[str] = set()  # the names of tensors
        self.varying: set[str] = set()  # and those of plain values
        self.has_misled = False  # the script has used a value that is not true
        # This comes before the script gets the first such value.
        self.on_misleading: Callable[[], None] = lambda: None
        self._bytes: dict[str, int] = {}  # by name
        self._first: dict[str, Any] = {}  # plain values and shapes, by name
        # These modules keep something of their inputs, and are never skipped.
        # They are here by id, because their hashes may follow their values.
        self._metrics: weakref.WeakValueDictionary[int, Module] = (
            weakref.WeakValueDictionary())
        self._shapes_vary = False  # of the mini-batches
        self._has_large_arrays = False  # of NumPy, in them
        self._has_lost_traces = False
        self._rows = 0
        # What the script has asked of these shapes, and whether it was cached.
        self._sizes: dict[Any, bool] = {}
        self._calls: list[_Call] = []  # under way
        self._turn, self._number = Turn(), 0
        self._first_of_step = 0  # the number of its turn
        self._compares = False  # the values of this turn with earlier ones
        self._n_calls: Counter[str] = Counter()  # in this turn, by name

    def begin(self, turn: Turn, keeps: bool) -> None:
        """With `keeps` the values of the turn are cached for later ones."""
        if turn.watches and not self._turn.watches:  # a new lead
            self.flows.unmark_all(lambda x: not x.names)
        self._turn, self._number = turn, self._number + 1
        self._compares = turn.watches and (turn.observes or keeps)
        self._n_calls.clear()

    def end(self) -> None:
        """The script comes to the next turn."""
        flows, last, observes = self.flows, self._number, self._turn.observes
        if not observes:
            flows.unmark_all(lambda x: x.turn < last and not x.is_made_up)
        least = _FEW_TURNS if observes else _MANY_TURNS
        if old := flows.find_old(last, least):
            flows.lose_track(old)

    def end_step(self) -> None:
        self._first_of_step = self._number + 1

    def trace(self, tensors: Iterable[Tensor]) -> None:
        """They are from the turn in hand, or from an earlier one."""
        for x in tensors:
            self.flows.mark(x, self.flows.find(x)
                            or Mark(frozenset(), self._number, True))

    def has_old_traces(self) -> bool:
        """Whether the script may have a tensor, such as a sum of losses, with
        a trace of an earlier step."""
        return self._has_lost_traces or bool(
            self.flows.find_old(self._first_of_step, 1))

    @property
    def has_metrics(self) -> bool:
        return bool(self._metrics)

    # ---- what is used ----

    def note_use(self, mark: Mark) -> None:
        self.used |= mark.names
        if mark.names and mark.is_made_up and not self.has_misled:
            self.has_misled = True
            self.on_misleading()

    def note_escape(self, mark: Mark) -> None:
        self._has_lost_traces |= not mark.names

    def is_news(self, mark: Mark) -> bool:
        if not mark.names:
            return not self._has_lost_traces
        return not mark.names <= self.used or (mark.is_made_up
                                               and not self.has_misled)

    def note_size(self, mark: Mark, size: Any) -> None:
        if _SHAPES not in self.used and any(
                x.startswith(_BATCH) for x in mark.names):
            self._sizes[size] = self._sizes.get(size) or mark.is_made_up
            self._judge_sizes()

    def _judge_sizes(self) -> None:
        """A count of tokens may come from the shape of a mini-batch."""
        if self._shapes_vary and self._sizes.keys() - {self._rows}:
            self.note_use(Mark(frozenset([_SHAPES]), self._number,
                               any(self._sizes.values())))
            self._sizes.clear()

    @property
    def needs_outputs(self) -> bool:
        return any(not x.startswith(_BATCH) for x in self.used | self.varying)

    @property
    def needs_loads(self) -> bool:
        """The labels come with the outputs, because the processes of another
        loader may augment them in another way. But they fit into a cached
        batch only if all mini-batches have the same shapes."""
        return self._has_large_arrays or bool(self.used) and (
            self._shapes_vary or not self.needs_outputs)

    def list_wanted(self) -> list[str]:
        """What the worker that computes a turn should note of it."""
        if self.used and self.needs_outputs:
            return sorted({*self.varying, *self.used, _SHAPES})
        return sorted(self.varying)

    def count_bytes(self) -> int:
        return sum(self._bytes.get(x, 0) for x in self.list_wanted())

    # ---- the leaves of a turn ----

    def _take(self, is_made_up: bool, is_foreign: bool,
              true_ones: Collection[int], name: str, x: Any) -> Any:
        turn, is_tensor = self._turn, isinstance(x, Tensor)
        if id(x) in true_ones or isinstance(x, Parameter):
            return x
        if name in turn.wanted:
            if not is_tensor:
                turn.noted[name] = copy.copy(x)
            elif x.layout == torch.strided and not x.is_nested:
                turn.noted[name] = x.detach().clone()
        if turn.traces and is_made_up and is_tensor:
            self.trace([x])
        if not turn.watches:
            return x
        if is_array(x):
            self._bytes[name] = (x.numel() * x.element_size() if is_tensor
                                 else x.nbytes)
        if is_foreign and name in turn.given and is_tensor == isinstance(
                turn.given[name], Tensor):
            return _put(x, turn.given[name])
        if is_tensor:
            self.flows.mark(x, Mark(frozenset([name]), self._number,
                                    is_made_up))
        elif is_array(x) and x.nbytes > _LARGE and name.startswith(_BATCH):
            self._has_large_arrays = True
        elif self._compares and (is_array(x) or self._first.setdefault(
                name, copy.copy(x)) != x):
            self.varying.add(name)
        return x

    def _visit(self, value: Any, name: str, is_made_up: bool, is_foreign: bool,
               true_ones: Collection[int] = ()) -> Any:
        """The value `is_foreign` if that of another worker counts."""
        turn = self._turn
        if not (turn.wanted or self._compares
                or is_foreign and (turn.watches or turn.traces)):
            return value
        return leaves.visit(value, name, partial(self._take, is_made_up,
                                                 is_foreign, true_ones))

    # ---- mini-batches ----

    def forget_given(self) -> None:
        self._turn.given = {}

    def lacks_plain_values(self) -> bool:
        """Whether a cached batch would keep some that are not true."""
        return self._turn.watches and any(
            x.startswith(_BATCH) and x not in self._turn.given
            for x in self.varying)

    def fits(self, batch: Any) -> bool:
        """Whether it has the shapes for which the given values are true."""
        shapes = self._turn.given.get(_SHAPES)
        fits = shapes is None or shapes == _list_shapes(batch)
        self._shapes_vary |= not fits
        return fits

    def take_batch(self, batch: Any, is_skipped: bool, is_cached: bool,
                   is_short: bool, may_differ: bool) -> Any:
        """Returns what the script gets. A mini-batch that is loaded here
        `may_differ` from the same one in another worker."""
        turn = self._turn
        with self.flows.hidden():
            if _SHAPES in turn.wanted:
                turn.noted[_SHAPES] = _list_shapes(batch)
            if self._compares and not is_short:
                shapes = _list_shapes(batch)
                self._rows = next((x[0] for x in shapes if x), 0)
                self._shapes_vary |= shapes != self._first.setdefault(_SHAPES,
                                                                      shapes)
                self._judge_sizes()
            return self._visit(batch, _BATCH, is_cached,
                               is_cached or is_skipped and may_differ)

    # ---- calls ----

    def enter(self, inputs: Any) -> None:
        """Nothing is followed until `leave`."""
        self.flows.hide()
        self._calls.append(_Call(inputs))

    def identify(self, callee: Any, line: int | None) -> bool:
        """Only a call that is part of the passes has a line. Returns whether
        this worker may skip it."""
        call, turn = self._calls[-1], self._turn
        call.callee = callee
        if line is not None and (turn.watches or turn.traces or turn.wanted):
            call.name = self._name(
                f"{getattr(callee, '__name__', type(callee).__name__)}:{line}")
        if turn.watches and (turn.observes or line is None):
            call.state = _describe_state(callee)
        return not self.is_in_metric

    def _name(self, place: str) -> str:
        self._n_calls[place] += 1
        return f"call {self._n_calls[place]} of {place}"

    @property
    def is_in_metric(self) -> bool:
        return bool(self._metrics and self._turn.watches and self._calls
                    and id(self._calls[-1].callee) in self._metrics)

    def note_loss(self, x: Tensor) -> None:
        """It gets its true value in the script that counts."""
        if self._turn.traces:
            return
        self.flows.unmark(x)
        if self._calls:
            self._calls[-1].losses.add(id(x))

    def leave(self, outputs: list[Any], is_skipped: bool) -> None:
        """The list has the output, unless the call has failed."""
        call, flows = self._calls[-1], self.flows
        try:
            if call.state and call.state != _describe_state(call.callee):
                self._metrics[id(call.callee)] = call.callee
            if outputs:
                outputs[0] = self._take_output(call, outputs[0], is_skipped)
        finally:
            self._calls.pop()
            flows.show()

    def _take_output(self, call: _Call, output: Any, is_skipped: bool) -> Any:
        flows, is_metric = self.flows, self.is_in_metric
        is_named = bool(call.name) and not is_metric
        mark = None if is_named and is_skipped else flows.find(call.inputs)
        if is_named:
            flows.note_output(output)
            is_skipped |= bool(mark and mark.is_made_up)
            return self._visit(output, call.name, is_skipped, is_skipped,
                               call.losses)
        if mark and is_metric:
            flows.use(mark)
        elif mark:
            for x in leaves.list_tensors(output):
                if not isinstance(x, Parameter):
                    flows.mark(x, mark)
        return output

    def take_gradients(self, gradients: Any, is_made_up: bool) -> Any:
        """They come from torch.autograd.grad, as for a penalty."""
        return self._visit(gradients, self._name("grad"), is_made_up,
                           is_made_up)
