# SPDX-License-Identifier: Apache-2.0
"""The run that this process has joined, and the calls that refer to it."""
from __future__ import annotations

import atexit
import contextlib
import operator
import os
import sys
from typing import Sequence, SupportsFloat

from . import _abi
from ._client import Client, Entry
from ._error import Error, Lost
from ._loop import Loop
from ._worker import Worker

_loop: Loop | None = None


def is_alone() -> bool:
    return not os.environ.get("EBSP_WORKER")


def positive(name: str, value: int) -> int:
    if operator.index(value) < 1:
        raise Error(f"{name}={value}: expected at least 1")
    return operator.index(value)


def connect(entries: Sequence[Entry], epochs: int | None,
            **start: int) -> Client:
    if _loop is not None:
        raise Error(f"process {os.getpid()} has joined already")
    if not any(entry.kind == _abi.TENSOR_TRAINED for entry in entries):
        raise Error("the model has no parameter to train")
    if epochs is not None:
        start["epochs"] = positive("epochs", epochs)
    return Client(entries, **start)


def enter(loop: Loop) -> Loop:
    global _loop
    _loop = loop
    atexit.register(_leave, loop, os.getpid())
    return loop


def _leave(loop: Loop, pid: int) -> None:
    if os.getpid() != pid:
        return
    error = getattr(sys, "last_value", None)
    # After an exception other workers repeat what this one has not pushed.
    if error is None:
        with contextlib.suppress(Lost):
            loop.worker.leave()
    elif isinstance(error, StopIteration) or (
            loop.is_empty
            and isinstance(error, (ZeroDivisionError, NameError))):
        print("ebsp: a worker gets only some mini-batches of an epoch, and "
              "none of one that is done; see THE LOOP in ebsp-python(7)",
              file=sys.stderr)


def rank() -> int:
    """The number of this worker, from 0."""
    return 0 if is_alone() else int(os.environ["EBSP_RANK"])


def workers() -> int:
    """The number of workers that the run has begun with."""
    return 1 if is_alone() else int(os.environ["EBSP_WORKERS"])


def over() -> bool:
    """Whether the run has ended. Alone it never does."""
    return _loop is not None and _loop.worker.is_over


def evaluates() -> bool:
    """Whether this process should evaluate and save now: it has the lowest
    rank, and the model has changed or the last epoch has ended."""
    return rank() == 0 if _loop is None else _loop.evaluates()


def tell(**numbers: SupportsFloat) -> None:
    """Records test_accuracy (0 to 1), test_loss, train_loss or any other."""
    if worker := _joined("tell"):
        worker.tell({name: float(x) for name, x in numbers.items()})


def step() -> None:
    """Pushes what the parameters have moved by, and takes those of the run."""
    if worker := _joined("step"):
        if worker.client.start.optimizer != _abi.OPTIMIZER_OWN:
            raise Error("ebsp.join was given an optimizer, whose step() is "
                        "the exchange: leave out ebsp.step()")
        worker.count_local_step()


def _joined(call: str) -> Worker | None:
    if _loop is not None:
        return _loop.worker
    if is_alone():
        return None
    raise Error(f"ebsp.{call} comes after ebsp.join")
