# SPDX-License-Identifier: Apache-2.0
"""Lets every process of a run begin its training with the same samples.

A script may draw random numbers while it fills a cache, and then draws others
in a process that finds this cache. So until its join the first lead notes its
generators whenever it begins to read a loader. Any other process takes them at
the same place of the script.
"""
from __future__ import annotations

import contextlib
import sys
from collections import Counter
from pathlib import Path
from typing import Any

from .. import _process, _script, _tree, _turns
from .._data.torch.generators import TorchGenerators
from .._data.torch.loaders import find_generators
from .._digest import digest
from .._error import Error
from .._generators import are_equal
from .._state.torch import dense  # noqa: F401 (it lets a tree have tensors)

_MOST_VISITS = 8  # of one place; the later ones are not those of a training

_n_visits: Counter[int] = Counter()
has_differed = False  # so the script may have made other data before that


def _find_note() -> Path | None:
    """A script that asks for its rank may seed each worker on purpose."""
    if (_process.current() or _process.has_left_training()
            or _process.tells_workers_apart()
            or not (run := _process.find_run_directory())):
        return None
    place = digest([*sys.argv[1:], *(
        _script.describe_line(frame) for frame, _ in _script.walk_callers()
        if not _script.is_library(frame))])
    _n_visits[place] += 1
    if _n_visits[place] > _MOST_VISITS:
        return None
    return Path(run, "ebsp-found", f"draws-{place:x}-{_n_visits[place]}")


def _write(note: Path, generators: TorchGenerators) -> None:
    note.parent.mkdir(exist_ok=True)
    new = note.with_suffix(".new")
    new.write_bytes(_tree.to_bytes(generators.save()))
    new.replace(note)


def _take(note: Path, generators: TorchGenerators) -> None:
    global has_differed
    if _process.get_rank() > 0:
        _turns.await_shown_worker(False, note.exists)
    states = _tree.unpack(memoryview(note.read_bytes()))
    has_differed |= not are_equal(states, generators.save())
    generators.load(states)


def align(loader: Any) -> None:
    """An iteration over this loader is about to draw its order."""
    with _script.unwatched(), contextlib.suppress(OSError, Error):
        if note := _find_note():
            generators = TorchGenerators(find_generators(loader), ())
            is_first = _process.leads() and not (_process.is_resumed()
                                                 and note.exists())
            (_write if is_first else _take)(note, generators)
