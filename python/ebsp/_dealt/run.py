# SPDX-License-Identifier: Apache-2.0
"""A run in which each worker is dealt whole mini-batches."""
from __future__ import annotations

import contextlib
import sys
from typing import Any, ContextManager, Iterable, NoReturn, TypeVar, cast

from .. import _abi, _guards
from .._client import whereabouts
from .._error import Error, Lost, warn
from .._interface import Grouped
from .._output.earlier import EarlierModels
from .loop import Loop
from .means import Means

_T = TypeVar("_T")


def needs_balance(what: str) -> NoReturn:
    raise Error(f"{what} needs a run in which all workers take every step: "
                "use ebsp run -p balance")


class DealtRun:
    """See _interface.Run."""

    def __init__(self, loop: Loop) -> None:
        self._loop = loop
        self._worker = loop.worker
        self._means = Means(loop)
        self.earlier = EarlierModels(loop.worker.is_late, warn, "let it save "
                                     "and load its best result, too")
        if _guards.is_on("_output"):
            self.earlier.watch_events()
        whereabouts.watch(loop.worker.client, loop.is_between_epochs)

    def over(self) -> bool:
        return self._worker.is_over

    def evaluates(self) -> bool:
        if evaluates := self._loop.evaluates():
            self.earlier.extend()
        return evaluates

    def tell(self, numbers: dict[str, float]) -> None:
        self._worker.tell(numbers)

    def step(self) -> None:
        if self._worker.client.start.optimizer != _abi.OPTIMIZER_OWN:
            raise Error("ebsp.join was given an optimizer, whose step() sends "
                        "the gradients: leave out ebsp.step()")
        self._worker.count_local_step()

    def epoch(self) -> int:
        self._worker.has_asked_place = True
        return self._loop.find_epoch()

    def steps(self) -> int:
        worker = self._worker
        worker.has_asked_place = True
        return int(worker.client.order.steps_each) + worker.local_steps

    def position(self) -> int:
        """A worker counts only the mini-batches that it gets itself."""
        return 0

    def weigh(self, n: float) -> None:
        self._worker.weigh(n)

    def sum(self, x: _T) -> _T:
        needs_balance("ebsp.sum")

    def mean(self, x: _T) -> _T:
        return cast(_T, self._means.mean(x, caller=sys._getframe(2)))

    def gather(self, x: _T) -> _T:
        """A dealt mini-batch is whole."""
        return x

    def share(self, rows: _T) -> _T:
        needs_balance("ebsp.share")

    def no_sync(self) -> ContextManager[None]:
        """Only a step exchanges anything, so there is nothing to hold back."""
        return contextlib.nullcontext()

    def windows(self, loader: Iterable[Any], size: int) -> Grouped:
        """A worker steps after so many mini-batches of its own."""
        return Grouped(loader, size)

    def leave(self, error: BaseException | None) -> None:
        # After an exception other workers repeat what this one has not pushed.
        if error is None:
            with contextlib.suppress(Lost):
                self._worker.leave()
            self._loop.check_end()
        elif type(error) is Error:  # a replacement would break the same rule
            with contextlib.suppress(Error):
                self._worker.client.report(_abi.REPORT_HOPELESS)
        elif isinstance(error, StopIteration) or (
                self._loop.is_empty
                and isinstance(error, (ZeroDivisionError, NameError))):
            print("ebsp: a worker gets only some mini-batches of an epoch, "
                  "and none of one that is done; see OTHER POLICIES in "
                  "ebsp-python(7)", file=sys.stderr)
