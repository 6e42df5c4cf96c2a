# SPDX-License-Identifier: Apache-2.0
"""The protection of files in any run in lockstep."""
from __future__ import annotations

from typing import Any, Callable

from .. import _advice, _process
from .._client.whereabouts import name_error
from .._error import exit_now
from .._group.events import Epoch, Listener
from .._group.passes import Pass
from .._lockstep.run import LockstepRun
from .._patch import names
from . import audit, logs, tracing
from .files import Files
from .following import Following
from .loop_end import LoopEnd
from .outermost import Outermost
from .overtime import limit_overtime
from .results.folders import EachFolder, OneFolder
from .results.start import view
from .trial import Trial


class Protection(Listener):
    """Passes each event on to the parts that need it."""

    def __init__(self, run: LockstepRun) -> None:
        self._run = run
        self._group, self._membership = run.group, run.membership
        self.files = Files(run.group)
        owner = None if run.rows else run
        self.following = Following(run.group, run.epochs, run.passes,
                                   run.membership, self.files, run.ending,
                                   owner)
        kind = OneFolder if _advice.is_unchanged() else EachFolder
        self.results = kind(run, self.files, self.following)
        self._loop_end = LoopEnd(run.group, run.epochs,
                                 run.membership.last_lines, owner)
        self._outermost = Outermost(self.results.note_last_lines)
        names.on_undo(self.files.claims.release)
        names.on_undo(tracing.unwatch_lines)

    def list_listeners(self) -> list[Listener]:
        trial = [Trial(self._run)] if _process.is_trial() else []
        return [self.results, self, *trial]

    def on_join(self) -> None:
        self.files.watch()
        if not self._run.keeps_objects:
            self.files.keep_earlier(self._membership.is_founder,
                                    self._membership.is_misled)
        self.following.watch()

    def on_epoch(self, what: Epoch) -> None:
        logs.settle(self._run.group.warn)
        self.following.note_epoch(what)
        self._loop_end.note_epoch(what)
        if what.has_steps_ahead:
            self._outermost.unwatch()

    def on_backward(self, coming: Pass, losses: Any) -> None:
        self._outermost.unwatch()

    def watch_loop(self, tell: Callable[[bool], None]) -> bool:
        return self._outermost.watch(tell)

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        if state["final"]:
            self._loop_end.watch_writes()
        if self._group.is_over and not self._group.goes_on:
            limit_overtime()

    def on_lead_part(self, is_run: bool) -> None:
        if not is_run:
            self.following.note_skipped()
        elif not self._run.has_trainer:  # which follows the lead
            self.files.note_evaluation()

    def on_turn(self) -> None:
        self.following.await_lead()

    def is_temporary(self, path: str) -> bool:
        return view.is_temporary(path)

    def is_after_training(self, error: BaseException) -> bool:
        return (self.following.is_after_training()
                and not self._loop_end.is_from_loop(error))

    def on_exit(self, error: BaseException | None) -> None:
        if error is None:
            audit.unwatch_events()
            return
        if isinstance(error, Exception):
            self._blame_files(error)
        if self._loop_end.is_behind(error):
            self._run.ending.save_work()

    def _blame_files(self, error: Exception) -> None:
        group = self._group
        if self.following.await_lead():
            group.warn(
                f"{name_error(error)} has ended this worker after the "
                "training: if it needs a file of the lead worker, "
                f"{_advice.leave_to_lead()}")
            exit_now(0, "ebsp: the lead worker has run the rest of the script")
        if group.size > 1 and (clash := _advice.explain_clash(error)):
            group.warn(clash)


def make_listeners(run: LockstepRun) -> list[Listener]:
    return Protection(run).list_listeners()
