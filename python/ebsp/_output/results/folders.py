# SPDX-License-Identifier: Apache-2.0
"""Which folders get the results of a script in lockstep."""
from __future__ import annotations

from typing import Any

from ..._process import has_left_training
from ..._script import name_line
from ..claims import is_on_local_disk
from . import scratch
from .start import view
from .training import Results


class OneFolder(Results):
    """An unchanged script leaves one set of results, in the lead's folder."""

    _has_neighbour = True  # a successor can go on in the same folder

    def note_change(self, path: str, mode: str) -> None:
        super().note_change(path, mode)
        if mode not in ("", "d") and not self.is_draft(path):
            self._bind_lead()

    def on_join(self) -> None:
        view.drafts.reveal()
        if self._membership.is_founder:
            self._meet()
        super().on_join()

    def on_save(self, state: dict[str, Any]) -> None:
        super().on_save(state)
        state["results"] = self._home or self._own

    def on_load(self, state: dict[str, Any], has_members: bool) -> None:
        if not self._home:
            self._adopt(state.get("results", {**self._own, "since": 0}))
            if self._group.leads:
                self._tell_places(is_after_loss=False)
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
