# SPDX-License-Identifier: Apache-2.0
"""How the lead gives its state, and how others read it. The lead copies from
its device straight into memory that the whole machine shares."""
from __future__ import annotations

import contextlib
import ctypes
from itertools import accumulate
from time import monotonic_ns
from typing import Any, Callable, ContextManager, Iterator, Mapping

from .. import _abi, _progress, _tree
from .._client.client import State
from .._digest import digest
from .._group.group import Group, Result
from .._state.replica import Replica

Values = Mapping[int, Any]  # arrays, by the numbers of their tensors

_PIECE = 16 << 20  # so many values go to all members in one call
_SMALL_BYTES = 16 << 20  # such a state needs no room to be made for it
_WORTH_COMPARING = 1 << 20  # bytes of kept objects
_COMPARE = "compare"  # is given in place of a state with so many
_COPYING = "it copies the bytes of its state"

_n_collected = 0


class NoState(Exception):
    """The training has no state that could be given, now or later."""


@contextlib.contextmanager
def collecting(group: Group, task: str) -> Iterator[None]:
    """The last state that was collected tells how long the next one takes."""
    global _n_collected
    with _progress.over_tensors(group.client, task, _n_collected) as tally:
        yield
    _n_collected = tally.done or _n_collected


def hashing(group: Group) -> ContextManager[object]:
    return _progress.over_tensors(group.client, "it hashes its tensors",
                                  group.client.start.n_tensors)


def give(group: Group, replica: Replica, kind: int, what: str,
         save: Callable[[], Any] | None = None, flags: int = 0,
         choose: Callable[[], Values] | None = None, **fields: Any) -> Result:
    """The lead gives its values, or those that `choose` returns, and what
    `save` returns. If it is lost first, the run asks again, and its successor
    does."""
    is_for_others = kind == _abi.COLLECT_STATE and not flags
    may_ask_room = is_for_others or kind == _abi.COLLECT_END
    group.catch_up()
    while True:
        present, asks, began_ns = None, 0, monotonic_ns()
        if group.leads:
            if is_for_others:
                flags |= _abi.COLLECT_OPTIONAL
            with collecting(group, "it collects its state"), _tolerating(
                    group, kind, flags):
                values = (choose() if choose
                          else dict(enumerate(replica.list_values())))
                parts = _tree.pack(save()) if save else []
                if may_ask_room and _needs_room(group, parts):
                    asks, may_ask_room = _abi.COLLECT_ASKS_ROOM, False
                else:
                    _write(group, replica, values, parts,
                           _may_fail(kind, flags))
                    present = b"\1" * group.client.start.n_tensors
        result = group.call(kind, what, flags=flags | asks, present=present,
                            factor=1, weight=1,
                            exchange_ns=monotonic_ns() - began_ns, **fields)
        if (result.flags & _abi.RESULT_STATE or not result.counts
                or not result.flags & _abi.RESULT_WANTS_STATE):
            return result


def take(group: Group, replica: Replica, result: Result) -> tuple[Values, Any]:
    """The values and the tree of a result's state. Their arrays lie in its
    memory, and keep that alive."""
    if not (state := result.mapped):
        return {}, None
    return (_view(group, replica, state),
            _tree.unpack(state.note, borrows=True) if state.note else None)


def give_values_to_all(group: Group, replica: Replica, what: str,
                       examine: Callable[[Values], None] | None = None
                       ) -> None:
    """All take the lead's values, a few tensors at a time, so that this needs
    little memory. `examine` sees them before."""
    for piece in _cut_tensors(group):
        if group.is_active:
            _give_piece(group, replica, what, piece, examine)


def give_rest_to_all(group: Group, replica: Replica, what: str) -> None:
    """All take the state of the lead's replica, but not its values. Large
    kept objects travel only if they differ."""
    if not (group.is_active and group.size > 1):
        return
    state = _give_tree(group, replica, what, lambda: _save_if_small(replica))
    if state == _COMPARE:
        own = replica.save()
        found = group.gather(what, list(map(digest_tree, own["keep"])))
        for i, digests in enumerate(zip(*found.values())):
            if len(set(digests)) == 1:
                own["keep"][i] = _tree.LEFT_OUT
        state = group.is_active and _give_tree(group, replica, what,
                                               lambda: own)
    if state and not group.leads:
        replica.load(state, False)


def _give_tree(group: Group, replica: Replica, what: str,
               save: Callable[[], Any]) -> Any:
    result = give(group, replica, _abi.COLLECT_STATE, what, save,
                  _abi.COLLECT_TO_ALL, dict)
    return take(group, replica, result)[1]


def _save_if_small(replica: Replica) -> Any:
    state = replica.save()
    size = sum(part.size for part in _tree.pack(state["keep"]))
    return state if size < _WORTH_COMPARING else _COMPARE


def digest_tree(tree: Any) -> int:
    return digest(_read(tree))


def _read(tree: Any) -> Iterator[memoryview]:
    """At most one array at a time is copied from its device."""
    parts = [part for part in _tree.pack(tree) if part.size]
    while parts:
        part = parts.pop()
        yield memoryview((ctypes.c_char * part.size).from_address(
            part.address))


def _cut_tensors(group: Group) -> list[slice]:
    firsts, layout = [0], group.client.layout
    for i, (part, _) in enumerate(layout):
        if i > 0 and part.stop - layout[firsts[-1]][0].start > _PIECE:
            firsts.append(i)
    return list(map(slice, firsts, [*firsts[1:], len(layout)]))


def _give_piece(group: Group, replica: Replica, what: str, piece: slice,
                examine: Callable[[Values], None] | None) -> None:
    result = give(
        group, replica, _abi.COLLECT_STATE, what, None, _abi.COLLECT_TO_ALL,
        lambda: dict(enumerate(replica.list_values()[piece], piece.start)))
    if result.counts and not group.leads:
        values, _ = take(group, replica, result)
        if examine:
            examine(values)
        replica.take_values(values)


def _needs_room(group: Group, note: list[_tree.Part]) -> bool:
    n_values: int = group.client.memory.n_floats
    return 4 * n_values + sum(part.size for part in note) > _SMALL_BYTES


def _view(group: Group, replica: Replica, state: State) -> Values:
    layout = group.client.layout
    return {i: replica.view_values(data, precision).reshape(layout[i][1])
            for i, (precision, data) in state.values.items()}


def _write(group: Group, replica: Replica, values: Values,
           note: list[_tree.Part], may_fail: bool) -> None:
    client = group.client
    state = client.make_state(
        {i: replica.get_precision(x) for i, x in values.items()},
        sum(part.size for part in note), may_fail * _abi.STATE_IF_ROOM)
    total = len(state.note) + sum(x.nbytes for _, x in state.values.values())
    client.report(_abi.REPORT_TASK, _COPYING, total)
    client.report(_abi.REPORT_PROGRESS)
    with _progress.show(client, _COPYING) as advance:
        for done in accumulate(_fill(group, replica, state, values, note)):
            advance(done, total)


def _fill(group: Group, replica: Replica, state: State, values: Values,
          note: list[_tree.Part]) -> Iterator[int]:
    """Yields the bytes of each array when that is copied."""
    for i, view in _view(group, replica, state).items():
        view[...] = values[i]
        yield state.values[i][1].nbytes
    if note:
        first = ctypes.c_char.from_buffer(state.note)
        yield from _tree.write_each(note, ctypes.addressof(first))


def _may_fail(kind: int, flags: int) -> bool:
    return kind == _abi.COLLECT_END or bool(
        flags & (_abi.COLLECT_ONLY_SAVES | _abi.COLLECT_OPTIONAL))


@contextlib.contextmanager
def _tolerating(group: Group, kind: int, flags: int) -> Iterator[None]:
    """After its training a script may do with the model what it likes. And a
    state that cannot be made is no reason to end the training."""
    try:
        yield
    except Exception as reason:
        if not _may_fail(kind, flags):
            raise
        what = "a training" if flags & _abi.COLLECT_AGAIN else "the run"
        lack = " is missing" if isinstance(reason, KeyError) else ""
        if kind != _abi.COLLECT_END or type(reason) in (MemoryError, NoState):
            warn_of_no_checkpoint(group, f"{reason}{lack}")
        else:
            group.warn(f"{what} ends without a new checkpoint, because the "
                       f"model is no longer as joined: {reason}{lack}; the "
                       "files that the script saves itself are not affected")


def warn_of_no_checkpoint(group: Group, reason: object) -> None:
    group.warn("no checkpoint can be taken, so a failure loses the work: "
               f"{reason}; the files that the script saves itself are not "
               "affected")
