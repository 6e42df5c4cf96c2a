# SPDX-License-Identifier: Apache-2.0
"""The way from one training of a script to its next.

Each training has a LockstepRun of its own. No script says which training is
its last, so one lasts until the next begins or the process ends.
"""
from __future__ import annotations

import contextlib
import gc
from typing import Iterator

from .. import _process
from .._error import Error
from .._patch import names, python
from .run import LockstepRun


@contextlib.contextmanager
def of_trainer() -> Iterator[None]:
    """In this context a trainer joins once, and trains."""
    end_previous()
    _process.note_trainer(is_at_work=True)
    try:
        yield
    finally:
        _process.note_trainer(is_at_work=False)


def end_previous() -> None:
    """Comes before a training begins. Afterwards ebsp holds nothing of the
    one before, so that the script can free its model."""
    run = _process.current()
    if isinstance(run, LockstepRun):
        if _process.is_in_trainer():
            raise Error("the script begins a training inside another: choose "
                        "one by calling ebsp.join; see JOINING in "
                        "ebsp-python(7)")
        run.end_training()
        _process.leave_training(run.group.leads, run.group.has_journal)
        names.undo()
        del run
        with python.thawed():
            gc.collect()  # the parts of a run refer to each other
