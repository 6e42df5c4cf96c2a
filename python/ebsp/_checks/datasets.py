# SPDX-License-Identifier: Apache-2.0
"""Compares the members' data, and gives no share to one whose data differ.

The lead names samples by their numbers, so each number has to mean the same
sample in all members. A sketch shows that, but may take a fork and some
loading. So it is made anew only if the data set seems to have changed, or if
the epochs are long enough to hide its cost.
"""
from __future__ import annotations

from time import monotonic
from typing import Any, Sequence

from .. import _abi, _process
from .._data.epochs import Epochs
from .._data.stream_feed import StreamFeed
from .._group.events import Data, Epoch, Listener
from .._group.group import Group
from .._objects import glance
from .._sketches import are_alike

Sketch = Sequence[float]

_TIME_PER_SKETCH = 200  # as a multiple of the time that one takes
_ADVICE = ("let every worker change its data alike, between two epochs and "
           "with a generator that has a seed")
_SAME_DATA = ("give all machines the same files in the same order, and seed "
              "whatever shuffles or changes the data")


class Datasets(Listener):
    def __init__(self, group: Group, epochs: Epochs,
                 stream: StreamFeed | None) -> None:
        self._group, self._epochs, self._stream = group, epochs, stream
        self._odd: set[int] = set()  # the ranks whose data differ
        self._stored: Sketch | None = None  # in the checkpoint that it resumes
        self._has_missed = False  # an epoch of its stream
        self._n_departures = 0  # at the last step
        self.on_data(Data(lambda: None))

    def on_data(self, data: Data) -> None:
        """The feed of a stream compares that itself."""
        self._find, self._make = data.find, data.make_sketch
        self._sketch = list(data.sketch)
        self._is_persistent = data.is_persistent
        self._seen = self._sketched = glance(data.find())
        self._due = 0.0  # the time for a new sketch
        self._hides_changes = False  # from a glance

    # ---- the own data ----

    def describe_epoch(self) -> Sketch:
        self._seen = glance(self._find())
        if self._seen != self._sketched and (self._group.size > 1
                                             or self._epochs.run.data_vary):
            self._renew()
        return self._sketch

    def _renew(self) -> None:
        if not (self._make and any(self._sketch)):  # it would fail again
            return
        began, old = monotonic(), self._sketch
        self._sketch = list(self._make())
        self._due = began + _TIME_PER_SKETCH * (monotonic() - began)
        if self._seen == self._sketched and not are_alike(old, self._sketch):
            self._hides_changes = True
            self._epochs.note_new_data()
        self._sketched = self._seen

    def note_reload(self) -> None:
        """Samples are loaded by a new process. The persistent ones of a loader
        have a copy of the data from their first epoch."""
        if self._is_persistent and self._epochs.run.data_vary:
            self._group.doubt(
                "the script changes data that its loader has copied",
                "persistent processes miss such changes outside of shared "
                "memory, but the new ones of this run have them; set "
                "persistent_workers=False",
                can_check=False)

    # ---- comparisons ----

    def on_epoch(self, what: Epoch) -> None:
        if what is not Epoch.BEGINS:
            return
        seen, self._seen = self._seen, glance(self._find())
        if seen != self._seen:
            self._epochs.note_new_data()
        is_due = (self._group.size > 1 and self._epochs.current > 0
                  and monotonic() > self._due)
        if is_due or self._hides_changes or seen != self._seen:
            self._renew()
        self._compare()

    def on_admission(self) -> None:
        stored, self._stored = self._stored, None
        self.describe_epoch()
        self.note_reload()
        if stored is not None and self._epochs.run.data_vary:
            self._check_resumed(stored)
        if self._stream and (self._stream.cursor.may_keep_past
                             or self._epochs.run.data_vary):
            count = self._epochs.run.count_epochs
            self._has_missed |= (count(self._stream.first_missed)
                                 < count(self._epochs.current))
        self._compare()

    def _check_resumed(self, stored: Sketch) -> None:
        self._renew()
        if not any(stored) and self._epochs.current > 0:
            self._group.judge(
                _abi.REPORT_UNCHECKED, "the script changes its data between "
                "epochs, and may not have repeated that when it was resumed",
                can_check=False)
        elif self._group.leads:
            self._judge_resumed(are_alike(stored, self._sketch))

    def _judge_resumed(self, is_same: bool) -> None:
        if not is_same:
            self._group.differ(
                "the resumed script has other data in this epoch than it had "
                "before", "make each epoch's data from the original ones, "
                "with the epoch as the seed")

    def on_epoch_described(self, told: dict[int, Sketch]) -> None:
        if self._find_odd(told) - self._odd:
            self._group.differ(
                "the workers' data have changed differently during an epoch",
                _ADVICE)

    def on_step(self) -> None:
        """The members may have loaded the samples of a lost one, and one with
        other data may be needed after all. A stream can keep its past where
        nothing shows it, so only a lead that has read every epoch is sure."""
        group = self._group
        if self._has_missed and group.leads:
            group.judge(_abi.REPORT_UNCHECKED, "the lead worker has missed "
                        "epochs of its stream, which may depend on them",
                        can_check=False)
        if self._n_departures != group.n_departures:
            self._n_departures = group.n_departures
            self.note_reload()
        if self._odd and (group.lead in self._odd or any(
                share and rank in self._odd
                for rank, share, _ in group.cutter.latest)):
            group.differ("a worker has trained on other data than the lead "
                         "worker's", _SAME_DATA)

    def _compare(self) -> None:
        group = self._group
        told = group.try_gather("a comparison of the data", [
            self._sketch, _process.has_told_rank()]) if self._make else {}
        if not told:
            return
        odd = self._find_odd({rank: x[0] for rank, x in told.items()})
        if odd == self._odd or not group.is_active:
            return
        self.on_step()
        # A script that asks for its rank may choose its data by that.
        barred = set() if any(x[1] for x in told.values()) else odd
        self._odd = odd
        group.cutter.bar(barred, group.client.start.batch)
        for rank in barred:
            group.keep_lead()
            group.warn_of_obstacle(
                f"worker {rank} gets no samples while its data differ from "
                f"the lead worker's: {_SAME_DATA}")

    def _find_odd(self, told: dict[int, Sketch]) -> set[int]:
        """Some sketches may be old, so any news is confirmed with new ones."""
        group = self._group

        def compare(sketches: dict[int, Sketch]) -> set[int]:
            return {rank for rank, x in sketches.items()
                    if not are_alike(x, sketches.get(group.lead, ()))}

        if (odd := compare(told)) == self._odd & set(told):
            return odd
        self._renew()
        return compare(group.gather("a comparison of the data", self._sketch))

    # ---- the state ----

    def on_save(self, state: dict[str, Any]) -> None:
        """An unchanged loop may give a state before its epoch has begun. The
        sketch is then that of the last epoch's data."""
        is_old = (self._epochs.run.data_vary and not self._epochs.is_inside
                  and glance(self._find()) != self._sketched)
        state["datasets"] = [self._odd, [] if is_old else self._sketch]

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        """The feed has loaded the state already."""
        odd, sketch = (), ()
        if not state["final"]:
            odd, sketch = state.get("datasets") or (odd, sketch)
        self._odd = set(odd if has_members else ())
        self._stored = None if has_members else sketch
        if (self._stream and not has_members
                and self._stream.compare_resumed(self._judge_resumed)):
            self._stored = None
