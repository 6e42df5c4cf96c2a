# SPDX-License-Identifier: Apache-2.0
"""What holds for the files of a script from its join on, however the run
shares its work: the drafts, and the one folder that has the results."""
from __future__ import annotations

import contextlib
import importlib
import os
import socket
import sys
import threading
import time
from typing import Any, Callable, ContextManager

from ..._patch import names
from ..._process import has_left_training, is_trial, tells_workers_apart
from ..claims import is_on_local_disk
from . import scratch, twins
from .caches import is_below
from .reports import TICK
from .start import start, view

_MOST_KEPT = 1000  # drafts of earlier steps whose sizes are added up


def _describe_home() -> dict[str, Any]:
    """Where this worker would put the results."""
    host, folder = socket.gethostname(), scratch.START
    return {"host": host, "folder": folder, "since": time.time() - TICK,
            "identity": twins.identify(folder)
            + host * is_on_local_disk(folder),
            "names": twins.describe(
                () if has_left_training() else start.list_named()),
            "files": twins.describe_files(
                [] if has_left_training() else start.list_named_files())}


def has_changed(path: str, since: float) -> bool:
    with contextlib.suppress(OSError):
        return os.lstat(path).st_ctime >= since
    return False


class Drafting:
    """A part of a view.Rule."""

    def __init__(self, unwatched: Callable[[], ContextManager[None]]
                 = contextlib.nullcontext) -> None:
        """`unwatched` encloses the changes to files that ebsp makes itself."""
        self._unwatched, self._pid = unwatched, os.getpid()
        self._is_apart = tells_workers_apart()
        self._has_joined = False
        self._switched: tuple[int, ...] = ()
        with view.plain():
            self._own = _describe_home()
        self._home: dict[str, Any] = {}  # that of the results so far
        self._strays: dict[str, str] = {}  # twins that are not merged
        self._step = -1  # of the last change
        self._fresh: dict[str, str] = {}  # the modes of that step's drafts
        self._older: list[str] = []  # the drafts of the steps before it
        with names.until(None):
            with contextlib.suppress(ImportError):
                importlib.import_module("safetensors")
            view.wrap()

    # ---- what a way to run decides ----

    def is_draft(self, path: str = "") -> bool:
        """Without a path it answers for the files that stay open."""
        raise NotImplementedError

    def await_turn(self, path: str, is_model: bool) -> None:
        if self._is_script():
            self._switch()
        self._follow()

    def _count_steps(self) -> int:
        raise NotImplementedError

    def _find_first_unseen(self) -> int:
        """The script sees what the run has made before this step."""
        return self._count_steps()

    def _warn(self, text: str) -> None:
        raise NotImplementedError

    def _describe_rule(self) -> tuple[int, ...]:
        """Open files and links are renewed when the result changes."""
        return (self.is_draft(),)

    def _tell_gap(self, what: str) -> None:
        self._warn(f"the results of the run lack {what}")

    # ---- what the script sees ----

    def _follow(self) -> None:
        """A script that asks for its rank may wait for the lead's files, and
        a fork does not learn of the steps."""
        start.found.follow(
            sys.maxsize if self._is_apart or self._pid != os.getpid()
            else self._find_first_unseen())

    def note_look(self, name: str, reads: bool) -> None:
        self._follow()

    def lags(self) -> bool:
        return self._pid == os.getpid() and self.is_draft()

    def review(self, name: str, reads: bool) -> None:
        self._follow()

    # ---- drafts ----

    def _begin_drafting(self) -> None:
        self._has_joined = True
        with view.plain():
            self._follow()
        self._switch()

    def _is_script(self) -> bool:
        return (self._pid == os.getpid()
                and threading.current_thread() is threading.main_thread())

    def may_share(self, folder: str) -> bool:
        return self.is_draft() and has_changed(folder,
                                               self._home.get("since", 0))

    def note_change(self, path: str, mode: str) -> None:
        if self.is_draft(path):
            self._begin_step()
            if "w" not in self._fresh.setdefault(path, "") and mode:
                self._fresh[path] = mode
        elif mode != "d" if os.path.lexists(path) else mode:
            start.note_real_change(path, self._count_steps())

    def _begin_step(self) -> None:
        """Drafts that are open or appended to are never dropped."""
        if self._step == (step := self._count_steps()):
            return
        fresh, self._fresh, self._step = self._fresh, {}, step
        if new := [x for path, mode in fresh.items()
                   if mode in ("wb", "xb")
                   for x in view.drafts.list_paths(path)]:
            held = {path for _, path in view.drafts.list_open()}
            self._older = view.drafts.trim([
                x for x in dict.fromkeys(self._older[-_MOST_KEPT:] + new)
                if x not in held])

    def _switch(self) -> None:
        """Open files follow the rule, too."""
        if not self._has_joined or self._switched == self._describe_rule():
            return
        self._switched = self._describe_rule()
        with view.plain(), self._unwatched():
            if self.is_draft():
                view.drafts.divert(view.is_result)
            else:
                view.drafts.settle()
            scratch.set_links(twins.link(view.drafts))

    def _publish(self, paths: list[str]) -> None:
        if is_trial():
            return
        with view.plain(), self._unwatched():
            view.drafts.flush()
            for path in dict.fromkeys(paths):
                if not os.path.isdir(path):
                    start.note_real_change(path, self._count_steps())
                view.drafts.publish(path)

    # ---- one folder for all ----

    def _adopt(self, home: dict[str, Any]) -> None:
        self._home = home
        with view.plain(), self._unwatched():
            start.meet()
            made = start.list_repeated()
            for name, leads in twins.find(self._own["names"],
                                          home["names"]).items():
                if not self._merge(name, leads, home["names"][leads], made):
                    self._strays[name] = leads
            self._merge_files(home)

    def _merge_files(self, home: dict[str, Any]) -> None:
        """Such a file does not split the results if it stays apart. One in a
        twin shares the fate of that."""
        files, made = dict(home.get("files", ())), start.list_repeated()
        named = twins.find(self._own["names"], home["names"])
        for name, leads in twins.find_files(dict(self._own["files"]),
                                            files).items():
            if not any(is_below(name, x) for x in named):
                self._merge(name, leads, files[leads], made)

    def _merge(self, name: str, leads: str, identity: str, made: set[str]
               ) -> bool:
        """Returns False if the two are now found to stay apart."""
        drafts = view.drafts
        twin, target = (os.path.join(scratch.START, x) for x in (name, leads))
        if any(is_below(name, x) for x in self._strays) or any(
                is_below(twin, x) for x in drafts.aliases):
            return True
        if (self._is_apart or twin not in made or twins.is_chosen(name)
                or twins.identify(target) != identity):
            return False
        if (twin := drafts.resolve(twin, False)) != target:
            drafts.divert(view.is_result)
            twins.merge(drafts, twin, target, made)
            self._switched = ()
        return True

    def _is_elsewhere(self) -> bool:
        return bool(self._home["identity"] != self._own["identity"])

    def _tell_places(self, is_after_loss: bool) -> None:
        home = self._home
        for twin, target in [x for x in view.drafts.aliases.items()
                             if twins.shorten(x[0]) in self._own["names"]][:1]:
            self._warn(f'the results go on in "{twins.shorten(target)}", which'
                       f' the script now calls "{twins.shorten(twin)}"')
        if self._strays or is_after_loss and self._is_elsewhere():
            folder = os.path.join(home["folder"],
                                  min(self._strays.values(), default=""))
            self._tell_gap("the earlier lead's files, which are on "
                           f'{home["host"]} in "{folder}"')
            self._home, self._strays = self._own, {}
