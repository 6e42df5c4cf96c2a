# SPDX-License-Identifier: Apache-2.0
"""The loop rules: what an iteration gets, and when an epoch ends."""
from __future__ import annotations

from time import monotonic_ns
from typing import Any, Iterator

from .. import _abi
from .._error import Error, exit_now, warn
from .._process import is_replacement
from .sources import Source
from .worker import Worker

# After the run, more empty epochs than this come from a loop without an end.
_MAX_DRY_EPOCHS = 100_000


class Loop:
    """An iteration that ends by itself ends an epoch. After one that was left,
    the next goes on in the same epoch."""

    def __init__(self, worker: Worker, source: Source) -> None:
        self.worker = worker
        self._source = source
        self._epochs: int = worker.client.start.epochs  # 0: unknown
        self.epoch = 0
        # The stream outlives a `break`, and so does what it has read ahead.
        self._stream: Iterator[tuple[Any, int]] | None = None
        self._turn: object = None  # the iteration that has read last
        self._evaluated: int = worker.client.order.version
        self._is_evaluating = False
        self._dry_epochs = 0
        self._has_begun = False
        self._has_yielded = False
        self._is_peek = False  # the last iteration has yielded just once
        self._skipped = 0  # epochs that were done before this worker came
        self.is_empty = False  # the last iteration has yielded nothing

    def __len__(self) -> int:
        """The mini-batches of an epoch, of all workers together."""
        if not self.worker.client.start.batches:
            raise TypeError("a worker's own data have no length")
        return int(self.worker.client.start.batches)

    def __iter__(self) -> Iterator[Any]:
        me, epoch = object(), self.epoch
        self._is_evaluating = False
        if self.is_between_epochs():
            self.worker.check_stepped()
        self.worker.watch.check()
        self._check_epoch()
        self._check_place()
        self.is_empty = self._has_begun = True
        is_first = True
        while self.epoch == epoch:
            if self._turn is me:
                self.worker.use_last()
            elif self.worker.take_back():
                self._check_peek()
                self._source.put_back()
                self._stream = None
            self._turn = me

            if not self.worker.is_over and (item := self._read()):
                batch, size = item
                self.worker.deliver(size)
                self.is_empty, self._has_yielded = False, True
                self._is_peek, is_first = is_first, False
                yield batch
            elif not self.worker.is_over and epoch + 1 == self._epochs:
                self.worker.check_stepped()
                # Stay: a worker that fails leaves mini-batches behind.
                self.worker.push_rest()
                self.worker.wait()
            else:
                self.worker.watch.end_epoch()
                self._skipped += self.worker.is_late and not self._has_yielded
                self.epoch += 1
                self._stream = self._turn = None

    def is_between_epochs(self) -> bool:
        return self._turn is None

    def find_epoch(self) -> int:
        """Before the first iteration this moves to the epoch of the run."""
        if not self._has_begun:
            self.epoch = self._source.find_epoch()
        return self.epoch

    def check_end(self) -> None:
        """Notices a script that has skipped the epochs that were done, as this
        loop has. A script that stops early leaves any number untrained."""
        if self.worker.is_over or not self._skipped:
            return
        if is_replacement() and self._has_arrived():
            return  # its predecessor was lost after the last step
        untrained = self._epochs - self.epoch
        text = (f"the script ends in epoch {self.epoch}, and the first "
                f"{self._skipped} were empty because the run had done them: "
                'if the script skips them too, write "for epoch in '
                'range(ebsp.epoch(), epochs)" instead')
        if untrained > 0 and (not self._has_yielded
                              or abs(untrained - self._skipped) <= 1):
            self.worker.client.report(_abi.REPORT_HOPELESS)
            exit_now(1, f"ebsp.Error: {untrained} epochs are not trained: "
                     f"{text}")
        if untrained > 0 or not self._has_yielded:
            warn(text)

    def evaluates(self) -> bool:
        client = self.worker.client
        # Where the number of epochs is unknown, any may be the last one.
        is_final = self.worker.is_over and self.epoch >= self._epochs
        has_arrived = self._has_arrived()
        is_due = (is_final or has_arrived or self._is_evaluating
                  or client.order.version != self._evaluated)
        if not (is_due and client.evaluates()):
            return False
        if has_arrived and not self._is_evaluating:
            client.tell({"evaluated_epochs": self.epoch})
        if self.is_between_epochs():
            self._evaluated = client.order.version
            self._is_evaluating = True
        return True

    def _has_arrived(self) -> bool:
        """Whether a worker that came late has just passed the epochs that were
        done, in a run that does not know if they were all."""
        return (not (self._epochs or self._has_yielded) and self.epoch > 0
                and self.worker.is_late
                and self._source.find_epoch() == self.epoch)

    def _check_epoch(self) -> None:
        if self.epoch < self._epochs or not self.worker.is_over:
            return
        if self._epochs:
            warn(f"the loop goes on after the {self._epochs} epochs that "
                 "ebsp.join was given, and gets no more mini-batches: give "
                 "epochs= the number that the loop has")
        self._dry_epochs += 1
        if self._dry_epochs > _MAX_DRY_EPOCHS:
            raise Error("the run is over, but the loop is not: write "
                        '"while not ebsp.over()" in place of "while True"')

    def _check_place(self) -> None:
        worker = self.worker
        if (worker.is_late and not worker.client.start.batches
                and not (worker.has_asked_place or self._has_begun)):
            warn("this worker joins a run that is under way, but its loop "
                 "begins at the start: if the loop counts steps, write "
                 '"for step in range(ebsp.steps(), steps)"')

    def _check_peek(self) -> None:
        if self._is_peek and self.worker.client.start.batches:
            warn("next(iter(loader)) will fail in a worker that is resumed or "
                 "replaced, because epochs that are done are empty: take that "
                 "mini-batch before ebsp.join, or under torch.no_grad()")

    def _read(self) -> tuple[Any, int] | None:
        began_ns = monotonic_ns()
        stream = self._stream or self._source.read(self.epoch)
        self._stream = None  # stays so if the stream ends or raises
        item = next(stream, None)
        if item:
            self._stream = stream
        self.worker.data_ns += monotonic_ns() - began_ns
        return item
