# SPDX-License-Identifier: Apache-2.0
"""Keeps a script with false variables from going on in place of the lead.

A member's script may have got false losses for the passes that it skipped, or
left out lines that only the lead runs. If it succeeds a lost lead, it gives
its state and starts again, and the replay makes its variables true.

A replay cannot mend sums in tensors or copies of the model, nor save the files
that the lost lead has not come to. In these cases the run goes back to its
last checkpoint.
"""
from __future__ import annotations

from time import monotonic
from typing import Callable

from .. import _abi
from .._lockstep.torch.run import TorchRun
from .loop import Loop

_PAUSE = 200  # between two looks for copies, in lengths of a look


class Succession:
    def __init__(self, run: TorchRun, loop: Loop,
                 has_copies: Callable[[], bool]) -> None:
        """`has_copies` looks for copies of the model in the variables."""
        self._run, self._group, self._loop = run, run.group, loop
        self._has_copies = has_copies
        self.has_lead_part = self.has_missed_lead_part = False
        self._have_others_skipped = self._has_followed = False
        self._lead = -1  # when `needs_replay` has last been asked
        self._looks_at = 0.0
        run.group.call_on_taking_lead(self._take_lead)
        run.ending.lacks_successor = self._lacks_successor

    @property
    def is_misled(self) -> bool:
        """Whether the script has got false values while another one led."""
        return self._has_followed and self._loop.has_made_up_values

    # ---- while the lead is there ----

    def note_lead_part(self, is_run: bool) -> None:
        """The script may change its variables there."""
        self.has_lead_part = True
        self.has_missed_lead_part |= not is_run

    def note_state(self) -> None:
        """This worker has loaded one."""
        self._lead = self._group.lead

    def end_batch(self) -> None:
        group, loop = self._group, self._loop
        if self._run.membership.is_live and group.size > 1:
            self._has_followed |= not group.leads
            self._have_others_skipped |= loop.may_skip()
            if group.leads and loop.has_lead_part:
                self._look_for_copies()
        if self._have_others_skipped:
            group.keep_lead()

    def _lacks_successor(self) -> bool:
        """Whether the run may go back if this lead is lost between two steps.
        """
        return self._have_others_skipped or self._run.metadata.lead_has_copies

    def _look_for_copies(self) -> None:
        """The others cannot see what the script keeps in the lead alone."""
        metadata, began = self._run.metadata, monotonic()
        if began >= self._looks_at and not metadata.lead_has_copies:
            metadata.lead_has_copies = self._has_copies()
            self._looks_at = began + _PAUSE * (monotonic() - began)

    # ---- after its loss ----

    def _take_lead(self) -> None:
        """Comes before any file of this worker replaces one of the lead.
        Without a coordinator, its state is the only one that is left."""
        run, group = self._run, self._group
        if not (group.has_lost_lead and group.can_go_back
                and run.membership.is_live and not run.local.is_on):
            return
        if group.is_abandoned:
            if self.is_misled and self._explain_lack():
                self._doubt()
        elif lack := self._explain_lack():
            group.start_again(lack)
        elif self.is_misled:
            for listener in run.listeners:
                listener.on_false_successor(self._doubt)

    def _explain_lack(self) -> str | None:
        """What no replay could make up for."""
        if self.is_misled and self._loop.roll_call.awaits_lead:
            return ("the lead was lost between two steps, and this worker's "
                    "script lacks its losses")
        if (self.is_misled or not self._loop.splits) and (
                self._loop.outputs.may_have_sums()):
            return ("only the lost lead had the right sums in the tensors of "
                    "this worker's script")
        if (self.has_missed_lead_part and self._run.metadata.lead_has_copies
                or self.is_misled and self._has_copies()):
            return ("only the lost lead had the right copies of the model for "
                    "this worker's script")
        return None

    def needs_replay(self) -> bool:
        """Whether a new lead has to start again. All members ask this at the
        same places."""
        group = self._group
        before, self._lead = self._lead, group.lead
        if before in (-1, group.lead) or self._run.local.is_on:
            return False
        is_false = self.is_misled or (self.has_missed_lead_part
                                      and group.has_lost_lead)
        return group.can_go_back and bool(
            group.from_lead("a new lead", lambda: is_false))

    def end(self) -> None:
        """A lead could not start again if it has taken over in local steps, or
        in a run that cannot go back."""
        if self._group.leads and self.is_misled:
            self._doubt()

    def _doubt(self) -> None:
        self._group.judge(_abi.REPORT_UNCHECKED, "the new lead's script has "
                          "got false losses for passes that it has skipped",
                          can_check=False)
