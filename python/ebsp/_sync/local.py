# SPDX-License-Identifier: Apache-2.0
"""Local steps: each worker's optimizers step on the gradients of its own
shares, and now and then the models become their mean.

The policy says after how many steps. With an overlap the workers take some
steps of the next round before they take the mean, and keep what these have
moved. Their models then never become equal. So a round ends without an overlap
wherever they have to be: at the end of an epoch, before a state is given, and
before single steps.
"""
from __future__ import annotations

import math
import time

from .. import _abi
from .._group.group import Group, Result
from .._group.passes import Passes
from .._membership.membership import Membership
from .._state.replica import Replica
from .all_reduce import AllReduce
from .means import Mean

_LONG_STREAK = 8  # steps
_POLL_SECONDS = 0.2


class LocalSteps:
    """It has nothing to do while the policy asks for single steps. But rounds
    begin between two steps, so the loop always comes to that place through
    `between_steps` and `go_live` of this class."""

    def __init__(self, group: Group, replica: Replica, passes: Passes,
                 membership: Membership, all_reduce: AllReduce,
                 has_loader: bool) -> None:
        self._group, self._replica, self._passes = group, replica, passes
        self._membership, self._all_reduce = membership, all_reduce
        self._has_loader = has_loader
        self._period = 1  # steps between two means
        self._is_allowed = True
        self._mean = Mean(group.client, replica)
        self._base_steps = 0  # of the optimizers at the last push
        self._n_kept = 0  # gradients since then
        self._overlap = 0  # the mean is taken so many steps after that push
        self._late = b""  # the tensors of a mean that is still to be taken
        self._has_moved = False
        self._fingerprint: int | None = None  # of a mean inside a step
        self._changes_after_step = False  # the script does, to its model

    @property
    def is_on(self) -> bool:
        return self._period > 1 and self._membership.is_live

    def allow(self, is_allowed: bool) -> None:
        """Otherwise the workers take single steps, whatever the policy wants.
        """
        self._is_allowed = is_allowed

    def _find_period(self) -> int:
        return self._group.steps if self._is_allowed else 1

    # ---- steps ----

    def keep_gradients(self) -> None:
        """The passes end without an all-reduce."""
        self._n_kept += 1
        self._has_moved = True
        self._passes.discard()

    def count_step(self) -> None:
        """The mean ends the step, so that the script evaluates and saves it.
        If the script changes its model after a step, the mean waits for the
        next mini-batch. But a loop that reads ahead takes that too late: after
        the forward pass, or not at all at the end of an epoch."""
        if not self.is_on:
            return
        self._has_moved = True
        self._note_change()
        if len(set(self._replica.steps)) > 1:
            return
        self._end_overlap_if_due()
        if self._has_ended_epoch():
            self.average()
        elif self._is_due():
            self._take_due_mean()

    def _take_due_mean(self) -> None:
        if self._may_overlap():
            self._begin_overlap()
        elif self._passes.ahead.lag and not self._has_loader:
            self.average()  # because the loop reads ahead
        elif not self._changes_after_step:
            self.average()
            self._fingerprint = self._replica.fingerprint()

    def _note_change(self) -> None:
        """What has changed since a mean inside a step goes into the next."""
        fingerprint, self._fingerprint = self._fingerprint, None
        if (fingerprint is not None and self.is_on
                and fingerprint != self._replica.fingerprint()):
            self._has_moved = self._changes_after_step = True

    def note_save(self) -> None:
        if self.is_on and self._has_moved and self._group.size > 1:
            self._group.warn(
                "the script saves while the workers take local steps, so the "
                "file has the model of one worker: save after the loader has "
                "ended, or take the average from the run's checkpoint with "
                "ebsp.load")

    def _count_steps(self) -> int:
        """Those since the last push."""
        return (max(self._replica.steps) - self._base_steps
                if self._passes.has_optimizer else self._n_kept)

    def _is_due(self) -> bool:
        return self._count_steps() >= self._period

    def _has_ended_epoch(self) -> bool:
        ahead = self._passes.ahead
        return ahead.is_exhausted and not ahead.pending

    # ---- the mean ----

    def average(self, flags: int = 0) -> None:
        """Makes the models equal, unless they are."""
        self._end_overlap()
        if not (self.is_on and self._has_moved):
            return
        result = self._all_reduce.sum_moves(self._write_moves(goes_on=False),
                                            self._n_kept > 0, flags)
        if result.counts and any(result.present):
            self._mean.add_moves(result.sum, result.present)
            self._mean.take()
        self._begin_round()

    def _write_moves(self, goes_on: bool) -> bytes:
        """The only member sends nothing but its times."""
        return (self._mean.write_moves(goes_on) if self._group.size > 1
                else bytes(len(self._group.client.layout)))

    def _begin_round(self) -> None:
        self._base_steps = max(self._replica.steps)
        self._n_kept, self._has_moved = 0, False
        self._overlap, self._late = 0, b""

    def _keep_base(self) -> None:
        """The members' models are equal, and a round begins with them."""
        self._begin_round()
        if self.is_on and self._group.size > 1:
            self._mean.begin()
        else:
            self._mean.end()

    def follow_tensors(self) -> None:
        """Other tensors travel from now on, and the models are equal."""
        self._mean = Mean(self._group.client, self._replica)
        self._fingerprint = None
        self._keep_base()

    # ---- steps during the all-reduce ----

    def _may_overlap(self) -> bool:
        """The only member hides its round trip in this way, too. It keeps no
        mean, so a checkpoint needs its model at the end of a round."""
        group = self._group
        needs_model = (group.wants_state
                       or group.wants_checkpoint and group.size == 1)
        return (self.is_on and group.overlap > 0 and not needs_model
                and not self._waits_at_each_step())

    def _waits_at_each_step(self) -> bool:
        """The next call would then wait for the all-reduce, so a late mean
        would cost accuracy and save no time. Only this round counts, because a
        newcomer has to come to the same answer."""
        first, last, what = self._group.streak
        steps = max(self._replica.steps)
        if first > self._base_steps + 1 or last < steps - 1:
            return False
        if last - first >= _LONG_STREAK:
            self._group.warn(
                f"the workers wait for each other at every step, for {what}, "
                "so the overlap has no effect and each step costs a round "
                "trip: make that call less often; see ebsp-troubleshooting(7)")
        return True

    def _begin_overlap(self) -> None:
        group = self._group
        in_step = math.ceil(len(self._passes.new) / self._count_steps())
        self._all_reduce.sum_moves_ahead(
            self._write_moves(goes_on=True), self._n_kept > 0,
            group.overlap * in_step, self._receive_late)
        self._begin_round()
        self._period, self._overlap = group.steps, group.overlap
        self._has_moved = True

    def _receive_late(self, result: Result) -> None:
        if any(result.present):
            self._mean.add_moves(result.sum, result.present)
        self._late = result.present

    def _end_overlap_if_due(self) -> None:
        if self._count_steps() >= self._overlap:
            self._end_overlap()

    def _end_overlap(self) -> None:
        if not self._overlap:
            return
        self._group.catch_up()
        if self._membership.is_live and any(self._late):
            self._mean.take_late(self._late)
        self._overlap, self._late = 0, b""
        if self._group.steps > 1:  # single steps begin with equal models
            self._period = self._group.steps

    # ---- the places where all members are ----

    def between_steps(self, begins_iteration: bool = False) -> None:
        self._all_reduce.end_step()
        self._note_change()
        self._end_overlap_if_due()
        if self.is_on and self._has_moved:
            if self._is_due() and self._may_overlap():
                self._begin_overlap()
            if not self._is_due():
                self._save_mean()
                return
        self.average()
        self._follow_policy()
        if self._membership.is_live:
            self._membership.between_steps(begins_iteration)
        self._keep_base()

    def _save_mean(self) -> None:
        """At the start of an overlap the mean that is on its way has all the
        work so far. So a checkpoint takes that, and the models stay apart."""
        group = self._group
        if not (group.wants_checkpoint and group.size > 1 and self._overlap
                and self._count_steps() == 0):
            return
        group.catch_up()
        if self._membership.is_live and group.wants_checkpoint:
            self._membership.give_checkpoint(self._mean.get_values)

    def _follow_policy(self) -> None:
        """Single steps need equal optimizers, so all take those of the lead.
        """
        was_local, self._period = self.is_on, self._find_period()
        if was_local and self._period == 1:
            self._membership.take_lead_state("the end of local steps")

    def poll_for_room(self, size: int = 0) -> None:
        """The members cannot train, and let a newcomer in. With a `size` the
        coordinator ends the run if it expects none with room for that."""
        time.sleep(_POLL_SECONDS)
        self.average()
        self._group.call(_abi.COLLECT_PLAIN, "a worker with room", total=size)
        if self._membership.is_live:
            self.between_steps()

    def begin_iteration(self) -> None:
        self._note_change()
        self.average()

    def exhaust_loader(self) -> None:
        if self._has_ended_epoch():
            self._note_change()
            self.average()

    def go_live(self) -> None:
        """A newcomer begins the round that the members begin."""
        if not self._membership.is_live:
            self._period = self._find_period()
            self._membership.go_live()
            self._keep_base()
