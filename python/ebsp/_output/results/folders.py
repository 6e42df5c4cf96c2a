# SPDX-License-Identifier: Apache-2.0
"""Which folders get the results of a script in lockstep."""
from __future__ import annotations

import sys
from os.path import basename, isfile, islink
from typing import Any

from ..._process import has_left_training
from ..._script import name_line
from ..claims import is_on_local_disk
from . import scratch
from .doubles import Doubles
from .drafting import has_changed
from .start import view
from .training import Results

_doubles = Doubles()  # a training may go on from the checkpoint of the last


class OneFolder(Results):
    """An unchanged script leaves one set of results, in the lead's folder."""

    _has_neighbour = True  # a successor can go on in the same folder

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self._reached = 0  # the last step at which the script was current
        self._repeated: dict[str, str] = {}  # the modes of drafts since then
        self._last_sizes: dict[str, int] = {}  # of logs before the last lines
        self._false: set[str] = set()  # such drafts that have no real file

    def note_change(self, path: str, mode: str) -> None:
        super().note_change(path, mode)
        if mode not in ("", "d") and not self.is_draft(path):
            self._bind_lead()
        if "a" in mode:
            _doubles.note_log(path)
        if "w" in mode or "x" in mode:
            self._false.discard(path)
            if not (self._is_current() or self._run.has_trainer):
                self._repeated[path] = mode

    # ---- a script that repeats steps ----

    def _is_current(self) -> bool:
        return not self._replays and self._membership.has_current_model()

    def _find_first_unseen(self) -> int:
        """While a script repeats steps, it sees only its own files of these.
        But it has none of those that it leaves to the lead."""
        if self._run.has_trainer:
            return sys.maxsize
        if self._is_current():
            self._reached = self._count_steps()
            return self._reached + (self._skipped_at == self._reached)
        return self._reached if self._skipped_at < 0 else sys.maxsize

    def _switch(self) -> None:
        if self._repeated and self._is_current():
            with view.plain(), self._unwatched():
                self._renew_drafts()
        super()._switch()
        self._remove_doubles()

    def _remove_doubles(self) -> None:
        if _doubles.awaited and not self.is_draft():
            with view.plain(), self._unwatched():
                _doubles.remove(view.drafts.list_positioned())

    def _renew_drafts(self) -> None:
        """The tensors that a script saves in repeated steps are not those of
        these steps. The lead has saved the true ones, and waits now."""
        drafts, since = view.drafts, self._home.get("since", 0)
        repeated, self._repeated = self._repeated, {}
        held = {path for _, path in drafts.list_open()}
        files = {x: mode for path, mode in repeated.items()
                 for x in drafts.list_paths(path) if x not in held
                 and isfile(drafts.find(x)) and not islink(drafts.find(x))}
        real = [x for x in files if isfile(x) and has_changed(x, since)]
        self._false.update(x for x in files.keys() - real if "b" in files[x])
        drafts.renew(real, copies=self.is_draft())

    def note_look(self, name: str, reads: bool) -> None:
        super().note_look(name, reads)
        if not (reads and self._is_script() and self._is_current()):
            return
        self._switch()
        path = view.drafts.resolve(name) if self._false else ""
        if path in self._false and view.drafts.covers(path):
            self._group.doubt(
                f'a worker has loaded its own "{basename(path)}" of a '
                "repeated step", "that of the lead is gone or on another "
                "machine, so compare the model with that of the script alone",
                can_check=False)

    # ---- the first members ----

    def on_join(self) -> None:
        view.drafts.reveal()
        if self._membership.is_founder:
            self._meet()
        else:
            self._merge_early()
        super().on_join()

    def _merge_early(self) -> None:
        """The run may end before this worker has caught up. Its folders stay
        until then, or compiled code would repeat its saves in the lead's."""
        with view.plain(), self._unwatched():
            if home := scratch.ask_home():
                self._merge_files(home)

    def _adopt(self, home: dict[str, Any]) -> None:
        super()._adopt(home)
        with view.plain(), self._unwatched():
            scratch.tell_home(home)

    def note_last_lines(self) -> None:
        if self._membership.is_live:
            view.drafts.flush()
            with view.plain():
                self._last_sizes = _doubles.save()

    def on_save(self, state: dict[str, Any]) -> None:
        super().on_save(state)
        self._remove_doubles()
        state["results"] = self._home or self._own
        with view.plain():
            state["logs"] = _doubles.save()
        state["logs before last lines"] = self._last_sizes

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        if not self._home:
            self._adopt(state.get("results", {**self._own, "since": 0}))
            if self._group.leads:
                self._tell_places(is_after_loss=False)
        if "left" in state:
            self._last_sizes = state.get("logs before last lines", {})
        if not has_members:
            with view.plain():
                _doubles.go_back({**state.get("logs", {}), **self._last_sizes})
        super().on_load(state, has_members)

    def _meet(self) -> None:
        """The first members learn where the lead has its results."""
        group = self._group
        homes = group.gather("the folders of the results", self._own)
        self._adopt(homes.get(group.lead, self._own))
        is_split = group.gather("the folders that differ", bool(self._strays))
        if any(is_split.values()):
            group.keep_lead()
        self._has_neighbour = len(homes) == 1 or sum(
            x["identity"] == self._own["identity"] for x in homes.values()) > 1
        with view.plain():
            if group.leads and not has_left_training():
                self._publish(view.drafts.list_paths())  # it repeats nothing
            if group.leads and any(view.is_result(x)
                                   for _, x in view.drafts.list_open()):
                self._bind_lead()

    def _bind_lead(self) -> None:
        """The lead has results, which a successor elsewhere would split."""
        self._group.keep_lead_in_folder()
        if not self._has_neighbour:
            self._group.keep_lead()


class EachFolder(Results):
    """A script that imports ebsp also leaves a copy on each other machine. The
    first worker of a folder writes it, unless the lead is there. On a network
    file system nobody knows who else has the folder, so there is no copy."""

    _is_first = False  # in its folder

    def _writes(self, path: str) -> bool:
        return super()._writes(path) or (
            self._is_first and not self._following.is_beside_lead()
            and self._membership.has_current_model()
            and (not path or is_on_local_disk(path)))

    def note_change(self, path: str, mode: str) -> None:
        super().note_change(path, mode)
        if ("a" in mode and self._run.epochs.is_inside and self._is_script()
                and not (self._group.leads or self._is_apart)):
            self._warn(f"{name_line()}: what the loop appends to this file "
                       "covers only the lead's share: to keep that of all "
                       "workers, name the file by `ebsp.rank()`")

    def on_join(self) -> None:
        """All first members have claimed their folders by now. After the end
        of the run the claims are gone."""
        is_late = not self._membership.is_founder
        self._home = {**self._own, "since": 0} if is_late else self._own
        with view.plain():
            self._is_first = is_on_local_disk(scratch.START) and not (
                self._group.is_over or any(map(self._following.is_beside,
                                               range(self._group.rank))))
        super().on_join()
