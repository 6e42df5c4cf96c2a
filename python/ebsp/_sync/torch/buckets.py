# SPDX-License-Identifier: Apache-2.0
"""Hides the all-reduce behind the backward pass.

Hooks put finished gradients into buckets, and a large one into several. A
bucket leaves the device while the pass goes on, and the run adds up what all
members have sent. The sums take the place of the own gradients as they arrive.

That begins only when the host has launched the whole pass, which is long
before a GPU has computed it. Until then the pass could add to a gradient once
more. The push keeps the own gradients, and the call's result decides what
holds.
"""
from __future__ import annotations

from collections import deque
from operator import attrgetter
from time import monotonic
from typing import Container, Mapping, NamedTuple

import torch
from torch import Tensor
from torch.utils.hooks import RemovableHandle

from ... import _abi
from ..._client.client import Part
from ..._device.mapped import Mapped, Mark
from ..._device.vector import TYPES
from ..._group.group import Group, Result
from ..._patch.pytorch import (get_version, has_backward_threads, measure_all,
                               owns_memory)
from ..._state.torch.table import as_real
from ..._state.torch.tensors import Tensors

# A bucket costs the host some 0.1 ms, so a pass and its all-reduce get one for
# each so many seconds that they have taken lately.
_SECONDS_EACH = 0.004
_FIRST_FLOATS, _LEAST_FLOATS, _MOST_FLOATS = 1 << 18, 1 << 14, 1 << 22
# The least size of a bucket where the run wants few.
_MANY_FLOATS = 1 << 20
_POLL_MS = 1  # while both a bucket and a sum are awaited
_N_HELD = 2  # buckets that stay on the device when their memory is needed
_get_types = (attrgetter("dtype", "grad_dtype")
              if hasattr(Tensor, "grad_dtype") else
              attrgetter("dtype", "dtype"))


class _Bucket(NamedTuple):
    parts: list[Part]
    written: Mark


def _can_split(tensor: Tensor) -> bool:
    """Tells whether its rows lie one behind the other."""
    return tensor.dim() > 0 and (len(tensor) * tensor.stride(0)
                                 == tensor.numel())


class Buckets:
    """Each pass calls `forget_pass`, perhaps `begin_pass`, and `end_pass`. An
    all-reduce calls `send` and `end` under torch.no_grad(), and sums may
    arrive between these."""

    def __init__(self, group: Group, tensors: Tensors, memory: Mapped) -> None:
        self._group, self._client, self._memory = group, group.client, memory
        self._parameters = tensors.trained
        # The floats of each gradient, and of all.
        self._counts = [part.stop - part.start for part, _
                        in self._client.layout[:len(tensors.trained)]]
        self._n_trained = sum(self._counts)
        self._has_complex = any(x.is_complex() for x in tensors.trained)
        self._is_spread = len(tensors.devices) > 1
        self._size = _FIRST_FLOATS  # of a bucket in the next pass
        self._fitting_size = _FIRST_FLOATS  # for the time that passes take
        self._wants_few = True  # until the run says otherwise
        self._hooks: dict[int, RemovableHandle] = {}
        self._has_repeats = False  # a pass adds to a gradient more than once
        self._declared = {i: (TYPES[x.precision],) * 2
                          for i, x in enumerate(tensors.entries)
                          if x.precision != _abi.PRECISION_FLOAT32}
        self._choose_push()
        self._began = monotonic()
        self._forget()
        group.give_early_sums_to(self._take_if_expected)

    def _choose_push(self) -> None:
        """Gradients lie in the push in their own types, unless the script has
        given them others since it joined."""
        memory = self._client.memory
        is_narrow = memory.narrow and all(
            _get_types(self._parameters[i]) == types
            for i, types in self._declared.items())
        self.push: int = memory.narrow if is_narrow else memory.push
        self._flags = _abi.COLLECT_NARROW if is_narrow else 0

    def _forget(self) -> None:
        self._is_on = False  # the hooks fill buckets
        self._is_stale = False  # a gradient has changed since it was written
        self._weights = 0.0, 0.0
        self._filling: dict[int, Tensor] = {}
        self._n_floats = 0  # of these
        # Each gradient that a hook has seen, with its version.
        self._seen: dict[int, tuple[Tensor, int]] = {}
        self._norms: Tensor | None = None  # of these, at the end of the pass
        self._leaving: deque[_Bucket] = deque()
        self._n_unsummed = 0  # floats that the run has been told of
        self._announced: dict[int, int] = {}

        # A sum may overwrite a gradient when no kernel will read it any more.
        self._maybe_read: list[int] = []
        self._gates: deque[tuple[list[int], Mark]] = deque()
        self._free: set[int] = set()
        self._targets: Mapping[int, Tensor] = {}
        self._is_pushed = False  # the push has these; a dummy batch has none
        self._sum = 0  # the address of the early sums; 0: there are none
        self._summed: dict[int, int] = {}  # floats that are not read yet
        self._read: dict[int, int] = {}

        self._crowded: Container[int] = ()
        self._held: deque[tuple[list[int], Mark]] = deque()
        self.moved: set[int] = set()  # only the push has these gradients

    # ---- during the pass ----

    def forget_pass(self) -> None:
        """Another pass begins, so what the last has sent no longer holds."""
        if self._seen:
            self._memory.finish()
            is_stale = self._is_stale or bool(self._announced)
            self._forget()
            self._is_stale = is_stale
        self._choose_push()
        self._began = monotonic()

    def begin_pass(self, weights: tuple[float, float],
                   crowded: Container[int]) -> None:
        """The pass sends early, for a call with this factor and weight. The
        parameters of `crowded` have another gradient on the device, so their
        new one is moved to the push. In main memory that is worth its time
        only for a large model."""
        if self._has_repeats or self._is_stale or (
                self._is_spread and has_backward_threads()):
            return
        self._weights = weights
        saves = self._memory.is_asynchronous or self._n_trained > _MOST_FLOATS
        self._crowded = crowded if saves else ()
        self._is_on = bool(self._crowded) or self.is_worthwhile()
        if not self._is_on:
            self.remove_hooks()
        elif len(self._hooks) < len(self._parameters):
            for i, parameter in enumerate(self._parameters):
                if i not in self._hooks and parameter.requires_grad:
                    self._hooks[i] = self._hook(i, parameter)

    def remove_hooks(self) -> None:
        while self._hooks:
            self._hooks.popitem()[1].remove()

    def is_worthwhile(self) -> bool:
        """Without transfers buckets hide nothing, because the processors that
        compute the pass also copy and add them."""
        return (self._size < self._n_trained
                and (self._group.has_transfers or not self._wants_few))

    def _hook(self, i: int, parameter: Tensor) -> RemovableHandle:
        def on_gradient(_: Tensor) -> None:
            if self._is_on:
                self._add(i)

        return parameter.register_post_accumulate_grad_hook(on_gradient)

    def _add(self, i: int) -> None:
        """Autograd also calls the hook after a node that has given this
        parameter nothing, as that of a split call."""
        gradient = self._parameters[i].grad
        if i in self._seen:
            if not self._is_unchanged(i):
                self._is_on = False
                self._is_stale = self._has_repeats = True
        elif gradient is not None and not gradient.is_sparse:
            self._seen[i] = gradient, get_version(gradient)
            if self._fill(i, gradient):
                self._open_gates()
                self._make_room()
                self._announce()

    def _fill(self, i: int, gradient: Tensor) -> bool:
        """Returns whether a bucket has begun to leave."""
        n_floats = gradient.numel()
        size = self._size
        if self._crowded:
            size = min(size, max(self._n_trained // 16, 1))
        self._maybe_read.append(i)
        if n_floats < 2 * size or not _can_split(gradient):
            self._filling[i] = gradient
            self._n_floats += n_floats
            if self._n_floats < size:
                return False
            self._flush()
            return True
        self._flush()
        real = as_real(gradient)
        n_rows = max(size * len(real) // n_floats, 1)
        for first in range(0, len(real), n_rows):
            end = min(first + n_rows, len(real))
            self._memory.write_rows(self.push, i, real, slice(first, end))
            self._leave([(i, end * real.numel() // len(real))])
        self._hold([i])
        return True

    def _flush(self) -> None:
        if self._filling:
            reals = {i: as_real(x) for i, x in self._filling.items()}
            self._memory.write(self.push, reals)
            self._leave([(i, x.numel()) for i, x in reals.items()])
            self._hold(list(reals))
            self._filling, self._n_floats = {}, 0

    def _leave(self, parts: list[Part]) -> None:
        self._leaving.append(_Bucket(parts, self._memory.mark_writes()))

    def _open_gates(self) -> None:
        """Autograd may keep as a gradient a view of a tensor that it still
        needs. Once nothing else has that memory, the kernels that read it have
        all been launched. Each gradient is asked about at a few buckets."""
        if not self._memory.is_asynchronous:
            return
        free = [i for i in self._maybe_read
                if i in self._seen and owns_memory(self._seen[i][0])]
        if free:
            self._gates.append((free, self._memory.mark_work()))
        self._maybe_read = sorted(set(self._maybe_read) - set(free))[:64]

    def _announce(self) -> None:
        """Tells the run of the buckets that have arrived in the push."""
        parts: dict[int, int] = {}
        while self._leaving and self._leaving[0].written.query():
            parts.update(self._leaving.popleft().parts)
        for i, count in parts.items():
            self._n_unsummed += count - self._announced.get(i, 0)
        self._announced.update(parts)
        if parts:
            self._client.sum_early(parts.items(), *self._weights, self._flags)

    # ---- gradients that have no room on the device ----

    def _hold(self, tensors: list[int]) -> None:
        if crowded := [i for i in tensors if i in self._crowded]:
            self._held.append((crowded, self._leaving[-1].written))

    def _make_room(self) -> None:
        """The pass waits for the older buckets, and then has their memory."""
        while len(self._held) > _N_HELD:
            tensors, written = self._held.popleft()
            written.wait()
            for i in tensors:
                gradient, version = self._seen[i]
                parameter = self._parameters[i]
                if (parameter.grad is gradient
                        and get_version(gradient) == version):
                    parameter.grad = None
                    self._seen[i] = gradient.new_empty(0), 0
                    self.moved.add(i)

    def _bring_back(self) -> None:
        """Adds the moved gradients to what their parameters have now."""
        self._memory.finish()
        for i in self.moved:
            parameter = self._parameters[i]
            later = parameter.grad
            parameter.grad = (torch.zeros_like(parameter) if later is None
                              else later.to_dense())
            self._memory.add(self.push, i, as_real(parameter.grad))
        self.moved = set()

    # ---- after the pass ----

    def end_pass(self, reduces_now: bool) -> None:
        """Unless the all-reduce follows at once, the script goes on with its
        own gradients. It may change them in ways that count no version."""
        was_on, self._is_on = self._is_on, False
        if self.moved and not (reduces_now and was_on
                               and self._are_unchanged()):
            self._is_stale = True
            self._bring_back()
        if was_on and not reduces_now and self._seen:
            self._flush()
            self._norms = self._measure()
            while self._leaving:
                self._leaving[0].written.synchronize()
                self._announce()

    def _measure(self) -> Tensor:
        return measure_all([gradient for gradient, _ in self._seen.values()])

    def _is_unchanged(self, i: int) -> bool:
        (gradient, version), now = self._seen[i], self._parameters[i].grad
        return (now is None if i in self.moved
                else now is gradient and get_version(now) == version)

    def _are_unchanged(self) -> bool:
        return all(map(self._is_unchanged, self._seen)) and (
            self._norms is None or self._norms.equal(self._measure()))

    def send(self, gradients: Mapping[int, Tensor],
             buffers: Mapping[int, Tensor],
             targets: Mapping[int, Tensor]) -> int:
        """Completes the push, and returns flags for the call. All tensors are
        dense. `targets` includes `gradients`, and sums may go into it from now
        on."""
        memory = self._memory
        if self._is_stale or not (self.moved or self._are_unchanged()):
            memory.finish()
            self._forget()
            memory.write(self.push, {**self._as_real(gradients), **buffers})
            memory.finish()
            return self._flags | _abi.COLLECT_RESEND
        self._targets, self._is_pushed = targets, bool(gradients)
        if self._seen:
            self._gates.append((list(self._seen), memory.mark_work()))
            gradients = {i: x for i, x in gradients.items()
                         if i not in self._seen or i in self._filling}
        memory.write(self.push, {**self._as_real(gradients), **buffers})
        if self._leaving or self._announced:
            self._leave([])
            self._await_buckets()
        memory.finish()
        self._gates.clear()
        self._free = set(targets)
        return self._flags | _abi.COLLECT_EARLY

    def _await_buckets(self) -> None:
        """Reads the sums that arrive meanwhile. It never waits for one,
        because the time until the call counts as that of this worker."""
        while True:
            self._announce()
            if not self._leaving:
                return
            if self._n_unsummed <= 0 and not self._summed:
                self._leaving[0].written.synchronize()
            elif not self._take(_POLL_MS):
                return

    # ---- the sums ----

    def _take_if_expected(self, timeout_ms: int) -> bool:
        return (bool(self._targets) and self.is_worthwhile()
                and self._take(timeout_ms))

    def _take(self, timeout_ms: int) -> bool:
        """Begins to read the sums that arrive within that time. Returns False
        if no more will come before the result."""
        arrived = self._client.take_early_sums(timeout_ms)
        if arrived is None:
            return False
        address, parts = arrived
        self._sum = self._sum or address
        if address == self._sum:
            for i, count in parts:
                self._n_unsummed -= count - self._summed.get(
                    i, self._read.get(i, 0))
                if i in self._targets:
                    self._summed[i] = count
        while self._gates and self._gates[0][1].query():
            self._free.update(self._gates.popleft()[0])
        self._read_parts(self._sum, {i: self._summed.pop(i) for i in
                                     self._free.intersection(self._summed)})
        return True

    def _read_parts(self, address: int, counts: Mapping[int, int]) -> None:
        whole = {}
        for i, count in counts.items():
            target, old = as_real(self._targets[i]), self._read.get(i, 0)
            if old == 0 and count >= target.numel():
                whole[i], self._read[i] = target, count
            elif _can_split(target):
                row = target.numel() // len(target)
                rows = slice(old // row, min(count // row, len(target)))
                if rows.start < rows.stop:
                    self._memory.read_rows(address, i, target, rows)
                    self._read[i] = rows.stop * row
        if whole:
            self._memory.read(address, whole)

    def end(self, result: Result, targets: Mapping[int, Tensor]) -> None:
        """Begins to read what `targets` still lack of the result. If that does
        not count, the gradients become the own ones again."""
        memory = self._memory
        if self._read and (not result.counts or result.sum != self._sum):
            memory.finish()
            if not result.counts and self._is_pushed:
                memory.read(self.push, self._as_real(
                    {i: self._targets[i] for i in self._read}))
            self._read = {}
        if self.moved and not result.counts:
            self._bring_back()
        memory.follow_work()
        self._targets = targets
        if self._read:
            self._read_parts(result.sum, {
                i: self._counts[i] for i, count in self._read.items()
                if count < self._counts[i] and i in targets})
            targets = {i: x for i, x in targets.items() if i not in self._read}
        memory.read(result.sum, self._as_real(targets))
        self._choose_size(result)
        self._forget()

    def _choose_size(self, result: Result) -> None:
        n_buckets = max((monotonic() - self._began) / _SECONDS_EACH, 0.5)
        wanted = min(max(self._n_trained / n_buckets, _LEAST_FLOATS),
                     _MOST_FLOATS)
        self._fitting_size = int((self._fitting_size * wanted) ** 0.5)
        # Streams also hide the bus, whose time the run does not see.
        self._wants_few = (bool(result.flags & _abi.RESULT_FEW_PARTS)
                           and not self._memory.is_asynchronous)
        self._size = max(self._fitting_size,
                         _MANY_FLOATS if self._wants_few else 0)

    def _as_real(self, tensors: Mapping[int, Tensor]) -> Mapping[int, Tensor]:
        if not self._has_complex:
            return tensors
        return {i: as_real(x) for i, x in tensors.items()}
