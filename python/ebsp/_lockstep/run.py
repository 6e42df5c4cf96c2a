# SPDX-License-Identifier: Apache-2.0
"""The gradients of a script in lockstep, and the functions that it calls."""
from __future__ import annotations

import contextlib
import math
from time import monotonic_ns
from typing import Any, Iterator

from .. import _abi
from .._client import Client
from .._error import Error, Lost
from . import ending
from .cuts import Cut
from .group import Result
from .membership import Replica
from .rows import MOST_LATE_BATCHES, Rows

_MANY_PASSES = 1000  # without a step
_STORED_STEPS = 6  # more than a loop makes for its last mini-batch
_SLOW_LINK = 0.25  # share of the time that exchanges without a step take


class LockstepRun(Rows):
    """See _process.Run."""

    def __init__(self, client: Client, replica: Replica,
                 reduction: str) -> None:
        super().__init__(client, replica)
        self.is_sum = reduction == "sum"
        self.is_syncing = True  # outside of no_sync()
        self._weight: float | None = None  # of the next pass
        self._fraction = 0.0  # of the pass under way
        self._n_stored = 0  # steps since the loader has ended
        self._losses: list[float] = []
        self._idle_transfer_ns = self._last_transfer_ns = 0
        self._began_ns = monotonic_ns()

    # ---- gradients ----

    def takes_part(self) -> bool:
        """Whether the backward pass that begins now is exchanged."""
        if self.feed or self._redelivered:
            return self.is_live
        if self.group.is_over:
            self._go_on_late(MOST_LATE_BATCHES)
        elif not (self.passes.pending or self.passes.current):
            self._begin_unshared_pass()
        return self.is_live

    def _begin_unshared_pass(self) -> None:
        """The script draws its own samples, and does not call ebsp.share."""
        if self.is_live and self._is_between_steps():
            self.between_steps()
        if not self.group.is_member:
            self._note_astray()
            self.enter()
        self.go_live()
        if self.group.size > 1 and any(self.replica.steps):
            self.group.warn(
                "the script has joined no loader and does not call "
                "ebsp.share, so every worker computes a whole mini-batch of "
                "its own and the gradient is their mean")

    def begin_pass(self) -> float:
        """Returns what the gradient of the pass is multiplied by. With 0 it
        does not count, whatever it is."""
        passes, n_pending = self.passes, len(self.passes.pending)
        is_first = passes.lag is None
        cut = passes.begin_pass()
        if is_first and passes.lag and self.feed:
            self.group.cutter.is_steady = True
        if n_pending > len(passes.pending):
            self._shares_once = n_pending - len(passes.pending) == 1
        self._watch_stored(n_pending)
        self._has_passed = True
        self._fraction = self._stored.weigh(
            cut.fraction if cut else 1.0,
            is_after_end=passes.is_exhausted and n_pending == 0)
        weight, self._weight = self._weight, None
        if self.is_sum:
            return float(self._fraction > 0)
        if weight is not None:
            self._fraction = self._normalize(weight if self._fraction else 0)
        return self._fraction

    def _watch_stored(self, n_pending: int) -> None:
        """Notices steps on mini-batches that the loader has not just given."""
        if n_pending > 0 or not self.passes.is_exhausted:
            self._n_stored = 0
        elif self._n_unstepped == 0 and self.passes.n_computed > 1:
            self._n_stored += 1
        if self._n_stored == _STORED_STEPS and self.group.size > 1:
            self.group.warn(
                "the script goes on stepping after the joined loader has "
                "ended, so shares no longer change and are right only in "
                "their first order: loop over the loader again, in place of "
                "itertools.cycle or a list of its mini-batches")

    def _normalize(self, weight: float) -> float:
        """The coordinator divides by the sum of the weights of an exchange.
        Where that has several passes, each needs its own sum."""
        if self.is_syncing and self.passes.n_passes == 0:
            return weight
        total = math.fsum(self.group.gather("ebsp.weigh()", weight,
                                            _abi.COLLECT_BY_USER).values())
        return weight / total if total else 0.0

    def end_pass(self) -> None:
        """The pass has reached parameters."""
        self.passes.n_passes += 1
        self.passes.weight += self._fraction
        self._n_unstepped += 1
        if self._n_unstepped == _MANY_PASSES and self.has_optimizer:
            self.group.warn(f"{_MANY_PASSES} backward passes without a step "
                            "of a joined optimizer: pass all optimizers to "
                            "ebsp.join, or checkpoints will not be taken")

    def exchange(self, present: bytes, scale: float, flags: int = 0) -> Result:
        """The push has the sum of the passes' gradients, each multiplied as
        `begin_pass` has said, divided by `scale`."""
        passes = self.passes
        is_new = not (self.has_optimizer
                      and self._n_unstepped > passes.n_passes)
        result = self.collect(self.describe_call(
            "a backward pass", present, scale * passes.n_passes, passes.weight,
            self.describe_step(is_new), flags))
        if result.counts:
            self._watch_link(result)
        passes.end_exchange()
        return result

    def keeps_gradients(self) -> bool:
        """Whether `keep_gradients` takes the place of `exchange`."""
        return self.group.size == 1

    def keep_gradients(self, scale: float) -> float:
        """Returns what the sum of the passes' gradients is multiplied by. The
        only member sends nothing but its times."""
        factor = self.passes.get_own_factor(scale)
        self.exchange(bytes(self.group.client.start.n_tensors), scale)
        return factor

    def collect(self, call: dict[str, Any]) -> Result:
        """Adds up the members' pushes. `call` is from `describe_call`."""
        result = self.group.call(**call)
        if result.counts:
            self.read_note(result)
            self.settle(self.passes.new, result)
        return result

    def settle(self, cuts: list[Cut], result: Result) -> None:
        """The result is the sum for these mini-batches."""
        if cuts:
            self.epochs.run.count_drawn(sum(cut.size for cut in cuts))
            self.group.cutter.settle(cuts[-1], result.notes, result.first)

    def describe_call(self, what: str, present: bytes, factor: float,
                      weight: float, step: dict[str, Any],
                      flags: int) -> dict[str, Any]:
        """The arguments of Group.call. `step` is from `describe_step`."""
        return {"kind": _abi.COLLECT_STEP if step else _abi.COLLECT_PLAIN,
                "what": what, "present": present,
                "note": self.write_note() if self.group.leads else (),
                "factor": factor, "weight": weight,
                **step, "flags": step.get("flags", 0) | flags}

    def describe_step(self, is_new: bool) -> dict[str, Any]:
        """Nothing if the exchange has no new mini-batch. `is_new` tells that
        for a script that draws its samples without ebsp.share."""
        passes = self.passes
        if passes.new:
            fields = passes.describe_step()
        elif self.feed or passes.current or not is_new:
            return {}
        else:
            fields = {"samples": 1, "total": self.group.size,
                      "flags": _abi.COLLECT_UNTIMED}
        if self._losses:
            fields["loss"] = math.fsum(self._losses) / len(self._losses)
            self._losses.clear()
        return fields

    def _watch_link(self, result: Result) -> None:
        """Notices exchanges that only accumulate and take much of the time."""
        if self.passes.new and self._n_unstepped > self.passes.n_passes:
            self._idle_transfer_ns += self._last_transfer_ns
        self._last_transfer_ns = result.transfer_ns
        elapsed_ns = monotonic_ns() - self._began_ns
        is_slow = self._idle_transfer_ns > max(_SLOW_LINK * elapsed_ns, 1e9)
        if is_slow and self.group.is_remote and self.has_optimizer:
            self.group.warn("gradients that only accumulate take much time on "
                            "this link: put their backward passes under "
                            "`with ebsp.no_sync():`")

    def count_step(self, optimizer: int) -> None:
        if self.is_live:
            self.replica.steps[optimizer] += 1
        self._n_unstepped = 0

    # ---- what all workers do beside the training ----

    def note_division(self, place: str, is_by_samples: bool) -> None:
        """A mean of the shares' means is an estimate of the whole one."""
        if (self.is_live and self.group.size > 1 and not self.epochs.is_inside
                and (is_by_samples or self.is_sum)):
            self._totals.note_division(place)

    def may_replace_files(self) -> bool:
        """The script of a newcomer saves in the epochs that it skips, and does
        not know the best model so far."""
        return self.group.is_member and (
            self.is_founder or self.group.leads and self._has_arrived())

    def _has_arrived(self) -> bool:
        return not self.state or (self.state["final"]
                                  and not self.epochs.is_behind())

    # ---- the other functions of _process.Run ----

    def over(self) -> bool:
        return self.group.is_over

    def evaluates(self) -> bool:
        if not (self.group.leads and self._has_arrived()):
            return False
        self.passes.go_away()
        return True

    def tell(self, numbers: dict[str, float]) -> None:
        if self.state and not self.evaluates() or not self.group.is_member:
            return
        if "train_loss" in numbers and self.is_live:
            self._losses.append(numbers.pop("train_loss"))
        if numbers:
            self.group.client.tell(numbers)

    def step(self) -> None:
        if not self.has_optimizer:
            self.count_step(0)

    def epoch(self) -> int:
        if self._locate_run():
            self.epochs.jump()
        return self.epochs.epoch()

    def steps(self) -> int:
        self._locate_run()
        return (max(self.replica.steps) if self.group.is_member
                else self.epochs.run.steps)

    def _locate_run(self) -> bool:
        """Enters if the loop has not begun yet, and returns whether so."""
        if self._is_live or self.epochs.n_skipped > 0:
            return False
        if not self.group.is_member:
            self.enter()
        return True

    def position(self) -> int:
        self._has_asked_position = True
        passes = self.passes
        if self.feed and not self.epochs.is_inside:
            return passes.n_computed if self._prepare() and self.state else 0
        return passes.n_computed + len(passes.pending)

    def weigh(self, n: float) -> None:
        if not 0 <= n < math.inf:
            raise Error(f"ebsp.weigh({n}): expected a number from 0")
        self._weight = n

    def sum(self, x: Any) -> Any:
        is_in_loop = self.epochs.is_inside or not self.feed
        return x if self.state else self._totals.sum(x, is_in_loop)

    def mean(self, x: Any) -> Any:
        return x if self.state else self._totals.mean(x)

    @contextlib.contextmanager
    def no_sync(self) -> Iterator[None]:
        was_syncing, self.is_syncing = self.is_syncing, False
        try:
            yield
        finally:
            self.is_syncing = was_syncing

    def leave(self, error: BaseException | None) -> None:
        with contextlib.suppress(Lost):
            if error is None:
                self._end_iteration()
                self._totals.check()
                ending.finish(self)
            else:
                ending.explain(self, error)
