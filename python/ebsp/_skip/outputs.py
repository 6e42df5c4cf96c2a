# SPDX-License-Identifier: Apache-2.0
"""Gives the lead's script the true values of the passes that it skips, as far
as it uses them for more than its loss.

A lead first observes its script, and computes all forward passes meanwhile. It
names the used outputs and labels in its note, and the others add them to their
all-reduces. Whenever it lacks some, it computes that forward pass itself. If
they are too large to travel, the members split calls instead.
"""
from __future__ import annotations

import base64
import os
from typing import Any, Iterable, Sequence

from torch import Tensor

from .. import _process, _tree
from .._follow import readings
from .._follow.loop import Role
from .._follow.uses import Turn, Uses
from .._lockstep.torch.run import TorchRun
from .._patch import names, watched
from .._split.channel import Channel
from .._state.torch.replica import Replica

# Mini-batches that a lead observes. It goes on until a step has ended, because
# a script may log only then.
_LEAST_OBSERVED, _MOST_OBSERVED = 3, 64
_SMALL = 1 << 15  # bytes of a mini-batch, which travel over any link
_MOST_BYTES = 24 << 20  # of a note; the coordinator takes 64 MiB
_CODING = 1.5e-8  # seconds in which the members write and read a byte
# The values of a mini-batch may take so many seconds, or this part of its
# time. Beyond that, split calls are taken to be faster.
_SHORT, _MOST_PART = 2e-3, 0.25


class Outputs:
    def __init__(self, run: TorchRun, replica: Replica, uses: Uses,
                 channel: Channel) -> None:
        self._run, self._group, self._replica = run, run.group, replica
        self._uses, self._channel = uses, channel
        self._turn, self._is_paused = Turn(), False
        uses.on_misleading = self._report
        with names.for_training():
            watched.watch_compiled(uses.flows)
            names.on_undo(uses.flows.unmark_all)

        # All members have the same of these.
        self._wanted: list[str] = []
        self._is_used = False  # any tensor
        self._is_observed = False  # so that may still turn out
        self._has_metrics = False  # modules that only the lead never skips

        # These are by mini-batch, for the window in hand.
        self._own: dict[int, Turn] = {}
        self._told: dict[int, str] = {}

        # These are the lead's.
        self._n_observed, self._has_seen_step = 0, False
        self._began_ns: int | None = None  # the last own mini-batch
        self._own_ns = self._n_own = 0
        self._allowed = _SMALL  # bytes that may travel
        self._weighed: Any = None  # the names and members of that decision

        self._has_skipped = False  # while another member led
        self._has_missed_step = False  # see trace_step
        self.has_made_up_values = False

    def save(self) -> dict[str, Any]:
        return {"outputs": [self._wanted, self._is_used, self._is_observed,
                            self._has_metrics]}

    def load(self, state: dict[str, Any]) -> None:
        """The state of an older release lacks this."""
        self._agree(*state.get("outputs", ()))

    def _agree(self, wanted: Sequence[str] = (), is_used: bool = False,
               is_observed: bool = False, has_metrics: bool = False) -> None:
        self._wanted, self._has_metrics = list(wanted), has_metrics
        self._is_used, self._is_observed = is_used, is_observed
        self._judge_skipped()

    def _judge_skipped(self) -> None:
        self.has_made_up_values |= self._has_skipped and (
            self._is_used or bool(self._wanted))

    def trace_step(self, tensors: list[Tensor] | None) -> None:
        """A step begins, and its mini-batches will change these variables, if
        they are known. A step that builds on their old values cannot be made
        again."""
        self._has_missed_step = tensors is None
        self._uses.trace(tensors or ())

    def may_have_sums(self) -> bool:
        """Whether the script carries tensors from step to step that a replay
        cannot make true without the lead."""
        return (self._has_metrics or self._has_missed_step
                or self._uses.has_old_traces())

    @property
    def _shares_rates(self) -> bool:
        return (self._is_used or self._is_observed) and (
            not self._run.local.is_on)

    # ---- mini-batches ----

    def pause(self) -> None:
        """Between two mini-batches ebsp may read the script's variables."""
        if not self._is_paused:
            self._is_paused = True
            self._uses.flows.hide()

    def choose(self, batch: int, role: Role, may_skip: bool,
               has_losses: bool) -> Role:
        """Returns the role that this worker needs for the mini-batch. It
        `may_skip` if any member may, while this one is live."""
        group, uses = self._group, self._uses
        uses.end()
        self._time(role is Role.COMPUTES and may_skip)
        self._turn = turn = Turn(watches=may_skip and group.leads)
        turn.observes = turn.watches and self._is_new()
        self._n_observed += turn.observes
        if turn.watches and role is Role.SKIPS:
            given = None if turn.observes else self._find(batch)
            turn.given = given or {}
            if given is None and (turn.observes or uses.needs_outputs) or not (
                    has_losses or self._run.local.is_on):
                role = Role.LEARNS
            if turn.observes:  # later steps lack this forward pass
                self._run.stopwatch.spoil()
        elif may_skip and role is Role.COMPUTES and not group.leads:
            turn.wanted, self._own[batch] = self._wanted, turn
        if may_skip and role is Role.SKIPS:
            turn.traces = not group.leads
            self._has_skipped |= turn.traces
            self.has_made_up_values |= not has_losses
            self._judge_skipped()
        self._run.follow_lead_rates(self._shares_rates)
        return role

    def begin(self, keeps: bool) -> None:
        """Follows `choose`."""
        self._uses.begin(self._turn, keeps)
        self._report()
        if self._is_paused:
            self._is_paused = False
            self._uses.flows.show()

    def _is_new(self) -> bool:
        return self._n_observed < (_LEAST_OBSERVED if self._has_seen_step
                                   else _MOST_OBSERVED)

    def _time(self, is_own: bool) -> None:
        now_ns = self._group.read_clock()
        if self._began_ns is not None:
            self._own_ns += now_ns - self._began_ns
            self._n_own += 1
        self._began_ns = now_ns if is_own else None

    def _find(self, batch: int) -> dict[str, Any] | None:
        """None unless another member has noted all that the lead needs."""
        if batch not in self._told:
            return None
        wanted, values = _tree.unpack(memoryview(
            base64.b64decode(self._told[batch])))
        is_whole = set(wanted).issuperset(self._uses.list_wanted())
        return dict(values) if is_whole else None

    @property
    def needs_loads(self) -> bool:
        """Whether this worker must load the mini-batches that it skips."""
        uses = self._uses
        return self._group.leads and (
            self._is_new() or uses.needs_loads
            or bool(uses.used or uses.varying) and (
                self._run.local.is_on or uses.count_bytes() > self._allowed))

    def close_window(self) -> None:
        self._own.clear()
        self._told.clear()
        self._report()

    def _report(self) -> None:
        """The script might act on such a value, so it must not go on."""
        if (self._uses.has_misled and self._group.is_active
                and readings.is_of_loop()):
            self._group.avoid(
                "the script has used a cached value of a skipped pass",
                "it did not do so in its first passes, and gets true values "
                "from now on; if that number matters, start anew with "
                "--mini-batches split", is_new=True, can_check=False)

    # ---- the all-reduce ----

    def write(self, batches: Iterable[int]) -> dict[str, Any]:
        """Entries for this member's note. It has computed these mini-batches
        since its last one."""
        uses, note, room = self._uses, {}, _MOST_BYTES
        if self._group.leads:
            fits = uses.count_bytes() <= self._allowed
            order = [uses.list_wanted() if fits else [], bool(uses.used),
                     self._turn.observes, uses.has_metrics]
            return {"wanted": order} if any(order) else {}
        for batch in batches:
            if (turn := self._own.get(batch)) and turn.wanted:
                parts = _tree.pack([turn.wanted, turn.noted])
                if (room := room - sum(x.size for x in parts)) >= 0:
                    note[batch] = base64.b64encode(_tree.join(parts)).decode()
        return {"values": list(note.items())} if note else {}

    def read(self, told: dict[int, Any]) -> None:
        self._agree(*told.get(self._group.lead, {}).get("wanted", ()))
        for note in told.values():
            self._told.update(note.get("values", ()))

    # ---- steps ----

    def begin_step(self) -> bool:
        """A metric may steer the learning rate, and is right only in the lead.
        So all members step at its rates. Returns whether they should split
        calls from now on."""
        group, replica = self._group, self._replica
        if not self._shares_rates or group.size < 2:
            return False
        weighs = group.leads and self._uses.count_bytes() > _SMALL and (
            self._weighed != (self._uses.list_wanted(), group.n_changes))
        told = group.try_gather("the rates of a step",
                                [replica.get_rates(), weighs])
        rates, weighs = told.get(group.lead, (None, False))
        if rates and rates != replica.get_rates():
            replica.set_rates(rates)
        if not (weighs and self._channel.measure()):
            return False
        told = group.try_gather("the way of the outputs",
                                group.leads and not self._weigh())
        return bool(told.get(group.lead)) and (
            _process.get_mini_batches() != "whole")

    def end_step(self) -> None:
        self._has_seen_step |= self._turn.observes
        self._uses.end_step()

    def _weigh(self) -> bool:
        """Returns whether the values travel. tests/bats/hold.bash may state
        the time of a mini-batch."""
        seconds = float(os.getenv("EBSP_TEST_CALL_SECONDS",
                                  self._own_ns / max(self._n_own, 1) / 1e9))
        per_byte = _CODING + self._channel.estimate(0, 4 / 3)  # in Base64
        self._allowed = max(_SMALL, min(_MOST_BYTES // 4, int(
            max(_SHORT, _MOST_PART * seconds) / per_byte)))
        self._weighed = self._uses.list_wanted(), self._group.n_changes
        return self._uses.count_bytes() <= self._allowed
