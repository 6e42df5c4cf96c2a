# SPDX-License-Identifier: Apache-2.0
"""The files of a script in lockstep, from its join on.

All changes to results are drafts, unless the worker leads and replays nothing,
or evaluates for all. folders.py has what depends on the kind of script.
"""
from __future__ import annotations

import os
import sys
from typing import Any, Callable

from ... import _abi
from ..._group.events import Epoch, Listener
from ..._group.passes import Pass
from ..._lockstep.run import LockstepRun
from ..._patch import names
from ..._process import is_trial
from ..files import Files
from ..following import Following
from .drafting import Drafting, has_changed
from .start import start, view
from .view import Rule


class _Between(Rule):
    """Holds from the end of one training to the next."""

    def __init__(self, drafts: bool, since: float) -> None:
        self._drafts, self._since = drafts, since

    def is_draft(self, path: str) -> bool:
        return self._drafts

    def may_share(self, folder: str) -> bool:
        return self._drafts and has_changed(folder, self._since)


class Results(Listener, Drafting, Rule):
    def __init__(self, run: LockstepRun, files: Files,
                 following: Following) -> None:
        super().__init__(files.unwatched)
        self._group, self._membership = run.group, run.membership
        self._run, self._files, self._following = run, files, following
        self._replays = False
        self._skipped_at = -1  # the last step after which only the lead saved
        run.group.call_on_taking_lead(self._take_over)
        # The next process must not find the folders of a trainer's loggers.
        run.group.call_on_splitting(start.hide_results)
        names.on_undo(self._end)

    def _end(self) -> None:
        """The next training counts its steps anew."""
        view.follow(_Between(self.is_draft(), self._own["since"]))
        with view.plain():
            start.found.follow(sys.maxsize)

    # ---- the rule ----

    def is_draft(self, path: str = "") -> bool:
        if is_trial():
            return True
        if path and self._run.evaluation.is_for_all and not self._group.leads:
            return view.drafts.covers(path) and any(
                path == x for _, x in view.drafts.list_open())
        return (self._replays or self._membership.skips_as_lead()
                or self._membership.repeats_training
                or not self._writes(path)
                or self._begins_again() and os.path.isfile(path)
                and not has_changed(path, self._own["since"]))

    def _writes(self, path: str) -> bool:
        return self._group.leads or self._is_apart

    def _begins_again(self) -> bool:
        """A resumed trainer replays nothing, but starts its callbacks anew."""
        return self._run.has_trainer and not self._membership.has_arrived()

    def await_turn(self, path: str, is_model: bool) -> None:
        """After each epoch a script may add to its log, and then save. If a
        worker waited there, it would begin to save when the lead is done."""
        if self._is_script() and not (is_model or self._replays
                                      or self._following.has_seen(path)):
            self._following.let_lead_go_first(path)
        super().await_turn(path, is_model)

    def _describe_rule(self) -> tuple[int, ...]:
        """A worker that has left may have taken a link with it that this one
        needs."""
        return self.is_draft(), self._begins_again(), self._group.n_departures

    def _count_steps(self) -> int:
        return self._group.count_steps()

    def _find_first_unseen(self) -> int:
        """A script that knows of other workers may read what the lead saves.
        """
        return sys.maxsize

    def _warn(self, text: str) -> None:
        self._group.warn(text)

    # ---- the events ----

    def on_join(self) -> None:
        view.follow(self)
        self._begin_drafting()

    def on_epoch(self, what: Epoch) -> None:
        self._switch()

    def on_backward(self, coming: Pass, losses: Any) -> None:
        self._switch()

    def on_replay(self, is_on: bool) -> None:
        self._replays = is_on
        self._switch()

    def on_lead_part(self, is_run: bool) -> None:
        if not (is_run or self._run.has_trainer):
            self.on_skipped_save()

    def on_skipped_save(self) -> None:
        self._skipped_at = self._group.count_steps()

    def note_last_lines(self) -> None:
        """They begin. A resume of the finished run repeats them."""

    def on_save(self, state: dict[str, Any]) -> None:
        """A replay does not write again what a log has in its buffer now."""
        view.drafts.flush()

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        self._switch()

    # ---- a new lead ----

    def on_false_successor(self, doubt: Callable[[], None]) -> None:
        self._fresh.clear()
        with view.plain():
            if self._home and (self._membership.is_founder
                               and self._list_unsaved()):
                doubt()

    def _list_unsaved(self) -> list[str]:
        """The drafts that the user may lack: those of this step, and all if
        the lost lead's files are out of reach."""
        self._begin_step()
        paths = [x for path, mode in list(self._fresh.items())
                 if "w" in mode or "x" in mode
                 or "a" in mode and not os.path.lexists(path)
                 for x in view.drafts.list_paths(path)]
        return paths + [x for x in view.drafts.list_paths()
                        if self._is_elsewhere()
                        and not has_changed(x, self._own["since"])]

    def _take_over(self) -> None:
        """The drafts of a worker that has missed steps may be false."""
        if not (self._has_joined and self._home):
            return
        group = self._group
        if group.has_lost_lead:
            with view.plain():
                unsaved = self._list_unsaved()
                doubted = {x for _, x in view.drafts.list_open()}.union(
                    x for x, mode in self._fresh.items()
                    if mode.strip("d")
                    and os.path.lexists(view.drafts.find(x)))
                doubted = set(filter(view.drafts.covers, doubted))
            if self._membership.is_founder:
                self._publish(unsaved)
                doubted -= set(unsaved)
                with view.plain(), self._files.unwatched():
                    for path, mode in list(self._fresh.items()):
                        if not (mode or self._replays):
                            view.drafts.publish_removal(path)
            if doubted:
                self._tell_gap("what the lost lead had not yet written to "
                               + ", ".join(f'"{os.path.basename(x)}"'
                                           for x in sorted(doubted)[:3]))
            if self._skipped_at == group.count_steps():
                self._tell_gap("what the lost lead may not have saved after "
                               f"step {group.count_steps()}")
        self._switch()
        self._tell_places(group.has_lost_lead)

    def _tell_gap(self, what: str) -> None:
        """A worse finding would hide it in the verdict, so it also warns."""
        self._group.judge(_abi.REPORT_SAME, what)
        super()._tell_gap(what)
