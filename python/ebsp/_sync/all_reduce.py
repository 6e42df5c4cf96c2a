# SPDX-License-Identifier: Apache-2.0
"""The call that adds up the members' pushes, and reports their mini-batches.
"""
from __future__ import annotations

import math
from time import monotonic
from typing import Any, Callable, Protocol

from .. import _abi, _process
from .._data.epochs import Epochs
from .._group.cuts import Cut
from .._group.group import Group, Result
from .._group.passes import Passes
from .._membership.metadata import Metadata, read_metrics
from .._state.replica import Replica
from .link import LinkWatch

# Over a link the only member hears of a stop or a newcomer one step later if
# it does not wait for the answer. So it waits after a step of so many seconds.
_LONG_STEP = 1.0


class Cargo(Protocol):
    """Has metrics of each member travel with an all-reduce of gradients."""

    def is_on_trial(self) -> bool:
        """Whether the metrics belong to a trial of speeds."""

    def write_metrics(self) -> Any: ...

    def read_metrics(self, result: Result, told: dict[int, Any]) -> float:
        """Gets those of each rank. Returns Result.factor."""


class AllReduce:
    def __init__(self, group: Group, replica: Replica, epochs: Epochs,
                 passes: Passes, metadata: Metadata, has_loader: bool) -> None:
        self._group, self._replica = group, replica
        self._epochs, self._passes = epochs, passes
        self._has_loader = has_loader
        self._metadata = metadata
        self._cargo: Cargo | None = None
        self._losses: list[float] = []
        self._link = LinkWatch(group, passes)
        self._called_at = -math.inf
        self._is_near = _process.is_near()
        self._is_answer_due = False

    def add_loss(self, loss: float) -> None:
        """The next step reports the mean of these."""
        self._losses.append(loss)

    def carry(self, cargo: Cargo | None) -> None:
        """It goes with the sums of gradients from now on."""
        self._cargo = cargo

    def sum_gradients(self, present: bytes, scale: float,
                      flags: int = 0) -> Result:
        """The push has the sum of the passes' gradients, each multiplied by
        its Pass.scale, divided by `scale`."""
        passes = self._passes
        is_new = not (passes.has_optimizer
                      and passes.n_unstepped > len(passes.made))
        multiple, weight = passes.sum_weights()
        if self._cargo and self._cargo.is_on_trial():
            flags |= _abi.COLLECT_TRIAL
        result = self._collect(self._describe_call(
            "a backward pass", present, scale * multiple, weight, is_new,
            flags))
        if result.counts and self._cargo:
            result = result._replace(
                factor=self._cargo.read_metrics(result, read_metrics(result)))
        elif result.counts:
            self._link.check_accumulation(result)
        passes.end_all_reduce()
        return result

    def sum_moves(self, present: bytes, is_new: bool, flags: int) -> Result:
        """The push has how far the model has moved in local steps."""
        result = self._collect(self._describe_moves(present, is_new, flags))
        self._passes.end_step()
        return result

    def sum_moves_ahead(self, present: bytes, is_new: bool, n_batches: int,
                        take: Callable[[Result], None]) -> None:
        """Returns at once; see Group.call_ahead. `take` gets the result if
        that counts."""
        cuts, rates = list(self._passes.new), self._replica.get_rates()

        def settle(result: Result) -> None:
            if result.counts:
                self._metadata.read_late(result, rates)
                self._settle(cuts, result)
                take(result)

        call = self._describe_moves(present, is_new, 0)
        self._passes.end_step()
        self._group.call_ahead(n_batches, settle, **call)

    def end_step(self) -> None:
        """Within the coordinator's machine the answer to the only member has
        come during the optimizer's step, so that need not lag."""
        if self._is_answer_due:
            self._is_answer_due = False
            self._group.catch_up()

    def _collect(self, call: dict[str, Any]) -> Result:
        """A member that has become the only one during its pass has pushed its
        gradients, and needs the run's sum."""
        group, cuts = self._group, self._passes.new
        before, self._called_at = self._called_at, monotonic()
        if (self._called_at - before < _LONG_STEP and 1 not in call["present"]
                and not call["flags"] & (_abi.COLLECT_TRIAL
                                         | _abi.COLLECT_MOVES)
                and group.may_answer_itself()):
            result = group.answer_itself(len(cuts), self._link.check_latency,
                                         **call)
            self._is_answer_due = self._is_near
        else:
            result = group.call(**call)
            if group.size == 1:
                self._link.check_latency(result, has_waited=True)
        if result.counts:
            self._metadata.read(result)
            self._settle(cuts, result)
        return result

    def _settle(self, cuts: list[Cut], result: Result) -> None:
        """The result is the sum for these mini-batches."""
        if cuts:
            self._epochs.count_drawn(sum(cut.size for cut in cuts))
            if self._group.cutter.settle(cuts[-1], result.notes, result.first):
                self._group.count_affected()
        if any(cut.adopted for cut in cuts):
            self._group.count_affected(
                "the samples of a lost worker went into later mini-batches")

    def _describe_moves(self, present: bytes, is_new: bool,
                        flags: int) -> dict[str, Any]:
        new = self._passes.new
        samples = sum(cut.count for cut in new) if new else 1
        return self._describe_call("the mean of the models", present, samples,
                                   samples, is_new, flags | _abi.COLLECT_MOVES)

    def _describe_call(self, what: str, present: bytes, factor: float,
                       weight: float, is_new: bool,
                       flags: int) -> dict[str, Any]:
        """The arguments of Group.call. The last answer may ask for something
        in the note."""
        self._group.catch_up()
        step = self._describe_step(is_new)
        note = self._metadata.write(self._cargo.write_metrics() if self._cargo
                                    else None)
        return {"kind": _abi.COLLECT_STEP if step else _abi.COLLECT_PLAIN,
                "what": what, "present": present, "note": note,
                "factor": factor, "weight": weight,
                **step, "flags": step.get("flags", 0) | flags}

    def _describe_step(self, is_new: bool) -> dict[str, Any]:
        """Nothing if the all-reduce has no new samples. `is_new` tells that
        for a script that draws its samples without ebsp.share."""
        passes = self._passes
        if passes.has_unreported():
            fields = passes.describe_step()
        elif self._has_loader or passes.current.cut or not is_new:
            return {}
        else:
            fields = {"samples": 1, "total": self._group.size,
                      "flags": _abi.COLLECT_UNTIMED}
        if self._losses:
            fields["loss"] = math.fsum(self._losses) / len(self._losses)
            self._losses.clear()
        return fields
