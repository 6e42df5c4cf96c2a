# SPDX-License-Identifier: Apache-2.0
"""Notes what the script reads of tensors, and gives a replay the same answers.

A read is found by its turn, its line, and its number among the reads of that
line in that turn. So one that is missing spoils no other.
"""
from __future__ import annotations

import itertools
import json
from collections import Counter
from functools import partial
from time import monotonic
from types import CodeType, FrameType
from typing import Any, Callable, NamedTuple, Protocol

from .. import _abi
from .._client.client import Client
from .._digest import digest
from .._error import PACKAGE
from .._patch import reads
from .._script import describe_line, get_module, is_library
from .pages import Reader, Writer

_TURNS = 1 << 40  # the numbers of pages that each training has
# Large reads leave the last quarter of the journal to the small ones.
_SMALL_BYTES, _LARGE_LIMIT = 256, _abi.JOURNAL_LIMIT * 3 // 4
_ENTRY_BYTES = 20
_WAIT_SECONDS = 0.5  # for which a lead may keep its pages
# The keys besides those of the reads.
CALLS_AGAIN, GENERATORS, SAMPLES, SEEDS, NEXT_LOSSES = range(5)
# These modules read for their caller, and hand the numbers on.
_RELAYS = {"torch.optim.lr_scheduler", "torch.amp.grad_scaler",
           f"{PACKAGE}._patch.watched", f"{PACKAGE}._follow.flows"}

_trainings = itertools.count()


class _Kind(NamedTuple):
    """How the result of a read is kept, which the script may go on to change.
    """

    keep: Callable[[Any], Any] = lambda value: value
    give: Callable[[Any, Callable[[], Any]], Any] = lambda kept, _: kept
    measure: Callable[[Any], int] = lambda tensor: 0  # about the bytes


def _give_array(kept: Any, compute: Callable[[], Any]) -> Any:
    """A script may rely on an array that shares the memory of its tensor."""
    own = compute()
    return own if own.shape == kept.shape and (own == kept).all() else kept


_VALUE = _Kind()
_LIST = _Kind(json.dumps, lambda kept, _: json.loads(kept),
              lambda x: (20 if x.is_floating_point() else 8) * x.numel())
_ARRAY = _Kind(lambda x: x.copy(), _give_array, lambda x: int(x.nbytes))
_KINDS = {"tolist": _LIST, "numpy": _ARRAY, "__array__": _ARRAY}  # by method


class Owner(Protocol):
    def is_in_script(self) -> bool:
        """False in other threads, and in the code that a replay skips."""

    def is_replaying(self) -> bool: ...

    def await_turn(self) -> None:
        """Returns when the lead has ended the turn in hand."""

    def note_miss(self) -> None:
        """The script has got a value that it did not have in this turn."""


class Journal:
    def __init__(self, client: Client) -> None:
        self._client = client
        self._reader, self._writer = Reader(client), Writer(client)
        self._first = next(_trainings) * _TURNS
        self._keys: dict[tuple[str, CodeType, int], int] = {}  # by line
        self._ignored: set[CodeType] = set()
        self.is_in_turn = False
        self._due_at = 0.0  # see end_turn

        # These describe the turn in hand.
        self._number = self._first
        self._counts: Counter[int] = Counter()  # of its reads, by key
        self._noted: dict[int, list[Any]] = {}  # None for what is left out
        self._n_bytes = 0  # of these
        self._answers: dict[int, list[Any]] | None = None  # once needed
        self._has_all = False

    def watch(self, owner: Owner) -> None:
        self._owner = owner
        reads.wrap(self._read, self._ignored)

    # ---- turns ----

    def begin_turn(self, turn: int) -> None:
        self._number, self.is_in_turn = self._first + turn, True
        self._counts.clear()
        self._noted, self._n_bytes, self._answers = {}, 0, None

    def end_turn(self, is_live: bool, leads: bool,
                 may_wait: bool = False) -> None:
        """Only a live worker has made the turn for the first time. A lead that
        `may_wait` sends many turns at once, which costs less."""
        if not self.is_in_turn:
            return
        if is_live:
            self._writer.keep(self._number, self._noted, self._n_bytes)
        self._number, self.is_in_turn = self._number + 1, False
        if not leads:
            self._writer.follow()
        elif is_live and (not may_wait or self._writer.is_full
                          or monotonic() > self._due_at):
            self.send()

    def send(self) -> None:
        """This worker leads, and the run needs all turns that it has ended."""
        self._writer.send(self._number)
        self._due_at = monotonic() + _WAIT_SECONDS

    def refresh(self) -> None:
        """The lead has gone on."""
        self._reader.refresh()

    def has_answers(self) -> bool:
        """Whether the turn in hand is replayed, and the journal has all of its
        reads. Then nothing that it computes matters."""
        return (self.is_in_turn and self._owner.is_replaying()
                and bool(self._get_answers()) and self._has_all)

    def _get_answers(self) -> dict[int, list[Any]]:
        if self._answers is None:
            self._owner.await_turn()
            self._answers = self._reader.find(self._number) or {}
            self._has_all = not any(x is None for values
                                    in self._answers.values() for x in values)
        return self._answers

    # ---- a note behind the last turn ----

    def leave_behind(self, name: str, note: Any, turn: int | None = None
                     ) -> None:
        """The run will go on with this turn, by default the coming one, and
        then drops the note."""
        self._writer.keep(self._first + _TURNS - 1, {name: note})
        self._writer.send(self._number if turn is None else self._first + turn)
        self._writer.follow()

    def find_left(self, name: str) -> Any:
        page = Reader(self._client).find(self._first + _TURNS - 1)
        return page and page.get(name)

    # ---- reads ----

    def recall(self, key: int, own: Any, n_bytes: int = 0) -> Any:
        """As a read, for a value that a replay cannot work out. If the lead
        has had none here, the replay keeps its own."""
        def note_miss() -> None:
            if key in self._get_answers():
                self._owner.note_miss()

        if not self.is_in_turn:
            return own
        return self._ask(key, _Kind(measure=lambda _: n_bytes),
                         partial(_VALUE.keep, own), note_miss)

    def _read(self, name: str, caller: FrameType, call: partial[Any]) -> Any:
        while get_module(caller) in _RELAYS and caller.f_back:
            caller = caller.f_back
        if is_library(caller):
            self._ignored.add(caller.f_code)
        elif self.is_in_turn and self._owner.is_in_script():
            line = name, caller.f_code, caller.f_lineno
            if line not in self._keys:
                self._keys[line] = digest([name, describe_line(caller)]) >> 32
            return self._ask(self._keys[line], _KINDS.get(name, _VALUE), call,
                             self._owner.note_miss)
        return call()

    def _ask(self, key: int, kind: _Kind, call: partial[Any],
             note_miss: Callable[[], None]) -> Any:
        """A read that raises an error is not counted."""
        if not self._owner.is_replaying():
            value = call()
            self._noted.setdefault(key, []).append(
                kind.keep(value) if self._makes_room(kind, call.args[0])
                else None)
        elif (kept := self._find(key)) is not None:
            value = kind.give(kept, call)
        else:
            value = call()
            note_miss()
        self._counts[key] += 1
        return value

    def _find(self, key: int) -> Any:
        values, i = self._get_answers().get(key, ()), self._counts[key]
        return values[i] if i < len(values) else None

    def _makes_room(self, kind: _Kind, tensor: Any) -> bool:
        """JSON has no complex numbers."""
        size = _ENTRY_BYTES + kind.measure(tensor)
        limit = _LARGE_LIMIT if size > _SMALL_BYTES else _abi.JOURNAL_LIMIT
        if (self._writer.size + self._n_bytes + size > limit
                or getattr(tensor, "is_complex", bool)()):
            return False
        self._n_bytes += size
        return True
