# SPDX-License-Identifier: Apache-2.0
"""Asks git which files it ignores, as --send does."""
from __future__ import annotations

import os
import subprocess
import tempfile
from collections import defaultdict
from functools import lru_cache
from pathlib import Path
from typing import Iterable

_NONE_IGNORED = 1  # exit status of "git check-ignore"


class Unknown(Exception):
    """git gives no answer. The text can follow "because"."""


def _run_git(folder: Path, *words: str, given: bytes = b"") -> bytes:
    try:
        git = subprocess.run(["git", "-C", folder, *words], input=given,
                             capture_output=True)
    except FileNotFoundError:
        raise Unknown("git is needed on this machine, to tell which of its "
                      "files are ignored") from None
    if git.returncode not in (0, _NONE_IGNORED):
        raise Unknown("git cannot tell which of its files are ignored ("
                      + os.fsdecode(git.stderr).partition("\n")[0] + ")")
    return git.stdout


def _ask(top: Path, files: Iterable[Path]) -> set[Path]:
    """A folder without a repository is lent an empty one."""
    given = b"".join(b"./%s\0" % bytes(x.relative_to(top)) for x in files)
    with tempfile.TemporaryDirectory() as empty:
        lent = []
        if not (top / ".git").exists():
            _run_git(top, "init", "-q", "--bare", empty)
            lent = ["--git-dir", empty, "--work-tree=."]
        names = _run_git(top, *lent, "check-ignore", "-z", "--stdin",
                         given=given)
    return {top / os.fsdecode(x) for x in names.split(b"\0") if x}


def _find_top(folder: Path, projects: set[Path]) -> Path:
    """The folder whose rules hold. That is the outermost of `projects` if no
    repository has that, or if one ignores it as a whole."""
    above = [folder, *folder.parents]
    project = min(projects.intersection(above), default=None)
    top = next((x for x in above if (x / ".git").exists()), None)
    if top and not (project and top in project.parents
                    and _ask(top, [project])):
        return top
    return project or folder


def find_ignored(files: Iterable[Path], projects: set[Path]) -> set[Path]:
    """A link counts as its target, and as itself if it leads out of its
    project."""
    find_top = lru_cache(None)(lambda folder: _find_top(folder, projects))
    judged, by_top = {}, defaultdict(set)
    for file in files:
        tops = {find_top(x.parent): x
                for x in (file.parent.resolve() / file.name, file.resolve())}
        judged[file] = tops.values()
        for top, x in tops.items():
            by_top[top].add(x)
    ignored = set().union(*(_ask(*x) for x in by_top.items()))
    return {file for file, x in judged.items() if not ignored.isdisjoint(x)}
