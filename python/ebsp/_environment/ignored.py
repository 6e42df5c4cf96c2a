# SPDX-License-Identifier: Apache-2.0
"""Asks git which files it ignores, as --send does."""
from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Iterable

_NONE_IGNORED = 1  # exit status of "git check-ignore"


def _run_git(folder: Path, *words: str, given: bytes = b"") -> bytes:
    try:
        git = subprocess.run(["git", "-C", folder, *words], input=given,
                             stdout=subprocess.PIPE)
    except FileNotFoundError:
        sys.exit("git is needed on this machine, to tell which files of an "
                 "editable package it ignores")
    if git.returncode not in (0, _NONE_IGNORED):
        sys.exit(f"git cannot tell which files in {folder} it ignores")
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


def find_ignored(files: Iterable[Path], projects: set[Path]) -> set[Path]:
    """Outside of a repository the rules of the outermost of `projects` hold.
    A link counts as its target, and as itself if it leads out of its project.
    """
    def find_top(file: Path) -> Path:
        return next((x for x in file.parents if (x / ".git").exists()), None
                    ) or min(projects.intersection(file.parents),
                             default=file.parent)

    judged, by_top = {}, defaultdict(set)
    for file in files:
        tops = {find_top(x): x for x in (file.parent.resolve() / file.name,
                                         file.resolve())}
        judged[file] = tops.values()
        for top, x in tops.items():
            by_top[top].add(x)
    ignored = set().union(*(_ask(*x) for x in by_top.items()))
    return {file for file, x in judged.items() if not ignored.isdisjoint(x)}
