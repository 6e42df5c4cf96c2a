# SPDX-License-Identifier: Apache-2.0
"""Weighs the backward passes of a rank, and tells the run of its steps."""
from __future__ import annotations

import atexit
import json
import os
from collections import Counter
from time import monotonic_ns
from typing import Any, Iterable

import torch

from .. import _abi, _tree
from .._client import exits
from .._client.client import Client, Entry
from .._device import cards
from .._error import Error, is_out_of_memory
from .._group.group import Group, Place, Result
from .._group.stopwatch import UNTIMED_STEPS
from .._host.findings import tell_versions
from .._patch import ddp
from .._state.torch.table import list_devices
from .divisors import Divisors
from .reading import Batch, Reading
from .shares import LEAST, Divider
from .verdict import Verdict


def _wait_for_device() -> None:
    """Launches return at once, so only this makes the time that of a pass."""
    for backend in torch.cuda, torch.xpu:
        if backend.is_initialized():
            backend.current_stream().synchronize()


class Rank:
    def __init__(self, models: Iterable[torch.nn.Module]) -> None:
        # A run needs a tensor, though none travels here.
        tell_versions()
        client = Client([Entry("unused", (1,))], lockstep=1, least=LEAST)
        cards.report(client, list_devices(
            x for model in models for x in model.parameters()))
        self._n_steps = 0
        self.group = Group(client, lambda: Place(self._n_steps, 0, 0),
                           is_ddp=True)
        self.divider = Divider(self.group,
                               self.group.call(_abi.COLLECT_ENTER, "").shares)
        self.is_uneven = False  # with Join a rank may run out of samples
        self.divisors = Divisors(self.group, self._begin_pass)
        self.verdict = Verdict(self.group, models)
        # The loop has got an unequal share. This decides about calls, so it
        # must not depend on how far the loader of this rank has prefetched.
        self.has_cut = False
        self._last: Batch | None = None  # that a pass has computed
        self._is_syncing = False  # DDP reduces the gradients of the next pass
        self._is_in_pass = False
        self._lengths: set[int] = set()  # of the model's last inputs
        self._n_in_hand = 0  # samples that the model trains on
        self._reading: Reading | None = None  # that the last pass computed
        self._delivered: list[Reading] = []  # since the last pass
        self._new: list[Batch] = []  # computed since the last step
        self._is_regular = False  # each of these passes had one mini-batch
        self._backlog = 0  # pending mini-batches at the last step
        self._sizes: Counter[int] = Counter()
        self._data_ns = self._away_ns = self._exchange_ns = 0
        self._stepped_ns = monotonic_ns()
        atexit.register(self._leave, os.getpid())

    def _leave(self, pid: int) -> None:
        """After a lack of memory all ranks start again, this one with a limit.
        """
        error = exits.find_failure()
        if os.getpid() != pid or not error:
            return
        if is_out_of_memory(error):
            self.group.client.report(_abi.REPORT_NO_MEMORY,
                                     samples=self._n_in_hand)
        else:
            self.divider.explain(error)

    # ---- the loop ----

    def deliver(self, reading: Reading, waited_ns: int) -> None:
        if reading is self._reading and reading.ahead.n_computed:
            self._data_ns += waited_ns
        elif not self._new:  # it evaluates, or begins an epoch
            self._away_ns = monotonic_ns() - self._stepped_ns
        reading.deliver()
        if pending := reading.ahead.pending:
            self.has_cut |= pending[-1].is_cut
        if reading in self._delivered:
            self._delivered.remove(reading)
        self._delivered = [*self._delivered[-1:], reading]

    def find_in_hand(self) -> Batch | None:
        """The mini-batch that the script trains on, or has just trained on."""
        reading = self._delivered[-1] if self._delivered else self._reading
        if not reading or reading is not self._reading and not (
                torch.is_grad_enabled()):
            return None
        if reading.ahead.pending:
            return reading.ahead.pending[0]
        return None if reading.ahead.is_exhausted else self._last

    def weigh(self, gradient: torch.Tensor) -> torch.Tensor | None:
        """The hook of each parameter. It runs before DDP sees the gradient."""
        weight = self.find_weight()
        return None if weight == 1 or gradient is None else gradient * weight

    def find_weight(self) -> float:
        """That of the backward pass under way."""
        self._begin_pass()
        return self._last.weight if self._last else 1

    def count_in_hand(self, is_training: bool) -> None:
        """A forward pass begins. An evaluation has no limit."""
        if not is_training:
            self._n_in_hand = 0
        elif self._delivered and self._delivered[-1].ahead.pending:
            reading = self._delivered[-1]
            self._n_in_hand = max(len(x.rows) for x in reading.ahead.pending)
            self.divider.check_limit(reading.loader, self._n_in_hand)

    def begin_forward(self, is_syncing: bool, lengths: set[int]) -> None:
        self._is_syncing, self._lengths = is_syncing, lengths
        self._is_in_pass = False  # also if an exception has ended the last one

    def _begin_pass(self) -> None:
        """DDP waits for the other ranks in a callback that it queues later."""
        if self._is_in_pass:
            return
        self._is_in_pass = True
        ddp.call_after_pass(self._end_pass)
        live = [x for x in self._delivered if x.ahead.pending]
        self._delivered = []
        if self._reading in live[:-1] and not live[-1].ahead.n_computed:
            live.reverse()  # the other loader was read beside the training
        if live:
            self._reading = live[-1]
        new = self._reading.compute(self._lengths) if self._reading else []
        if new:
            self._last = new[-1]
            if self._last.is_cut:
                self.verdict.note_cut()
        self.divisors.settle(self._last)
        if len(new) > 1 or sum(not x.ahead.is_exhausted for x in live) > 1:
            self._is_regular = False
        self._new += new

    def _end_pass(self) -> None:
        self._is_in_pass = False
        self.divisors.end_pass()
        if self._is_syncing and (self._new or self.is_uneven
                                 or not self._reading):
            self._is_syncing = False
            _wait_for_device()
            self.divisors.check_missed()
            self._step(self._describe())
            ddp.call_after_pass(self._end_reduction)

    def _end_reduction(self) -> None:
        """Comes after the callback in which DDP waits for the gradients."""
        self._exchange_ns = monotonic_ns() - self._stepped_ns

    # ---- a step ----

    def stand_by(self) -> None:
        """Under Join a rank without samples takes part in the others' step."""
        self._new = []
        self._step({"batches": 1, "samples": 0, "total": self.group.size,
                    "flags": _abi.COLLECT_UNTIMED})

    def _step(self, fields: dict[str, int]) -> None:
        marks = [batch.mark for batch in self._new if batch.mark]
        note = json.dumps([marks, self._offer()]).encode()
        result = self.group.call(_abi.COLLECT_STEP, "a backward pass",
                                 [_tree.Part.of(note)], **fields)
        if not result.counts:
            raise Error("this rank has lost its place in the run")
        self._follow(result)
        self._n_steps += 1
        self._new, self._is_regular = [], True
        self._data_ns = self._away_ns = 0
        self._stepped_ns = monotonic_ns()

    def _describe(self) -> dict[str, int]:
        counts = [len(batch.rows) for batch in self._new] or [1]
        size = max((batch.size for batch in self._new), default=1)
        self._sizes.update(set(counts))
        is_timed = not self._away_ns and all(
            self._sizes[count] > UNTIMED_STEPS for count in counts)
        return {"batches": len(counts), "samples": sum(counts),
                "total": size * self.group.size, "data_ns": self._data_ns,
                "away_ns": self._away_ns, "exchange_ns": self._exchange_ns,
                "flags": 0 if is_timed else _abi.COLLECT_UNTIMED}

    def _offer(self) -> dict[str, Any] | str | None:
        """The coming mini-batches; or why they keep equal shares, for good or
        (None) for now."""
        reading, obstacle = self._reading, self.divider.obstacle
        if obstacle or not reading:
            return obstacle or "the script reads no DataLoader"
        backlog, self._backlog = self._backlog, len(reading.ahead.pending)
        if self._is_regular and self._backlog <= backlog:
            return reading.offer(2 * len(self._new) + 1)
        if reading.ahead.n_computed > 4 * len(self._new) and not self._away_ns:
            return "a backward pass has more than one mini-batch"
        return None

    def _follow(self, result: Result) -> None:
        divider = self.divider
        divider.shares = result.shares
        marks, offers = zip(*(json.loads(bytes(note))
                              for note in result.notes.values()))
        if any(x != marks[0] for x in marks):
            divider.obstacle = ("the ranks' samplers differ in more than the "
                                "rank, so a step has had other samples than "
                                "under torchrun")
            divider.keep_equal(divider.obstacle)
            self.group.judge(_abi.REPORT_DIFFERENT, divider.obstacle)
            return
        obstacle = next((x for x in offers if isinstance(x, str)), None)
        if not obstacle and not all(offers):
            return
        if not obstacle and len({x["samples"] for x in offers}) > 1:
            obstacle = "the ranks have different data sets"
        if obstacle:
            divider.keep_equal(obstacle)
        elif self._reading and len(offers) == self.group.client.memory.workers:
            divider.trained = self._reading.loader
            for position, rows in self._reading.match(offers):
                self._reading.replace(position,
                                      divider.cut(result.shares, rows))
