# SPDX-License-Identifier: Apache-2.0
"""A worker catches up with a stream while the members train, and enters when
it has come to their place. If it read as a member, a stop or a stream that
differs would cost the run that member's share of a step.

The lead tells that place in the note of each step. When a worker asks, it adds
what is needed to open the stream as the members have.
"""
from __future__ import annotations

import base64
import time
from contextlib import ExitStack
from typing import Any, Callable

from .. import _abi, _progress, _tree
from .._data.epochs import Epochs
from .._data.stream_feed import CATCHING_UP, StreamFeed
from .._group.group import Group
from .metadata import read_place

# The flags of three kinds of ENTER.
_ASK_POSITION = _abi.COLLECT_PREPARES | _abi.COLLECT_IF_FIRST
_ASK_OPENING = _abi.COLLECT_PREPARES  # this waits while the worker rests
_ENTER = _abi.COLLECT_IF_SOON

_SHORT_SECONDS = 0.25  # the members may wait for so much reading
_FEW_STEPS = 8  # a shorter epoch would end before the questions are answered
_READING_SECONDS = 2.0  # between two questions


class FastForward:
    def __init__(self, group: Group, epochs: Epochs, feed: StreamFeed) -> None:
        self._group, self._epochs, self._feed = group, epochs, feed
        self._told = -1  # the iteration of the last note
        self._n_steps = 0  # in that iteration
        self._are_epochs_short = False
        self._opened = -1  # the iteration that this worker reads
        self._task = ExitStack()  # which the run shows while it reads
        self._show: Callable[[int, int], None] | None = None

    def write_place(self, position: int) -> Any:
        """For the lead's note. None if a worker can enter right away."""
        if self._told != self._epochs.current:
            self._are_epochs_short = 0 < self._n_steps < _FEW_STEPS
            self._told, self._n_steps = self._epochs.current, 0
        self._n_steps += 1
        if (self._are_epochs_short and self._n_steps < _FEW_STEPS
                or time.monotonic() - self._feed.opened_at < _SHORT_SECONDS):
            return None
        if not self._group.wants_place:
            return position, None
        opening = _tree.to_bytes(self._feed.save(position))
        return position, base64.b64encode(opening).decode()

    def enter(self, call: Callable[[int], bytes | None], flags: int) -> None:
        """`call` is Membership.enter. Without COLLECT_IN_EPOCH the script has
        not come to its loader yet, and may still change the stream."""
        is_early = not flags & _abi.COLLECT_IN_EPOCH
        question, self._opened, self._show = _ASK_POSITION, -1, None
        with self._task:
            while (note := call(flags | question)) is not None:
                if self._epochs.is_behind() and not is_early:
                    self._feed.cursor.close()
                    return
                question = self._follow(note, is_early)
                if question != _ASK_POSITION:
                    self._task.close()
                    self._show = None
                if is_early or self._feed.cursor.has_state:
                    self._feed.cursor.watch()

    def _follow(self, note: bytes, is_early: bool) -> int:
        """Returns the flags of the next call."""
        epochs, iteration = self._epochs, self._epochs.run.iteration
        if not note:
            return _ASK_OPENING
        if iteration < max(epochs.next, epochs.not_before):
            return 0  # it enters at the start of an iteration
        if not (place := read_place(note)):
            return _ENTER
        position, opening = place
        if opening:
            packed = memoryview(base64.b64decode(opening))
            self._feed.load(_tree.unpack(packed))
            epoch = epochs.run.count_epochs(iteration) if is_early else None
            if not self._feed.prepare(iteration, epoch):
                return 0  # the script has yet to make the stream of this epoch
            self._opened = iteration
        elif self._opened != iteration:
            return _ASK_OPENING
        elif self._read(position):
            return _ENTER
        return _ASK_POSITION

    def _read(self, position: int) -> bool:
        """Returns whether this worker is at the members' place. It may be
        beyond that, if it had read ahead before a rest."""
        def goes_on() -> bool:
            show(cursor.n_read, position + 1)
            return time.monotonic() - began < _READING_SECONDS

        show = self._show = self._show or self._task.enter_context(
            _progress.show(self._group.client, CATCHING_UP))
        cursor, began = self._feed.cursor, time.monotonic()
        cursor.skip(position, goes_on)
        if cursor.n_read > position:
            time.sleep(_SHORT_SECONDS)
        elif time.monotonic() - began >= _SHORT_SECONDS:
            return False
        return cursor.n_read == position
