# SPDX-License-Identifier: Apache-2.0
"""All-reduces gradients when the outermost backward pass ends.

While a parameter's gradient is not all-reduced, `grad` holds only this
worker's new part, and what it held before is set aside. So only what is new
travels, and afterwards `grad` is what it would be alone.
"""
from __future__ import annotations

from functools import lru_cache, partial
from itertools import compress
from operator import attrgetter
from typing import Any, Callable

import torch
from torch import Tensor

from ... import _abi, _advice
from ..._device.mapped import Mapped, await_mark
from ..._device.memory import refuse_capture, synchronize
from ..._device.queue import Queue
from ..._group.events import Listener
from ..._group.group import Group, Result
from ..._group.passes import Pass
from ..._patch.names import on_undo
from ..._patch.pytorch import get_version, measure_all, wrap_backward
from ..._state.torch.scalers import Scalers
from ..._state.torch.table import as_real
from ..._state.torch.tensors import Buffer, Tensors, as_list
from ..steps import Steps
from .buckets import Buckets
from .divisors import Divisors
from .nodes import is_constant
from .solos import Solos

_get_grad, _is_sparse = attrgetter("grad"), attrgetter("is_sparse")
_NO_PASS = Pass()
_WATCHED_REDUCTIONS = 16


@lru_cache(maxsize=4)
def _mark(numbers: tuple[int, ...], n: int) -> bytes:
    """Of `n` bytes, those with these numbers are true. Most steps have the
    same gradients as the last."""
    return bytes(map(set(numbers).__contains__, range(n)))


class Gradients:
    def __init__(self, group: Group, steps: Steps, tensors: Tensors,
                 memory: Mapped, scalers: Scalers, divisors: Divisors,
                 begin_pass: Callable[[Any], Pass],
                 listeners: list[Listener]) -> None:
        """`begin_pass` gets the losses of each pass before it runs."""
        self._group, self._steps, self._begin_pass = group, steps, begin_pass
        self._tensors, self._memory = tensors, memory
        self._scalers, self._divisors = scalers, divisors
        self._parameters = tensors.trained
        self._buckets = Buckets(group, tensors, memory)
        self._queue = Queue(tensors.devices)
        self._solos = Solos(group, steps, tensors.devices[0])
        self._listeners = listeners
        self._aside: dict[int, Tensor] = {}
        self._new: dict[int, Tensor] = {}  # gradients that are not all-reduced
        self._versions: dict[int, int] = {}  # of these, after their pass
        # Older gradients that were not set aside, each with its version.
        self._in_place: dict[int, tuple[Tensor, int]] = {}
        self._running: Pass | None = None
        # The last pass that counts. All new gradients are held in its scale.
        self._counted = _NO_PASS
        self._always_reduces = False
        self._given: int | None = None  # see were_edited
        self.n_reduced = 0

    def watch(self, follow_model: Callable[[], None]) -> None:
        """`follow_model` is called before new gradients are looked for."""
        self._follow_model = follow_model
        wrap_backward(self._backward)
        on_undo(lambda: self._buckets.remove_hooks())

    def take_memory(self, memory: Mapped) -> None:
        """The tensors have grown, and the run has new vectors for them."""
        self._buckets.remove_hooks()
        self._buckets = Buckets(self._group, self._tensors, memory)
        self._memory = memory

    def find_unreduced(self) -> set[Tensor]:
        return {self._parameters[i] for i in self._new
                if self._parameters[i].grad is not None}

    def get_pass_factor(self) -> float | None:
        """What the run multiplies the gradient of the pass under way by. None
        in torch.autograd.grad."""
        return (self._running.scale / self._scalers.get_divisor()
                if self._running else None)

    def make_pass(self, compute: Callable[[], None]) -> None:
        """Makes a pass that is all-reduced even if it has no loss, and reaches
        no parameter. `compute` takes the place of torch.autograd.backward."""
        self._always_reduces = True
        try:
            self._backward(compute)
        finally:
            self._always_reduces = False

    def _backward(self, own: Any, *args: Any, **options: Any) -> None:
        if self._running or not self._steps.takes_part():
            own(*args, **options)
            return
        refuse_capture(self._tensors.devices[0])
        self._follow_model()
        losses = args[0] if args else options.get("tensors")
        coming = self._begin_pass(losses)
        for listener in self._listeners:
            listener.on_backward(coming, losses)
        keeps = self._steps.keeps_gradients()
        self._buckets.forget_pass()
        self._set_aside(coming, keeps)
        earlier = self._prepare(coming)
        if keeps:
            self._buckets.remove_hooks()
        elif coming.is_last and coming.scale > 0:
            self._buckets.begin_pass(self._steps.foresee_weights(
                coming, self._scalers.last_divisor), self._aside)
        self._running = coming
        reduces_now = False
        try:
            own(*args, **options)
            reduces_now = self._steps.reduces_after_pass and not keeps
        finally:
            self._running = None
            try:
                self._buckets.end_pass(reduces_now)
            finally:  # that may lack memory, too
                has_reached = self._note_new(earlier)
            self._versions = {} if reduces_now else {
                i: get_version(x) for i, x in self._new.items()}
        if (has_reached or self._always_reduces
                or self._is_empty(coming, losses)):
            self._steps.end_pass(coming)
            if self._steps.reduces_after_pass:
                (self._keep if keeps else self._reduce)()
            elif (coming.scale and not keeps
                  and self._steps.has_partial_gradients):
                self._tell_accumulation(True)
        self._divisors.end_pass()

    def _tell_accumulation(self, are_partial: bool) -> None:
        for listener in self._listeners:
            listener.on_accumulation(are_partial)

    def _is_empty(self, made: Pass, losses: Any) -> bool:
        """Whether a constant stands for the loss of this share, while the
        others wait with their gradients. All workers alike make any other pass
        that reaches no parameter, such as one for the gradient of an input."""
        return self._steps.awaits_passes and all(
            isinstance(x, Tensor) and is_constant(x)
            and (made.n_new > 0 or not x.any()) for x in as_list(losses))

    def were_edited(self) -> bool:
        """Whether the script has changed the gradients since their all-reduce.
        Only the first all-reduces are watched, and each answers once."""
        given, self._given = self._given, None
        return given is not None and given < self._sum_versions()

    def _sum_versions(self) -> int:
        return sum(map(get_version, self._find_gradients().values()))

    def combine(self) -> None:
        """All-reduces at the end of a window, also without any pass. All older
        gradients are set aside, so that Result.factor spares them. A window
        may end in an evaluation, and no later pass could add to a gradient
        that was made in its inference mode."""
        with torch.inference_mode(False):
            self._tell_accumulation(False)
            self._follow_model()
            keeps = self._steps.keeps_gradients()
            self._set_aside(_NO_PASS, keeps)
            if not self._new:
                self._scalers.skip_pass()
            (self._keep if keeps else self._reduce)()

    def abort_pass(self, discards: bool) -> None:
        """See grants.Accumulator, as for the next three."""
        self._divisors.end_pass()
        self._tell_accumulation(False)
        if discards:
            self._buckets.forget_pass()
            for i in self._new:
                self._parameters[i].grad = None
            self._put_back()

    def sends_early(self) -> bool:
        return self._buckets.is_worthwhile()

    def is_asynchronous(self) -> bool:
        return self._tensors.devices[0].type != "cpu"

    def wait_for_device(self) -> None:
        for device in self._tensors.devices:
            synchronize(device)

    def _set_aside(self, coming: Pass, keeps: bool) -> None:
        """A pass adds to a gradient in place where that gives the same, so
        that the device needs no room for a second one."""
        for i in list(self._new):
            if self._was_zeroed(i, self._parameters[i].grad):
                del self._new[i]
                self._aside.pop(i, None)
        older = {i: x for i, x in self._find_gradients().items()
                 if i not in self._new}
        if not self._new:
            self._counted = _NO_PASS
            self._steps.discard_passes()
        dense = {i: x for i, x in older.items()
                 if coming.scale and not x.is_sparse
                 and self._parameters[i] not in self._tensors.sparse}
        if dense and not (keeps and self._is_kept_as_it_is(coming)):
            norms = measure_all(list(dense.values())).tolist()
            dense = {i: x for (i, x), n in zip(dense.items(), norms) if n == 0}
        self._in_place = {i: (x, get_version(x)) for i, x in dense.items()}
        for i in older.keys() - dense.keys():
            self._aside[i], self._parameters[i].grad = older[i], None

    def _find_gradients(self) -> dict[int, Tensor]:
        return {i: x for i, x in enumerate(map(_get_grad, self._parameters))
                if x is not None}

    def _is_kept_as_it_is(self, coming: Pass) -> bool:
        factor, weight = self._steps.foresee_weights(coming)
        return (self._steps.reduces_after_pass and not self._steps.is_sum
                and factor == weight)

    def _was_zeroed(self, i: int, gradient: Tensor | None) -> bool:
        """The script may discard what it has accumulated under no_sync."""
        if gradient is None:
            return True
        return (gradient is self._new[i]
                and get_version(gradient) != self._versions.get(i)
                and not gradient.is_sparse and not gradient.any())

    def _prepare(self, coming: Pass) -> dict[int, Tensor | None] | None:
        """Autograd adds the pass to the new gradients as it is, so these get
        its scale. Before a pass that does not count they are taken away and
        returned."""
        earlier = {i: self._parameters[i].grad for i in self._new}
        scale, held = coming.scale, self._counted.scale
        if scale == 0 or held == 0:
            for i in earlier:
                self._parameters[i].grad = None
        elif scale != held:
            with torch.no_grad():
                for gradient in self._new.values():
                    gradient.mul_(held / scale)
        self._counted = coming if scale else self._counted
        return earlier if scale == 0 and held else None

    def _note_new(self, earlier: dict[int, Tensor | None] | None) -> bool:
        """Returns whether any parameter has a new gradient."""
        if earlier is not None:
            for i, parameter in enumerate(self._parameters):
                parameter.grad = earlier.get(i)
        self._new = self._find_gradients()
        for i in self._aside.keys() - self._new.keys():
            self._parameters[i].grad = self._aside.pop(i)
        for i, (older, version) in self._in_place.items():
            if (self._parameters[i].grad is older
                    and get_version(older) == version):
                del self._new[i]
        self._in_place = {}
        return bool(self._new or self._buckets.moved)

    def _keep(self) -> None:
        """In place of an all-reduce: the gradient is that of the own share."""
        self._queue.end_pass()
        factor = self._steps.keep_gradients(self._counted.scale)
        self.n_reduced += 1
        if factor == 0 and self._counted.scale:
            for buffer in filter(Buffer.has_changed, self._tensors.buffers):
                self._judge_repeated(buffer)
        with torch.no_grad():
            for gradient in self._new.values():
                if factor == 0:  # a dummy batch, which may be NaN
                    gradient.zero_()
                elif factor != 1:
                    gradient.mul_(factor)
            self._put_back()

    def _reduce(self) -> None:
        dense = self._find_dense()
        with torch.no_grad(), self._solos.sending(self._counted):
            present, flags = self._send(dense)
        scale = self._counted.scale / self._scalers.get_divisor()
        # Until here the device has mostly computed, as it would alone.
        with self._steps.reducing():
            result = self._steps.all_reduce(present, scale, flags)
            self.n_reduced += 1
            with torch.no_grad():
                self._finish_gradients(result, dense)
        self._scalers.check_gradients()
        self._divisors.check_missed()
        self._given = (self._sum_versions()
                       if self.n_reduced <= _WATCHED_REDUCTIONS else None)

    def _find_dense(self) -> dict[int, Tensor]:
        if any(map(_is_sparse, self._new.values())):
            return {i: x for i, x in self._new.items() if not x.is_sparse}
        return self._new.copy()

    def _send(self, dense: dict[int, Tensor]) -> tuple[bytes, int]:
        """Returns which tensors the push has, and flags for the call."""
        n_entries = len(self._tensors.entries)
        if not self._counted.scale:
            return bytes(n_entries), self._buckets.send({}, {}, dense)
        gives = self._group.leads or not self._counted.is_split
        buffers = {i: as_real(buffer.get()) for i, buffer
                   in enumerate(self._tensors.buffers, len(self._parameters))
                   if gives and buffer.has_changed()}
        if len(dense) < len(self._new):
            for i in self._new.keys() - dense.keys():
                self._memory.write_sparse(self._buckets.push, i, self._new[i])
        present = _mark((*self._new, *self._buckets.moved, *buffers),
                        n_entries)
        return present, self._buckets.send(dense, buffers, dense)

    def _finish_gradients(self, result: Result,
                          dense: dict[int, Tensor]) -> None:
        self._take_result(result, dense)
        reads = self._memory.mark_reads()
        with self._solos.reading():
            reads.wait()
        self._group.call_before_next(partial(await_mark, reads))
        if result.counts:
            self._scalers.rescale(self._group, result.present)
        if result.factor != 1:
            for i, gradient in self._find_gradients().items():
                if result.present[i] and result.factor == 0:  # it may be NaN
                    gradient.zero_()
                elif result.present[i]:
                    gradient.mul_(result.factor)
        self._put_back()

    def _take_result(self, result: Result, dense: dict[int, Tensor]) -> None:
        """`dense` has the own new gradients, which the sums overwrite."""
        if not result.counts:
            self._buckets.end(result, {})
            return
        targets, n = dense, len(self._parameters)
        if (len(dense) < len(self._new)
                or result.present[:n] != _mark(tuple(dense), n)):
            targets = self._find_targets(result, dense)
        self._buckets.end(result, {**targets, **self._take_buffers(result)})

    def _find_targets(self, result: Result,
                      dense: dict[int, Tensor]) -> dict[int, Tensor]:
        """The sum has other gradients than `dense`, or some are sparse."""
        targets = dict(dense)
        summed = set(compress(range(len(self._parameters)), result.present))
        for i in self._new.keys() - summed:
            self._parameters[i].grad = None
            targets.pop(i, None)
        for i in summed - dense.keys():
            if (target := self._take_other(i, result)) is not None:
                targets[i] = target
        return targets

    def _take_other(self, i: int, result: Result) -> Tensor | None:
        """The parameter has no dense new gradient on the device. Returns a
        tensor for its sum, or takes the sum itself. An older gradient is set
        aside if Result.factor would change it."""
        parameter = self._parameters[i]
        gradient = parameter.grad
        if gradient is not None and i not in self._new:
            if not gradient.is_sparse and result.factor == 1:
                self._scalers.unscale(gradient)
                self._memory.add(result.sum, i, as_real(gradient))
                return None
            self._aside[i], gradient = gradient, None
        if gradient is not None or parameter in self._tensors.sparse:
            parameter.grad = self._memory.read_sparse(result.sum, i, parameter)
            return None
        parameter.grad = torch.empty_like(parameter)
        return parameter.grad

    def _take_buffers(self, result: Result) -> dict[int, Tensor]:
        """Returns the buffers that are still to be read."""
        views, n = self._memory.views(result.sum), len(self._parameters)
        targets = {}
        for i, buffer in enumerate(self._tensors.buffers, n):
            if not result.present[i] or buffer.is_resized():
                continue
            own = buffer.get()
            if result.factor == 0:
                self._judge_repeated(buffer)
            if buffer.is_statistic:
                targets[i] = own.data
                continue
            if not torch.allclose(own.float().cpu(), views[i], equal_nan=True):
                own.data.copy_(views[i])
                self._doubt_mean(buffer)
            buffer.remember()
        return targets

    def _doubt_mean(self, buffer: Buffer) -> None:
        """A member without a pass only takes what the others have made."""
        if self._counted.scale and not self._counted.is_split:
            advice = (_advice.SPLIT if _advice.is_unchanged_loop() else
                      "compute it from `ebsp.gather(x)`, or under Lightning "
                      "from `self.all_gather(x)`")
            self._group.avoid(f'the buffer "{buffer.name}" depends on a '
                              "worker's own samples",
                              "all take its mean; unless it is a "
                              f"running average, {advice}")

    def _judge_repeated(self, buffer: Buffer) -> None:
        """Passes that are made again have changed this buffer."""
        if buffer.is_statistic:
            self._group.note_other_statistics()
        else:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "a pass that changes the buffer "
                f'"{buffer.name}" was repeated for a lost worker',
                can_check=False)

    def _put_back(self) -> None:
        for i, before in self._aside.items():
            parameter = self._parameters[i]
            new = parameter.grad
            if new is None:
                parameter.grad = before
            elif before.is_sparse and not new.is_sparse:
                new.add_(before)
            else:
                parameter.grad = before.add_(new)
        self._aside.clear()
        self._new.clear()
