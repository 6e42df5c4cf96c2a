# SPDX-License-Identifier: Apache-2.0
"""The collective calls of the members, and what their results say."""
from __future__ import annotations

import contextlib
import ctypes
import math
from functools import lru_cache
from time import monotonic_ns
from typing import (Any, Callable, Iterator, Mapping, NamedTuple, NoReturn,
                    Sequence)

from .. import _abi, _advice, _process, _tree
from .._client.client import TIMEOUT_MS, Client, State
from .._error import Error, exit_now
from .cuts import Cutter, Shares
from .digests import Digests

_HAS_STATE = _abi.RESULT_STATE | _abi.RESULT_TAKES_LEAD
_WAIT = "a wait for the lead"
_HAS_GONE_BACK = ("the run returns to a place that this worker's script has "
                  "passed or skipped")


class Place(NamedTuple):
    """Where a script is. Members that make a call must be at the same."""

    steps: int
    mark: int
    iteration: int


class Streak(NamedTuple):
    """Counts of steps in a row at each of which the script has waited in a
    call."""

    first: int
    last: int
    what: str  # the last of these calls


class Result(NamedTuple):
    """Its memory is valid until the next call. A note is the metadata that a
    member has sent with its call."""

    flags: int
    first: int  # the first mini-batch that its shares apply to
    shares: Shares
    notes: Mapping[int, memoryview]  # of the members that have made the call
    state: memoryview
    sum: int  # the address of the vector
    present: bytes
    transfer_ns: int
    factor: float = 1.0  # that the sum still has to be multiplied by
    mapped: State | None = None  # unlike the rest it stays valid

    @property
    def counts(self) -> bool:
        """False if this worker has had no part in the call."""
        return not self.flags & (_abi.RESULT_OUT | _abi.RESULT_OVER)


def _view(data: _abi.Bytes) -> memoryview:
    if not data.n:
        return memoryview(b"")
    return memoryview((ctypes.c_uint8 * data.n).from_address(data.at))


class _Members(NamedTuple):
    shares: Shares
    notes: Mapping[int, memoryview]  # of those that have made the call
    ranks: frozenset[int]
    lead: int  # -1 for none
    ahead: int


@lru_cache(maxsize=16)
def _read_members(table: bytes, stride: int) -> _Members:
    """Most results repeat the table of an earlier one. The table has the
    address and length of each note, so a cached view shows the new bytes."""
    members = [_abi.Member.from_buffer_copy(table, first)
               for first in range(0, len(table), stride or 1)]
    return _Members(
        tuple((m.rank, m.share, m.most) for m in members),
        {m.rank: _view(m.note) for m in members
         if m.flags & _abi.MEMBER_CALLED},
        frozenset(m.rank for m in members),
        next((m.rank for m in members if m.flags & _abi.MEMBER_LEADS), -1),
        max((m.ahead for m in members), default=0))


class Group:
    def __init__(self, client: Client, locate: Callable[[], Place],
                 is_ddp: bool = False) -> None:
        self.client, self._is_ddp = client, is_ddp
        self.rank: int = client.memory.rank
        self.cutter = Cutter(self.rank, client.start.least, client.cut)
        self.digests = Digests()
        self._locate = locate
        self._result = _abi.Result(ctypes.sizeof(_abi.Result))
        self._pending: tuple[int, Callable[[Result], None]] | None = None
        self._take_early: Callable[[int], bool] | None = None
        self._before_next: list[Callable[[], object]] = []
        self._on_taking_lead: list[Callable[[], None]] = []
        self._on_bad_share: Callable[[], None] = lambda: None
        self._may_go_back: Callable[[], bool] = bool
        self.has_journal = False
        self.may_save: Callable[[], bool] = lambda: True
        self._on_splitting: Callable[[], None] = lambda: None
        self._on_summons: Callable[[], None] = lambda: None
        self._on_abandoning: Callable[[int, bool], None] = lambda *_: None
        self._has_pushed = False  # in the last call
        self._warned: set[str] = set()
        self._findings: set[tuple[int, str]] = set()  # that were reported
        self._waited_ns = 0  # for results
        self.streak = Streak(0, 0, "")

        self.is_member = False
        self.is_over = False
        self.is_abandoned = False  # the agent has given up the coordinator
        self.n_uncounted = 0  # samples of a step that it has answered itself
        self.goes_on = False  # only a training is over, and another follows
        self.is_remote = False  # tensors go over a connection
        # Some member has a bus or a connection that can move its gradients
        # while it computes. Each comparison of the models finds that out anew.
        self.has_transfers = True
        self.plans_windows = False
        self.wants_place = False  # see _membership/fast_forward.py
        self.wants_state = False
        self.has_checkpoint = False
        self.can_go_back = True  # new processes could come to this place
        self.wants_checkpoint = False  # and nothing else needs the state
        self.wants_state_later = False  # at the start of an iteration
        self._was_astray = self._has_failed = False
        self._allows_handover = self._keeps_lead = self._has_saved = False
        self.spares_late = False  # see let_go_on
        self.steps = 1  # between two all-reduces, as the policy wants
        self.overlap = 0  # of these, the steps during an all-reduce
        self.lead = -1
        self.has_lost_lead = False  # it leads, and not by a handover
        self._unsaved_at = -1  # the steps; see note_unsaved
        self.size = 0
        self.n_changes = 0  # results in which a member has entered
        self.n_departures = 0  # results in which a member has left
        self._ranks: frozenset[int] = frozenset()
        self.ahead = 0  # the most mini-batches that a member prefetches

    @property
    def leads(self) -> bool:
        return self.is_member and self.lead == self.rank

    @property
    def is_active(self) -> bool:
        return self.is_member and not self.is_over

    def count_steps(self) -> int:
        return self._locate().steps

    def read_clock(self) -> int:
        """In nanoseconds. It stands still while this worker waits for a
        result, because the run counts that time itself."""
        return monotonic_ns() - self._waited_ns

    def count_wait(self, ns: int) -> None:
        self._waited_ns += ns

    def take_astray(self) -> bool:
        """Tells, once, that this worker has ceased to be a member because it
        made its call at another place than the others."""
        was_astray, self._was_astray = self._was_astray, False
        return was_astray

    def note_transfers(self, has_any: bool) -> None:
        self.has_transfers = has_any

    def call_on_taking_lead(self, callback: Callable[[], None]) -> None:
        self._on_taking_lead.append(callback)

    def allow_going_back(self, is_allowed: Callable[[], bool],
                         has_journal: bool = True) -> None:
        """See `avoid`. A plain loop would replay the steps of a checkpoint.
        So without a journal a trainer's adapter splits the calls instead."""
        self._may_go_back, self.has_journal = is_allowed, has_journal

    def put_off_checkpoints(self, may_save: Callable[[], bool]) -> None:
        """A checkpoint that the run wants waits for a later step if `may_save`
        says no, which it must do in all members or in none."""
        self.may_save = may_save

    def call_on_splitting(self, callback: Callable[[], None]) -> None:
        """This process is about to end; see start_splitting."""
        self._on_splitting = callback

    def call_on_bad_share(self, callback: Callable[[], None]) -> None:
        """It is called when another member has failed on its share."""
        self._on_bad_share = callback

    def call_on_abandoning(self,
                           callback: Callable[[int, bool], None]) -> None:
        """It follows each result that the agent gives without the coordinator.
        It gets the number of members before that, or 0 if this worker was
        none, and whether the call had a push."""
        self._on_abandoning = callback

    def allow_handover(self) -> None:
        """The script will come to its last lines even if this worker rests:
        its loader ends with the run, or it asks whether the run is over."""
        self._allows_handover = True

    def keep_lead(self) -> None:
        """From now on this worker does not hand over to a faster one."""
        self._keeps_lead = True

    def keep_lead_in_folder(self) -> None:
        """From now on it hands over only to a worker that has its files."""
        self._has_saved = True

    def let_go_on(self, is_allowed: bool) -> None:
        """Whether the run may answer the following calls without members that
        are late outside of their steps."""
        self.spares_late = is_allowed

    @contextlib.contextmanager
    def awaiting_all(self) -> Iterator[None]:
        """A member that works for the others is not late."""
        spares, self.spares_late = self.spares_late, False
        try:
            yield
        finally:
            self.spares_late = spares

    def note_unsaved(self) -> None:
        """The lead was lost in lines that this successor has left out. Unless
        it trains on, a replacement has to run them."""
        self._unsaved_at = self.count_steps()

    @property
    def has_missed_lead_part(self) -> bool:
        return self._unsaved_at == self.count_steps()

    def _get_lead_flags(self, kind: int) -> int:
        """At the end the flags only tell whether the last lines of the script
        may save in worker 0 alone. Its source is read before the end, when
        Python no longer knows its file."""
        is_successor = self.leads and self.rank > 0
        needs_first = is_successor and _process.tells_workers_apart()
        if is_successor and kind == _abi.COLLECT_END:
            is_bound = needs_first
        else:
            is_bound = self._keeps_lead or not self._allows_handover
        if is_bound or _process.has_told_rank():
            return 0
        return _abi.COLLECT_MAY_HAND_OVER | (
            _abi.COLLECT_HAS_SAVED if self._has_saved else 0)

    def call(self, kind: int, what: str, note: Sequence[_tree.Part] = (),
             **fields: Any) -> Result:
        """`fields` are those of struct ebsp_collective. The shares of a result
        to ENTER are left to the caller, who first takes the state."""
        steps, (first, last, _) = self.count_steps(), self.streak
        self.streak = Streak(first if 0 <= steps - last <= 1 else steps, steps,
                             what)
        return self._call(kind, what, note, fields)

    def _call(self, kind: int, what: str, note: Sequence[_tree.Part],
              fields: dict[str, Any]) -> Result:
        """An optional call is no part of the streak, which has to stay equal
        in all members."""
        is_early = fields.get("flags", 0) & _abi.COLLECT_EARLY
        try:
            self._send(kind, what, note, 0, fields)
            return self._receive(kind, self._take_early if is_early else None)
        except SystemExit:  # a handler of a signal has left the call half made
            self.client.is_waiting = True
            raise

    def call_ahead(self, n_batches: int, take: Callable[[Result], None],
                   kind: int, what: str, note: Sequence[_tree.Part],
                   **fields: Any) -> None:
        """Returns at once. `take` gets the result in `catch_up`: at the latest
        before the next call, and before more than `n_batches` further
        mini-batches are cut, because the result may change their shares."""
        self._send(kind, what, note, n_batches, fields)
        self._pending = kind, take
        self.cutter.reserve(n_batches, self.catch_up)

    def may_answer_itself(self) -> bool:
        """Whether this is the only member, and the run wants nothing of it."""
        self.catch_up()
        return self.is_active and self.size == 1 and not (
            self.is_abandoned or self.wants_state or self.wants_state_later
            or self.wants_checkpoint)

    def answer_itself(self, n_batches: int, take: Callable[[Result], None],
                      note: Sequence[_tree.Part], **fields: Any) -> Result:
        """As `call_ahead`, for a call without tensors. The only member knows
        the result, apart from what the run wants next."""
        self.call_ahead(n_batches, take, note=note, **fields)
        self.n_uncounted = fields.get("samples", 0)
        return Result(0, self.cutter.uncut, self.cutter.latest,
                      {self.rank: memoryview(_tree.join(note))},
                      memoryview(b""), 0, fields["present"], 0)

    def give_early_sums_to(self, take: Callable[[int], bool]) -> None:
        """Each call with COLLECT_EARLY repeats `take`, with a limit in
        milliseconds, until that returns False. Then it waits for the result.
        """
        self._take_early = take

    def call_before_next(self, callback: Callable[[], object]) -> None:
        """The next call begins with it. Until then the memory of the last
        result stays as it is."""
        self._before_next.append(callback)

    def catch_up(self) -> None:
        """Waits for the result of `call_ahead`, if one is still to come."""
        if self._pending:
            (kind, take), self._pending = self._pending, None
            take(self._receive(kind))

    def _send(self, kind: int, what: str, note: Sequence[_tree.Part],
              n_batches: int, fields: dict[str, Any]) -> None:
        self.catch_up()
        while self._before_next:
            self._before_next.pop()()
        steps, mark, iteration = self._locate()
        self._has_pushed = kind < _abi.COLLECT_STATE and "present" in fields
        fields["flags"] = (fields.get("flags", 0) | _abi.COLLECT_MAPS
                           | self._get_lead_flags(kind))
        if self.spares_late and "weight" not in fields:
            fields["flags"] |= _abi.COLLECT_GOES_ON
        if kind == _abi.COLLECT_END and self.has_missed_lead_part:
            fields["flags"] |= _abi.COLLECT_UNSAVED
        parts = (_abi.Bytes * len(note))(
            *(_abi.Bytes(part.address, part.size) for part in note))
        self.client.collect(_abi.Collective(
            ctypes.sizeof(_abi.Collective), kind, what=what.encode(),
            steps=steps, mark=mark, uncut=self.cutter.uncut + n_batches,
            note=parts, n_parts=len(note),
            **{"epoch": iteration, "loss": math.nan, **fields}))

    def _receive(self, kind: int,
                 take_early: Callable[[int], bool] | None = None) -> Result:
        began_ns = monotonic_ns()
        while take_early and take_early(TIMEOUT_MS):
            pass
        try:
            self.client.wait_for_result(self._result)
        except Error as error:  # the others have made another call
            if type(error) is not Error:
                raise
            self.fail(str(error))
        self._waited_ns += monotonic_ns() - began_ns
        had_members = self.size * (self.is_member
                                   and kind != _abi.COLLECT_ENTER)
        has_led, lead, result = self.leads, self.lead, self._read_result()
        if (result.flags & _abi.RESULT_SPLITS and self.is_member
                and not _process.has_chosen_way()):
            self._leave_way()
        if self.leads and not has_led:
            self.has_lost_lead = lead not in self._ranks
            for callback in self._on_taking_lead:
                callback()
        if self.is_abandoned:
            self._on_abandoning(had_members, self._has_pushed)
        has_failed = (result.flags & _abi.RESULT_NO_CUTS
                      and self.cutter.stop_dividing())
        if result.shares and kind != _abi.COLLECT_ENTER:
            if has_failed and result.counts:
                self._on_bad_share()
            self.cutter.announce(result.first, result.shares)
        return result

    def take_grant(self, grant: _abi.Grant, waits: bool) -> int:
        """See Client.take_grant."""
        began_ns = monotonic_ns()
        result = self.client.take_grant(grant, waits)
        self._waited_ns += monotonic_ns() - began_ns
        return result

    def gather(self, what: str, value: Any, flags: int = 0) -> dict[int, Any]:
        """The values of all members by rank; only its own if it is none."""
        if self.is_active and self.size > 1:
            result = self.call(_abi.COLLECT_PLAIN, what, _tree.pack(value),
                               flags=flags)
            if result.counts:
                return {rank: _tree.unpack(note)
                        for rank, note in result.notes.items()}
        return {self.rank: value}

    def try_gather(self, what: str, value: Any) -> dict[int, Any]:
        """As `gather`, at a place to which the others may not come. The result
        is empty if they make another call, or if no call can be made."""
        found = self.try_exchange(what, _tree.pack(value))
        if list(found) == [self.rank]:
            return {self.rank: value}
        return {rank: _tree.unpack(note) for rank, note in found.items()}

    def try_exchange(self, what: str, note: Sequence[_tree.Part],
                     flags: int = 0, **times: int) -> Mapping[int, memoryview]:
        """As `try_gather`, for bytes. They are valid until the next call."""
        if not self.is_active or self._has_failed or self.client.is_waiting:
            return {}
        if self.size == 1:
            return {self.rank: memoryview(_tree.join(note))}
        result = self._call(_abi.COLLECT_PLAIN, what, note,
                            {"flags": _abi.COLLECT_OPTIONAL | flags, **times})
        return result.notes if self.is_active else {}

    def await_lead(self) -> bool:
        """Waits until the lead has made its next call, or this worker has
        become the lead. Returns whether the lead's script is at its end."""
        while self.is_active and not self.leads:
            result = self._call(_abi.COLLECT_PLAIN, _WAIT, (),
                                {"flags": _abi.COLLECT_OPTIONAL})
            if not result.shares:  # else the lead is another one, or summons
                return bool(result.flags & (_abi.RESULT_LEAD_ENDS
                                            | _abi.RESULT_OVER))
            if result.notes.get(self.lead):
                self._on_summons()
        return self.is_over and not self.leads

    def summon(self) -> bool:
        """The lead meets the members that await it, and returns whether all
        have come. They then run the function of `call_on_summons`."""
        return bool(self.try_exchange(_WAIT, [_tree.Part.of(b"come")]))

    def call_on_summons(self, callback: Callable[[], None]) -> None:
        self._on_summons = callback

    def from_lead(self, what: str, make: Callable[[], Any],
                  flags: int = 0) -> Any:
        """What `make` returns in the lead, or in its successor if it is lost
        first. None if this worker is no member."""
        while self.is_active:
            value = make() if self.leads else None
            if self.size == 1:
                return value
            result = self.call(_abi.COLLECT_PLAIN, what,
                               _tree.pack(value) if self.leads else (),
                               flags=flags)
            if result.counts and result.notes[self.lead]:
                return (_tree.unpack(result.notes[self.lead]) if value is None
                        else value)
        return None

    def warn(self, text: str) -> None:
        """The run shows it once, whichever workers say it. What concerns the
        trained model goes through `differ` or `doubt` instead."""
        if text not in self._warned:
            self._warned.add(text)
            self.client.report(_abi.REPORT_WARNING, text)
            if rest := _advice.complete_advice(text):
                self.warn(rest)

    def warn_of_obstacle(self, text: str) -> None:
        """The text says why the workers share little, and what helps. The last
        lines of a run that has not helped repeat it."""
        if text not in self._warned:
            self.client.report(_abi.REPORT_WARNING, text,
                               _abi.WARNING_OBSTACLE)
        self.warn(text)

    def differ(self, cause: str, advice: str = "") -> None:
        """The run does not train what the script trains alone. It warns now,
        and its summary names the cause. `cause` is a short clause that can
        follow "because", and `advice` a line or an option that helps."""
        self.avoid(cause, kind=_abi.REPORT_DIFFERENT)
        model = "torchrun's model" if self._is_ddp else "the script alone"
        self.warn(f"the result differs from {model}, because "
                  f"{cause}{': ' if advice else ''}{advice}")

    def doubt(self, reason: str, advice: str, can_check: bool = True) -> None:
        """As `differ`, where the run cannot tell whether the model suffers.
        See `judge` for `can_check`."""
        self.judge(_abi.REPORT_UNCHECKED, reason, can_check)
        self.warn(f"{reason}: {advice}")

    def count_compared(self) -> None:
        """In this step, parts have given the gradient of their whole."""
        self.client.report(_abi.REPORT_COMPARED)

    def count_watched(self) -> None:
        """This step has something that no comparison covers, so the verdict is
        at best "no difference found"."""
        self.client.report(_abi.REPORT_WATCHED)

    def count_affected(self, reason: str = "") -> None:
        """A lost worker has changed the samples of the step to which the last
        call belongs."""
        if self.is_active:
            self.client.report(_abi.REPORT_DIFFERENT, reason,
                               _abi.FINDING_AFFECTED)

    def note_other_statistics(self) -> None:
        """The verdict then leaves out the running statistics."""
        self.judge(_abi.REPORT_SAME, "the running statistics of BatchNorm")

    def note_other_iterations(self) -> None:
        """Spectral normalization has not made one iteration for each call."""
        self.judge(_abi.REPORT_SAME,
                   "the power iterations of spectral normalization")

    def judge(self, kind: int, reason: str = "",
              can_check: bool = True) -> None:
        """Adds a finding to the verdict in the summary, without a warning.
        `kind` is REPORT_SAME, REPORT_UNCHECKED or REPORT_DIFFERENT. Without
        `can_check` the run offers no `ebsp check`, which compares only the
        gradients of single passes."""
        if (kind, reason) not in self._findings:
            self._findings.add((kind, reason))
            self.client.report(kind, reason,
                               0 if can_check else _abi.FINDING_NO_CHECK)

    def list_findings(self) -> list[tuple[int, str]]:
        return sorted(self._findings)

    def withdraw(self, difference: str, flags: int = 0) -> NoReturn:
        """This worker has chosen another training than the lead, or cannot
        make its steps. The run says so, and ends its process."""
        self.client.report(_abi.REPORT_OTHER_CHOICE, difference, flags)
        self.call(_abi.COLLECT_END, "its end")
        exit_now(0, f"ebsp: this worker leaves the run: {difference}")

    def start_again(self, why: str = _HAS_GONE_BACK) -> NoReturn:
        """A script cannot go back, so another process takes its place."""
        self.client.report(_abi.REPORT_TOO_FAR)
        exit_now(1, f"ebsp: {why}, so that is started again")

    def avoid(self, cause: str, advice: str = "", *, is_new: bool = False,
              kind: int = _abi.REPORT_UNCHECKED,
              can_check: bool = True) -> None:
        """Shared steps may be wrong, and would be right with split calls. This
        returns only if the run cannot go back; see `take_steps_back`. Then the
        verdict names the cause, and so does a warning if there is advice."""
        if self._may_go_back():
            self.take_steps_back(
                cause, is_new, self.has_checkpoint and not self.has_journal)
            self._leave_way()
        self.judge(kind, cause, can_check)
        if advice:
            self.warn(f"{cause}: {advice}")

    def take_steps_back(self, cause: str, is_new: bool = False,
                        stops_cutting: bool = False) -> None:
        """Has the members start again, as a rule with split calls. A cause
        `is_new` if it cannot have been at work before the last checkpoint."""
        if self.has_checkpoint and not is_new:
            self.judge(_abi.REPORT_UNCHECKED, "the run could go back only to "
                       "a checkpoint that may have wrong steps",
                       can_check=False)
        if stops_cutting:
            self.tell_of_splitting(cause)
        self.client.report(_abi.REPORT_SPLITS, cause,
                           _abi.RESULT_NO_CUTS if stops_cutting else 0)

    def tell_of_splitting(self, cause: str) -> None:
        self.warn(f"the workers split calls from now on, because {cause}")

    def may_start_splitting(self) -> bool:
        return self.can_go_back and _process.may_choose_split()

    def start_splitting(self, cause: str) -> NoReturn:
        """All workers start again, as under --mini-batches split."""
        self.client.report(_abi.REPORT_SPLITS, cause)
        self._leave_way()

    def _leave_way(self) -> NoReturn:
        self._on_splitting()
        self.start_again("the run divides this script's work in another way")

    def fail(self, text: str) -> NoReturn:
        """Raises an error that ends the run, because it would recur."""
        self._has_failed = True
        self.client.report(_abi.REPORT_HOPELESS)
        raise Error(text) from None

    def _read_result(self) -> Result:
        r = self._result
        flags, stride = r.flags, r.member_stride
        members = _read_members(r.member[:r.n_members * stride], stride)
        self.is_over = bool(flags & _abi.RESULT_OVER)
        self.is_abandoned = bool(flags & _abi.RESULT_ABANDONED)
        self.n_uncounted *= self.is_abandoned
        self.goes_on = bool(flags & _abi.RESULT_AGAIN)
        self.is_remote = bool(flags & _abi.RESULT_REMOTE)
        self._was_astray = bool(flags & _abi.RESULT_ASTRAY)
        self.has_checkpoint |= bool(flags & _abi.RESULT_SAVED)
        self.can_go_back = not flags & _abi.RESULT_NO_WAY_BACK
        if flags & _abi.RESULT_OUT:
            self.is_member = False
        if members.ranks:
            self.is_member = self.rank in members.ranks
            self.wants_checkpoint = bool(flags & _abi.RESULT_ONLY_SAVES)
            self.wants_state = (bool(flags & _abi.RESULT_WANTS_STATE)
                                and not self.wants_checkpoint)
            self.wants_state_later = bool(
                flags & _abi.RESULT_WANTS_STATE_LATER)
            self.wants_place = bool(flags & _abi.RESULT_WANTS_PLACE)
            self.plans_windows = bool(flags & _abi.RESULT_PLANS)
            self.lead, self.ahead = members.lead, members.ahead
            self.size, self.steps = len(members.ranks), max(r.steps, 1)
            self.n_changes += len(members.notes) < self.size
            self.n_departures += not self._ranks <= members.ranks
            self._ranks = members.ranks
            self.overlap = min(r.overlap, self.steps - 1)
        return Result(
            flags, r.from_, members.shares, members.notes, _view(r.state),
            r.sum, r.present[:self.client.start.n_tensors], r.transfer_ns,
            mapped=self.client.take_state() if flags & _HAS_STATE else None)
