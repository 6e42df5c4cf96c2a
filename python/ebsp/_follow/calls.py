# SPDX-License-Identifier: Apache-2.0
"""Skips the outermost calls of modules and loss functions.

An evaluation must never get a kept output. So a call counts as part of a pass
only if the same lines have made it, in the same mode, before the backward
passes of two mini-batches in a row. A call that cannot be skipped is computed.
"""
from __future__ import annotations

import contextlib
from collections import defaultdict
from functools import partial
from typing import Any, Callable, ContextManager, Hashable, Iterator, Protocol

import torch
from torch import Tensor
from torch.nn import Module, Parameter

from .._device.memory import upload
from .._patch import loops, pytorch
from .._script import find_site
from .._state.torch.tensors import as_list
from .._sync.torch.nodes import list_leaves, sort
from . import readings
from .bypass import Bypass
from .repeats import Repeats
from .sizes import Shapes, Sizes
from .template import Template, find_tensors, keep
from .uses import Uses

_FEW = 16  # numbers in an output such as the terms of a loss
_MOST_SHAPES = 8  # for which a call has cached outputs

_Backward = Callable[["partial[None]", Any, bool], None]


class Owner(Protocol):
    def note_forward(self, rows: int) -> None:
        """A model is about to compute a part of a pass on so many samples."""

    def note_arguments(self, tensors: list[Tensor]) -> None:
        """A model is about to compute with these, and with gradients."""

    def note_evaluation(self) -> None: ...
    def is_evaluating(self) -> bool: ...

    def seeded(self, number: int) -> ContextManager[None]:
        """Encloses a call that other workers skip."""

    def watching(self, model: Module) -> ContextManager[None]:
        """Does so, too, if that is the call of a model."""


def _list_shapes(tensors: list[Tensor]) -> Shapes:
    return tuple(tuple(x.shape) for x in tensors)


def _count_axes(shapes: Shapes) -> tuple[int, ...]:
    return tuple(map(len, shapes))


def _has_weights(callee: Any) -> bool:
    return isinstance(callee, Module) and any(
        True for _ in callee.parameters())


class Calls:
    """See loops.Observer."""

    def __init__(self, owner: Owner) -> None:
        self._owner = owner
        self.is_inside = False
        self._of_passes: set[Hashable] = set()  # the places of such calls
        # The places before the passes of the last mini-batch and of this one,
        # and those since the last backward pass.
        self._earlier: set[Hashable] = set()
        self._used: set[Hashable] = set()
        self._pending: set[Hashable] = set()
        # By place and by the shapes of the inputs.
        self._templates: dict[Hashable, dict[Shapes, Template | None]] = {}
        # By place and by the axes of the inputs.
        self._sizes: dict[Hashable, Sizes] = defaultdict(Sizes)
        self._running: tuple[Hashable, Shapes] | None = None
        self._lacks_output = False  # for that call, in a skipped turn
        self._scope = contextlib.ExitStack()
        self._rows = 0
        self._has_seen_model = False
        self._has_new_call = False  # of a model, since the last backward pass
        self.has_missed = False  # an output, since the last ones were kept
        # Each skipped turn that had to compute a model counts one up, and each
        # other counts one down.
        self.n_obstructed = 0
        self._obstacle = ""  # the class of that model
        self._is_obstructed = self._skips = False  # the turn in hand
        self.types: set[torch.dtype] = set()  # of the outputs that were kept
        self.notes_losses = True  # for other workers, or for a comparison
        self.bypass = Bypass()
        self.repeats = Repeats()
        self.uses = Uses()
        self.begin_batch()

    def begin_batch(self, skips: bool = False, keeps: bool = False,
                    losses: list[Any] | None = None) -> None:
        """With `keeps` its outputs are cached for later ones. `losses` are
        those that another worker has got from it."""
        if self._skips:
            change = 1 if self._is_obstructed else -1
            self.n_obstructed = max(self.n_obstructed + change, 0)
        self._skips, self._keeps, self._is_obstructed = skips, keeps, False
        self.has_missed &= not keeps
        self._true_losses = iter(losses or ())
        self.losses: list[Tensor] = []  # and what else has only a few numbers
        self._new: dict[Hashable, dict[Shapes, Template | None]] = {}
        self._inputs: list[Tensor] = []  # skipped, and asking for a gradient
        self._n_calls = 0
        self.has_skipped = False
        if self._used:
            self._earlier, self._used = self._used, set()

    def forget_calls(self) -> None:
        """Those since the last backward pass belong to no further one."""
        self._pending.clear()

    def explain_delay(self) -> str:
        """Why a skipped turn takes long, in words that can follow "because".
        """
        if self.n_obstructed:
            return (f"it cannot skip the calls of {self._obstacle}, whose "
                    "outputs have shapes that ebsp cannot foresee: pad the "
                    "inputs to a few lengths")
        return ("it has to load, or to run code outside of modules, also in "
                "the steps that it skips")

    def forget_outputs(self) -> None:
        self._templates.clear()

    @property
    def is_outside(self) -> bool:
        """Whether the loop's own lines run, and no call of theirs."""
        return readings.is_of_loop() and not (self.is_inside
                                              or self.bypass.hides_call)

    @contextlib.contextmanager
    def unwatched(self) -> Iterator[None]:
        was_inside, self.is_inside = self.is_inside, True
        try:
            yield
        finally:
            self.is_inside = was_inside

    def watch(self, backward: _Backward,
              below: loops.Observer | None = None) -> None:
        """These wrappers come last, so that they can leave out all others.
        `backward` gets each outermost pass, its losses, and whether it retains
        the graph. See loops.wrap_modules for `below`."""
        def wrapper(own: Any, *args: Any, **options: Any) -> None:
            self._give_up_call()
            if self.is_inside:  # as in a reentrant checkpoint
                own(*args, **options)
                return
            with self.uses.flows.hidden():
                backward(partial(own, *args, **options),
                         args[0] if args else options.get("tensors"),
                         any([*args[2:4], options.get("retain_graph"),
                              options.get("create_graph")]))

        self.bypass.watch(partial(loops.wrap_modules, self, below))
        loops.wrap_losses(self)
        loops.wrap_differentiation(self._differentiate)
        pytorch.wrap_backward(wrapper)

    # ---- the forward pass ----

    def enter(self, callee: Any, inputs: Any) -> tuple[Any] | None:
        if self.bypass.is_on or not readings.is_of_loop():
            return None
        self.uses.enter(inputs)
        is_model, tensors = _has_weights(callee), find_tensors(inputs)
        has_gradient = torch.is_grad_enabled()
        place: tuple[Any, ...] = (
            find_site(), id(callee) if is_model else type(callee),
            getattr(callee, "training", None), has_gradient)
        is_known, owner = place in self._of_passes, self._owner
        if owner.is_evaluating():
            owner.note_evaluation()
            self.is_inside = True
            return self._repeat(callee, place, inputs)
        if is_model and (is_known or has_gradient and not self._of_passes):
            self._rows = next((len(x) for x in tensors if x.dim()), 0)
            self._has_seen_model = True
            owner.note_forward(self._rows)
        elif is_model and has_gradient:  # only a backward pass can tell
            self._has_new_call, self._skips = True, False
        elif is_model and self._of_passes:
            owner.note_evaluation()
        if is_model and has_gradient:
            owner.note_arguments(tensors)
        self._pending.add(place)
        shapes = _list_shapes(tensors)
        line = place[0][0][1] if place[0] else 0
        skips = self.uses.identify(callee, line if is_known else None) and (
            self._skips)
        self._lacks_output = is_known and skips
        if is_known:
            self._n_calls += 1
            if skips and (make := self._find_output(place, shapes)):
                return (self._use_cached(make(), tensors),)
            self.has_missed |= skips
            if skips and is_model:
                self._obstacle = type(callee).__name__
                self._is_obstructed = True
            self._scope.enter_context(owner.seeded(self._n_calls))
            if is_model:
                self._scope.enter_context(owner.watching(callee))
        self._running, self.is_inside = (place, shapes), True
        return (None if is_known or has_gradient
                else self._repeat(callee, place, inputs))

    def _repeat(self, callee: Any, place: Hashable,
                inputs: Any) -> tuple[Any] | None:
        """A module without weights may be a metric, which counts its calls."""
        if isinstance(callee, Module) and not _has_weights(callee):
            return None
        if not (found := self.repeats.find(callee, place, inputs)):
            return None
        self.leave(outputs := list(found))
        return (outputs[0],)

    def _find_output(self, place: Hashable,
                     shapes: Shapes) -> Callable[[], Any] | None:
        """Returns what makes one for inputs of these shapes."""
        templates, axes = self._templates.get(place, {}), _count_axes(shapes)
        if template := templates.get(shapes):
            return template.make
        foreseen = self._sizes[place, axes].foresee(shapes)
        for other, template in templates.items():
            if (foreseen is not None and template and template.can_resize
                    and _count_axes(other) == axes):
                return partial(template.make, foreseen)
        return None

    def leave(self, outputs: list[Any]) -> None:
        if not self.bypass.is_on and readings.is_of_loop():
            self._end_call(outputs)
            self.uses.leave(outputs, self._skips)

    def _end_call(self, outputs: list[Any]) -> None:
        running, self._running, self.is_inside = self._running, None, False
        self._scope.close()
        self.repeats.learn(outputs)
        if not (running and outputs):
            return
        place, shapes = running
        if place in self._of_passes:
            self._note_losses(outputs)
        if place not in self._of_passes and place not in self._earlier:
            return
        tensors = find_tensors(outputs)
        self._sizes[place, _count_axes(shapes)].add(shapes,
                                                    _list_shapes(tensors))
        if self._keeps or self._lacks_output:
            found = self._new.setdefault(place, {})
            found[shapes] = found.get(shapes) or keep(outputs[0], True)
            self.types.update(x.dtype for x in tensors)

    def _give_up_call(self) -> None:
        """A module that makes a backward pass itself is never skipped. Its
        later lines count as the script's, which only the wrappers can tell."""
        if readings.is_of_loop() and (
                self._running or (not self.is_inside
                                  and self.bypass.hides_call)):
            self.bypass.end()
        if self._running:
            self._pending.discard(self._running[0])
            if readings.is_of_loop():
                self._end_call([])

    def _use_cached(self, output: Any, inputs: list[Tensor]) -> Any:
        self.has_skipped = True
        self._inputs += [x for x in inputs if x.requires_grad]
        self._note_losses(output)
        self.uses.leave(outputs := [output], True)
        return outputs[0]

    def _note_losses(self, output: Any, scale: float = 1.0) -> None:
        """In a skipped pass they get their true values, if these are known.
        They are noted without the scale, which differs between workers."""
        for x in find_tensors(output) if self.notes_losses else ():
            if not (x.is_floating_point() and (x.dim() == 0 or x.dim() == 1
                    and self._rows != len(x) <= _FEW)):
                continue
            self.uses.note_loss(x)
            if not self._skips:
                self.losses.append(x.detach().flatten() / scale)
            elif len(true := next(self._true_losses, ())) == x.numel() and (
                    not self.uses.is_in_metric):
                x.data = upload(x.new_tensor([scale * y for y in true],
                                             device="cpu"), x).view(x.shape)

    # ---- the backward pass ----

    @property
    def may_have_missed_forward(self) -> bool:
        """Otherwise a pass without a forward pass uses an earlier graph."""
        return self._has_new_call or not self._has_seen_model

    def end_forward(self, losses: Any, scale: float) -> None:
        """A gradient scaler has multiplied the losses by `scale`."""
        self._has_new_call = False
        self._note_losses(losses, scale)
        self._used |= self._pending
        self._of_passes |= self._pending & self._earlier
        self._pending.clear()
        for place, new in self._new.items():
            old = [x for x in self._templates.get(place, {}).items()
                   if x[0] not in new]
            self._templates[place] = new | dict(
                old[:max(_MOST_SHAPES - len(new), 0)])

    def skip_backward(self, losses: Any, retains_graph: bool) -> None:
        """An adversarial training reads the gradient of its input."""
        ends = [*self._inputs, *find_tensors(losses)]
        for x in *ends, *list_leaves(ends):
            if x.is_leaf and not isinstance(x, Parameter) and x.grad is None:
                x.grad = torch.zeros_like(x)
        if not retains_graph:
            for node in sort(x.grad_fn for x in find_tensors(losses)):
                loops.free_saved(node)

    def _differentiate(self, own: Any, outputs: Any, inputs: Any, *args: Any,
                       **options: Any) -> Any:
        """Wraps torch.autograd.grad. Scripts divide by its result."""
        if self.is_inside or not readings.is_of_loop():
            return own(outputs, inputs, *args, **options)
        with self.uses.flows.hidden(), self.unwatched():
            if self.has_skipped and any(x.numel() == 0 for x in list_leaves(
                    find_tensors(outputs))):
                gradients = tuple(map(torch.ones_like, inputs if isinstance(
                    inputs, Iterator) else as_list(inputs)))
            else:
                gradients = own(outputs, inputs, *args, **options)
            return self.uses.take_gradients(gradients, self._skips)
