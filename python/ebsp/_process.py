# SPDX-License-Identifier: Apache-2.0
"""The run that this process has joined, and the calls that refer to it."""
from __future__ import annotations

import atexit
import contextlib
import operator
import os
import sys
from typing import (Any, ContextManager, Iterable, Protocol, Sequence,
                    SupportsFloat, TypeVar)

from . import _abi
from ._client import Client, Entry
from ._error import Error
from ._grouped import Grouped
from ._script import digest_code

_T = TypeVar("_T")


class Run(Protocol):
    """A way to take part in a run. The functions of this module that have the
    same names say what the methods do."""

    def over(self) -> bool: ...
    def evaluates(self) -> bool: ...
    def tell(self, numbers: dict[str, float]) -> None: ...
    def step(self) -> None: ...
    def epoch(self) -> int: ...
    def steps(self) -> int: ...
    def position(self) -> int: ...
    def weigh(self, n: float) -> None: ...
    def sum(self, x: _T) -> _T: ...
    def mean(self, x: _T) -> _T: ...
    def gather(self, x: _T) -> _T: ...
    def share(self, rows: _T) -> _T: ...
    def no_sync(self) -> ContextManager[None]: ...
    def windows(self, loader: Iterable[Any], size: int) -> Grouped: ...

    def leave(self, error: BaseException | None) -> None:
        """The process ends, with this exception or without one."""


_run: Run | None = None
_has_told_rank = False


def is_alone() -> bool:
    return not os.environ.get("EBSP_WORKER")


def get_rank() -> int:
    return 0 if is_alone() else int(os.environ["EBSP_RANK"])


def has_told_rank() -> bool:
    """Whether the script has called `rank`. It may then leave something to one
    worker, such as saving, which no other would do in its place."""
    return _has_told_rank


def is_lockstep() -> bool:
    """Whether the policy divides mini-batches, instead of dealing them."""
    return bool(os.environ.get("EBSP_LOCKSTEP"))


def get_mini_batches() -> str:
    """The option --mini-batches of the run: "auto", "whole" or "cut"."""
    return os.environ.get("EBSP_MINI_BATCHES", "auto")


def positive(name: str, value: int) -> int:
    if operator.index(value) < 1:
        raise Error(f"{name}={value}: expected at least 1")
    return operator.index(value)


def check_reduction(reduction: str) -> None:
    if reduction not in ("mean", "sum"):
        raise Error(f'reduction="{reduction}": expected "mean" or "sum"')


def connect(entries: Sequence[Entry], epochs: int | None,
            **start: Any) -> Client:
    if _run is not None:
        raise Error(f"process {os.getpid()} has joined already")
    if not any(entry.kind == _abi.TENSOR_TRAINED for entry in entries):
        raise Error("the model has no parameter to train")
    if epochs is not None:
        start["epochs"] = positive("epochs", epochs)
    return Client(entries, code=digest_code(), **start)


def enter(run: Run) -> None:
    """From now on the functions of this module refer to `run`."""
    global _run
    _run = run
    os.environ.pop("EBSP_HOOK", None)  # so that no child joins by itself
    atexit.register(_leave, run, os.getpid())


def current() -> Run | None:
    return _run


def _leave(run: Run, pid: int) -> None:
    if os.getpid() == pid:  # and not a process of a loader
        run.leave(getattr(sys, "last_value", None))


def rank() -> int:
    """The number of this worker, from 0."""
    global _has_told_rank
    _has_told_rank = True
    return get_rank()


def workers() -> int:
    """The number of workers that the run has begun with."""
    return 1 if is_alone() else int(os.environ["EBSP_WORKERS"])


def over() -> bool:
    """Whether the run has ended. Alone it never does."""
    return _run is not None and _run.over()


def evaluates() -> bool:
    """Whether this process should evaluate and save now: it has the lowest
    rank, and the model has changed or the last epoch has ended."""
    return get_rank() == 0 if _run is None else _run.evaluates()


def tell(**numbers: SupportsFloat) -> None:
    """Records test_accuracy (0 to 1), test_loss, train_loss or any other."""
    if run := _joined("tell"):
        run.tell({name: float(x) for name, x in numbers.items()})


def step() -> None:
    """Pushes what the parameters have moved by, and takes those of the run."""
    if run := _joined("step"):
        run.step()


def epoch() -> int:
    """The epoch that the run is in, from 0. Alone it is always 0."""
    return run.epoch() if (run := _joined("epoch")) else 0


def steps() -> int:
    """The steps that the run has taken. Alone it is always 0."""
    return run.steps() if (run := _joined("steps")) else 0


def position() -> int:
    """The number at which a count of this epoch's mini-batches goes on. Alone
    it is always 0."""
    return run.position() if (run := _joined("position")) else 0


def weigh(n: SupportsFloat) -> None:
    """Says that the loss of the next backward pass is a mean over `n` things,
    such as tokens, and not over its samples."""
    if run := _joined("weigh"):
        run.weigh(float(n))


def sum(x: _T) -> _T:
    """The sum of `x` over the workers."""
    return run.sum(x) if (run := _joined("sum")) else x


def mean(x: _T) -> _T:
    """The mean of `x` over the workers, each weighed by its samples since the
    last call."""
    return run.mean(x) if (run := _joined("mean")) else x


def gather(x: _T) -> _T:
    """The rows that `x` has for the whole mini-batch, in its order. A loss on
    them gives the gradient of the script alone."""
    return run.gather(x) if (run := _joined("gather")) else x


def share(rows: _T) -> _T:
    """This worker's part of a count, a tensor or a list."""
    return run.share(rows) if (run := _joined("share")) else rows


def no_sync() -> ContextManager[None]:
    """A context in which backward passes only accumulate their gradients."""
    run = _joined("no_sync")
    return run.no_sync() if run else contextlib.nullcontext()


def windows(loader: Iterable[Any], size: int) -> Grouped:
    """Groups the mini-batches of the joined loader, `size` for each step.

        for window in ebsp.windows(loader, 14):
            opt.zero_grad()
            for x, y in window:
                (loss(model(x), y) / len(window)).backward()
            opt.step()

    In lockstep each worker gets whole mini-batches of a window, the faster
    ones more. The gradient is that of all when the inner loop has ended.
    `len(window)` counts those of all workers.
    """
    size, run = positive("size", size), _joined("windows")
    return run.windows(loader, size) if run else Grouped(loader, size)


def _joined(call: str) -> Run | None:
    if _run is None and not is_alone():
        raise Error(f"ebsp.{call} comes after ebsp.join")
    return _run
