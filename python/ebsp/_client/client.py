# SPDX-License-Identifier: Apache-2.0
"""The calls of the client library, with exceptions in place of results."""
from __future__ import annotations

import os
import threading
import weakref
from ctypes import (addressof, c_double, c_float, c_int64, c_uint8, c_uint64,
                    c_void_p, sizeof, string_at)
from math import prod
from typing import (Any, Callable, Iterable, Mapping, NamedTuple, Sequence,
                    Tuple)

from .. import _abi, _turns
from .._error import Error, Lost

# Python handles a signal only between two calls of the library.
TIMEOUT_MS = 200

Part = Tuple[int, int]  # a tensor, and how many of its first floats


class Entry(NamedTuple):
    """Describes a tensor that travels."""

    name: str
    shape: Sequence[int]
    kind: int = _abi.TENSOR_TRAINED
    group: int = 0
    precision: int = _abi.PRECISION_FLOAT32

    def to_struct(self) -> _abi.Tensor:
        n = len(self.shape)
        return _abi.Tensor(self.name.encode(), (c_int64 * n)(*self.shape), n,
                           self.kind, self.group)


class State(NamedTuple):
    """The state of a script. Its memory lives as long as any view of it."""

    values: dict[int, tuple[int, memoryview]]  # precision and bytes, by tensor
    note: memoryview


class Client:
    """An open run. Arrays and tensors refer to its memory, so it stays open
    until the next training or the end of the process."""

    def __init__(self, entries: Sequence[Entry], **start: Any) -> None:
        self._lib = _abi.load_library()
        self._run = c_void_p()
        self._lock = threading.RLock()  # because any thread may report
        # For each vector that a device has pinned, what undoes that.
        self.pinned: dict[int, Callable[[], object]] = {}
        self._dealt = _abi.Dealt(sizeof(_abi.Dealt))
        self.done = _abi.Done(sizeof(_abi.Done), sizeof(_abi.Setting))
        self.order = _abi.Order(sizeof(_abi.Order))
        self.n_answers = 0  # that the run has given
        # It stays true if a handler of a signal ends the script meanwhile.
        self.is_waiting = False
        self.open(entries, **start)

    def open(self, entries: Sequence[Entry], flags: int = 0,
             sources: Sequence[tuple[int, int]] = (), **start: Any) -> None:
        """`start` has fields of struct ebsp_start. A further call needs a
        result with RESULT_AGAIN, and frees the vectors of the one before."""
        n, self.described = len(entries), {**start, "sources": sources}
        files = [_abi.Source(*x) for x in sources[:_abi.MAX_SOURCES]]
        self.start = _abi.Start(
            sizeof(_abi.Start), sizeof(_abi.Tensor),
            (_abi.Tensor * n)(*map(Entry.to_struct, entries)), n,
            flags=flags | _abi.START_MOVING_SUMS | _abi.START_RESCUES,
            source=(_abi.Source * len(files))(*files), n_sources=len(files),
            source_stride=sizeof(_abi.Source),
            precision=(c_uint8 * n)(*(x.precision for x in entries)), **start)
        self.memory = _abi.Memory(sizeof(_abi.Memory))
        while self.pinned:
            self.pinned.popitem()[1]()
        _turns.give_up()
        with self._lock:
            self._lib.ebsp_close(self._run)
            self._check(self._lib.ebsp_open(self._run, self.start,
                                            self.memory))
        self._sum = 0  # the address of the latest, if it may be pinned
        # The part of a vector that each tensor takes, and its shape.
        self.layout = [(slice(at, at + prod(entry.shape)), entry.shape)
                       for at, entry in zip(self.memory.offset[:n], entries)]

    def vector(self, address: int) -> memoryview:
        """The floats at `memory.push` or `order.params`; not a copy."""
        array = c_float * self.memory.n_floats
        return memoryview(array.from_address(address))

    def push(self) -> None:
        """Hands over `memory.push` and `done`."""
        self._check(self._lib.ebsp_push(self._run, self.done))

    def wait(self) -> None:
        """Fills `order`."""
        self._call_until_answered("ebsp_wait", self.order)

    def batch(self, epoch: int, digest: int = 0) -> tuple[int, int] | None:
        """Takes epoch and number of a mini-batch, if `epoch` has one left."""
        dealt = self._dealt
        dealt.epoch, dealt.order = epoch, digest
        if self._call_until_answered("ebsp_batch", dealt) == _abi.END:
            return None
        return dealt.from_, dealt.index

    def evaluates(self) -> bool:
        return bool(self._check(self._lib.ebsp_evaluates(self._run)))

    def tell(self, numbers: Mapping[str, float]) -> None:
        array = (_abi.Number * len(numbers))(
            *(_abi.Number(name.encode(), x) for name, x in numbers.items()))
        self._check(self._lib.ebsp_tell(self._run, array, len(array)))

    def add_up(self, key: int, epoch: int,
               numbers: Sequence[float]) -> tuple[list[float], int]:
        """Returns the sums, and the number of workers that they are of."""
        array = (c_double * len(numbers))(*numbers)
        total = _abi.Total(sizeof(_abi.Total), 0, key, epoch, array,
                           len(array))
        self._call_until_answered("ebsp_add_up", total)
        return list(array), total.workers

    def collect(self, call: _abi.Collective) -> None:
        """Begins a collective call."""
        if call.kind == _abi.COLLECT_ENTER:
            self._follow_sum(0)
        self._check(self._lib.ebsp_collect(self._run, call))

    def wait_for_result(self, result: _abi.Result) -> None:
        self._call_until_answered("ebsp_result", result)
        if result.flags & _abi.RESULT_FLEETING:
            self._follow_sum(0)
        elif (result.sum != self._sum
              and 1 in result.present[:self.start.n_tensors]):
            self._follow_sum(result.sum)

    def _follow_sum(self, address: int) -> None:
        """The memory of the earlier sums may be given back."""
        if address != self._sum and self._sum in self.pinned:
            self.pinned.pop(self._sum)()
        self._sum = address

    def may_pin(self, address: int) -> bool:
        """Tells whether a vector keeps its pages while it is in `pinned`."""
        return address in (self.memory.narrow or self.memory.push, self._sum)

    def make_state(self, precisions: Mapping[int, int], n_note: int,
                   flags: int) -> State:
        """Returns memory for these tensors, which the next call gives."""
        n = self.start.n_tensors
        made = _abi.State(sizeof(_abi.State), flags, (c_uint8 * n)(
            *(precisions.get(i, _abi.STATE_ABSENT) for i in range(n))), n_note)
        result = self._lib.ebsp_make_state(self._run, made)
        if result == _abi.FAILED:
            raise MemoryError(self._lib.ebsp_client_error().decode())
        self._check(result)
        return self._view_state(made)

    def take_state(self) -> State | None:
        """Returns that of the last result, if that has one."""
        taken = _abi.State(sizeof(_abi.State))
        if _abi.END == self._check(
                self._lib.ebsp_take_state(self._run, taken)):
            return None
        return self._view_state(taken)

    def _view_state(self, state: _abi.State) -> State:
        free, pid = self._lib.ebsp_free_state, os.getpid()
        array = (c_uint8 * state.n_bytes).from_address(state.base)
        weakref.finalize(
            array, lambda: os.getpid() == pid and free(state)).atexit = False
        memory, values = memoryview(array).cast("B"), {}
        for i, (_, shape) in enumerate(self.layout):
            precision, at = state.precision[i], state.offset[i]
            width = 4 if precision == _abi.PRECISION_FLOAT32 else 2
            if precision != _abi.STATE_ABSENT:
                values[i] = precision, memory[at:at + width * prod(shape)]
        return State(values, memory[state.note_offset:][:state.n_note])

    def sum_early(self, parts: Iterable[Part], factor: float, weight: float,
                  flags: int = 0) -> None:
        listed = [_abi.Part(tensor, 0, count) for tensor, count in parts]
        array = (_abi.Part * len(listed))(*listed)
        self._check(self._lib.ebsp_sum_early(self._run, _abi.Parts(
            sizeof(_abi.Parts), sizeof(_abi.Part), addressof(array),
            len(array), factor, weight, flags=flags)))

    def take_early_sums(self,
                        timeout_ms: int) -> tuple[int, list[Part]] | None:
        """Returns the address of a vector and the parts that are new in it, or
        None if no more will come before the result."""
        got = _abi.Parts(sizeof(_abi.Parts))
        if _abi.END == self._check(
                self._lib.ebsp_early_result(self._run, got, timeout_ms)):
            return None
        if got.sum:
            self._follow_sum(got.sum)
        parts = (_abi.Part.from_address(got.part + i * got.part_stride)
                 for i in range(got.n_parts))
        return got.sum or 0, [(x.tensor, x.count) for x in parts]

    def tell_passes(self, passes: Sequence[_abi.Pass], **fields: int) -> None:
        """`fields` are those of struct ebsp_passes."""
        self._check(self._lib.ebsp_tell_passes(self._run, _abi.Passes(
            sizeof(_abi.Passes), sizeof(_abi.Pass),
            (_abi.Pass * len(passes))(*passes), len(passes), **fields)))

    def take_grant(self, grant: _abi.Grant, waits: bool) -> int:
        """Returns OK or END, and unless it waits also AGAIN."""
        if waits:
            return self._call_until_answered("ebsp_take_grant", grant)
        return self._check(self._lib.ebsp_take_grant(self._run, grant, 0))

    def cut(self, limits: Sequence[tuple[int, int]], samples: int,
            least: int | None = None) -> list[int]:
        """Divides samples among members that have this share and limit. Each
        gets none, or at least `least`, by default the run's smallest share."""
        n = len(limits)
        members = (_abi.Member * n)(
            *(_abi.Member(share=share, most=most) for share, most in limits))
        counts = (c_uint64 * n)()
        self._lib.ebsp_cut(members, sizeof(_abi.Member), n,
                           least or self.start.least, samples, counts)
        return list(counts)

    def report(self, kind: int, text: str = "", samples: int = 0) -> None:
        with self._lock:
            self._check(self._lib.ebsp_report(self._run, kind, text.encode(),
                                              samples))

    def write_journal(self, offset: int, data: bytes) -> None:
        """Cuts the run's journal to `offset` and appends `data`, if this
        worker leads. It waits for no answer."""
        with self._lock:
            result = self._lib.ebsp_write_journal(self._run, offset, data,
                                                  len(data))
        if result != _abi.LOST:
            self._check(result)

    def read_journal(self, offset: int) -> bytes:
        """Returns some bytes from `offset` on. There are none at the end, or
        if the coordinator is gone."""
        got, result = _abi.Bytes(), _abi.AGAIN
        while result == _abi.AGAIN:
            result = self._lib.ebsp_read_journal(self._run, offset, got,
                                                 TIMEOUT_MS)
        if result != _abi.LOST:
            self._check(result)
        return string_at(got.at, got.n) if got.n else b""

    def _call_until_answered(self, name: str, answer: object) -> int:
        function = getattr(self._lib, name)
        result, self.is_waiting = _abi.AGAIN, True
        while result == _abi.AGAIN:
            result = function(self._run, answer, TIMEOUT_MS)
            if result == _abi.AGAIN:
                _turns.give_up()
        self.is_waiting = False
        self.n_answers += 1
        return self._check(result)

    def _check(self, result: int) -> int:
        if result < 0:
            reason = self._lib.ebsp_client_error().decode(errors="replace")
            raise Lost(reason) if result == _abi.LOST else Error(reason)
        return result
