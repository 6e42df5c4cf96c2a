# SPDX-License-Identifier: Apache-2.0
"""What a worker does when its process ends."""
from __future__ import annotations

import os
import sys
from typing import NoReturn

from .. import _abi
from .._error import is_out_of_memory
from .membership import Membership

_SKIPPED = ("this worker has come late and has skipped the epochs that were "
            "done, which are empty")


def finish(worker: Membership) -> None:
    """The script has come to its end."""
    epochs, cutter = worker.epochs, worker.group.cutter
    if worker.group.is_over:
        return
    is_early = bool(worker.state and not worker.state["final"])
    if is_early and epochs.n_skipped > 0:
        if worker.group.leads:
            worker.group.client.report(_abi.REPORT_HOPELESS)
        _exit_early()
    passes = worker.passes
    if passes.is_exhausted and passes.pending and not (
            passes.current or any(worker.replica.steps)):
        worker.group.client.report(_abi.REPORT_HOPELESS)
        _exit(1, "the script has made no backward pass: if it leaves out "
              "short mini-batches, use drop_last=True, because len(x) is "
              "this worker's share")
    worker.end_steps()
    if worker.group.is_over:
        return
    if worker.group.leads and epochs.run.drawn:
        worker.group.client.tell({"drawn_samples": epochs.run.drawn})
    if worker.group.leads and (n := cutter.n_dropped + cutter.n_orphans):
        worker.group.client.tell({"dropped_samples": n})
        worker.group.warn(f"{n} samples that lost workers had left behind "
                          "were not trained on")
    has_ended = worker.group.is_active and worker.end()
    if not (has_ended or worker.group.is_over) and epochs.n_skipped > 0:
        _exit_early()


def explain(worker: Membership, error: BaseException) -> None:
    """The script has raised an exception."""
    is_empty = isinstance(error, (StopIteration, ZeroDivisionError, NameError))
    if is_out_of_memory(error):
        cuts = [*worker.passes.pending, worker.passes.current]
        worker.group.client.report(
            _abi.REPORT_NO_MEMORY,
            samples=max((len(cut.own) for cut in cuts if cut), default=0))
    elif is_empty and worker.group.is_over:
        _exit(0, "the run was stopped, so the loader is empty")
    elif is_empty and worker.epochs.n_skipped > 0 and not worker.is_live:
        print(f"ebsp: {_SKIPPED}; `for epoch in range(ebsp.epoch(), E)` "
              "leaves them out", file=sys.stderr)


def _exit(status: int, text: str) -> NoReturn:
    """The process is ending already, and only this can change its status."""
    sys.stdout.flush()
    print(f"ebsp: {text}", file=sys.stderr, flush=True)
    os._exit(status)


def _exit_early() -> NoReturn:
    _exit(1, f"the script has ended with epochs untrained: {_SKIPPED}; if it "
          "begins at an epoch of its own, or stops early there, write "
          "`for epoch in range(ebsp.epoch(), E)`, and put what decides about "
          "the stop into a dictionary that keep= names")
