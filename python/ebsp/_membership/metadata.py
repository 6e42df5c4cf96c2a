# SPDX-License-Identifier: Apache-2.0
"""What travels with each push. The lead tells its learning rates and the
numbers that it keeps to the members, and the progress to workers that want to
enter. At the end of a window every member adds metrics of its own, and one
that scales its loss tells by how much."""
from __future__ import annotations

import json
import math
from typing import Any, Callable

from .. import _abi, _advice, _process, _tree
from .._data.epochs import Epochs, Progress
from .._group.group import Group, Result
from .._state.kept import KeptNumbers
from .._state.replica import Replica

_encode = json.JSONEncoder(default=float).encode
_ROUNDING = 1e-5  # of a rate, which may be a tensor of 32 bits


def _parse(note: memoryview | bytes) -> Any:
    return json.loads(str(note, "utf-8")) if note else None


def read_progress(note: memoryview) -> Progress:
    return Progress(**_parse(note)[1])


def read_place(note: bytes) -> Any:
    """See FastForward.write_place."""
    return _parse(note)[6]


def read_metrics(result: Result) -> dict[int, Any]:
    return {rank: _parse(note)[2] for rank, note in result.notes.items()}


def _are_close(a: float | None, b: float | None) -> bool:
    return a is None or b is None or math.isclose(a, b, rel_tol=_ROUNDING)


class Metadata:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 kept: KeptNumbers, may_differ: Callable[[], bool],
                 write_place: Callable[[], Any]) -> None:
        """`may_differ` says whether other rates than the lead's are harmless:
        in a newcomer, and where only the lead's script counts."""
        self._group, self._replica, self._epochs = group, replica, epochs
        self._kept, self._may_differ = kept, may_differ
        self._write_place = write_place
        self._has_lead_part = False
        self.lead_has_copies = False  # of the model; see _skip/succession.py
        self._rates: list[Any] = []  # after the last all-reduce
        self._held: list[Any] = []

    def hold_rates(self, is_on: bool) -> None:
        """The members will all-reduce at different mini-batches, for each of
        which a script may set its rates. So they compare the present ones."""
        self._held = self._replica.get_rates() if is_on else []

    def expect_lead_part(self) -> None:
        """The script has a part that only the lead runs, and may set the rates
        there."""
        self._has_lead_part = True

    def write(self, metrics: Any) -> list[_tree.Part]:
        """Any member may be the lead by the time that its note is read."""
        leads, scale = self._group.leads, self._replica.get_scale()
        digests = self._group.digests.write()
        if not (leads or metrics or scale):
            return []
        progress = self._epochs.describe(max(self._replica.steps))
        rates = (self._held or self._replica.get_rates()) if leads else None
        note = [rates, progress.save(), metrics, scale, self.lead_has_copies,
                digests if leads else [],
                self._write_place() if leads else None,
                self._kept.write() if leads else None]
        return [_tree.Part.of(_encode(note).encode())]

    def read(self, result: Result) -> None:
        notes = {rank: _parse(note) for rank, note in result.notes.items()
                 if rank != self._group.rank}
        self._replica.take_scales([self._replica.get_scale(),
                                   *(x and x[3] for x in notes.values())])
        rates = self._read_lead_note(notes.get(self._group.lead))
        if rates and rates != self._held:
            self._take_rates(rates)

    def read_late(self, result: Result, then: list[Any]) -> None:
        """The call was made at the rates `then`, and a schedule may have gone
        on since. So the rates change by the factor that they differed by."""
        if self._group.leads:
            return
        rates = self._read_lead_note(_parse(result.notes[self._group.lead]))
        if rates and rates != then:
            self._take_rates(
                [now * lead / own if own else lead for now, lead, own
                 in zip(self._replica.get_rates(), rates, then)])

    def _take_rates(self, rates: list[Any]) -> None:
        own = self._replica.get_rates()
        if own != rates:
            self._replica.set_rates(rates)
            rates = self._replica.get_rates()  # as this worker rounds them
            if not all(map(_are_close, own, rates)):
                self._judge_rates(has_set_own=own != (self._rates or own))
        self._rates = rates

    def _judge_rates(self, has_set_own: bool) -> None:
        """Workers that run the same lines get other rates only from values of
        their own samples, and then the lead's rate is wrong, too."""
        if self._may_differ():
            return
        if self._held:
            self._doubt_rates()
        elif self._replica.has_stepped_plateau():
            self._group.differ(
                "ReduceLROnPlateau decides otherwise than in the lead "
                "worker", _advice.SPLIT if _advice.is_unchanged_loop() else
                "add up `ebsp.mean(loss.item())` in each step, and give it "
                "that")
        elif not (self._has_lead_part or _process.has_told_rank()):
            advice = (_advice.SPLIT if _advice.is_unchanged_loop() else
                      "compute the rate from `ebsp.sum(len(x))` or "
                      "`ebsp.mean(loss)`")
            self._group.differ("the workers have set unequal learning rates",
                               f"all take the lead worker's; {advice}")
        elif has_set_own:
            self._doubt_rates()

    def _doubt_rates(self) -> None:
        self._group.judge(_abi.REPORT_UNCHECKED, "the learning rate may "
                          "depend on the lead worker's own samples")

    def _read_lead_note(self, note: Any) -> Any:
        """Takes the digests and kept numbers of a parsed note, and returns its
        rates."""
        if not note:
            return None
        rates, *_, self.lead_has_copies, digests, _place, numbers = note
        self._group.digests.read(digests)
        if numbers:
            self._kept.read(numbers)
        return rates
