# SPDX-License-Identifier: Apache-2.0
"""Learns which steps are this worker's, pushes their movements, and waits for
the steps of the others."""
from __future__ import annotations

import ctypes
import json
import math
from time import monotonic
from typing import Any, Callable

from ... import _abi
from ..._client.client import Client
from ..worker import Worker
from .copies import ReplicaWithCopies as Replica

MOST_STEPS = 2 ** 31 - 1
_SHORT_SECONDS = 0.1  # the policy waits for a worker that is back by then


class Exchange:
    """The lead passes through every step. So whatever the script does to its
    parameters between two steps, such as clamping, counts there alone."""

    def __init__(self, client: Client, replica: Replica,
                 on_order: Callable[[], None]) -> None:
        self.client, self._replica, self._on_order = client, replica, on_order
        self._worker: _Worker | None = None
        self.position = 0  # the steps that the script has ended
        self.leads = False
        self._order = 0, 0  # see tell_order
        self._number: int | None = None  # of the next own step
        self._n_before = 0
        self._notice: dict[str, Any] = {}
        self._is_fresh = False
        self._ordered_at = 0.0

    @property
    def goal(self) -> int:
        """The script skips at least the steps before this one."""
        if self._number is None:
            return int(self.client.memory.first_step)
        return self._number

    @property
    def is_own(self) -> bool:
        return self._number == self.position

    @property
    def is_over(self) -> bool:
        return bool(self._worker and self._worker.is_over)

    @property
    def n_missing(self) -> int:
        """The model lacks at least so many of the script's steps."""
        return self.position - int(self.client.order.steps_done)

    @property
    def is_repeating(self) -> bool:
        """Whether the script skips steps that were done before it came."""
        return not self._worker or self.position < self._n_before

    def read_notice(self) -> dict[str, Any]:
        """The entries that a lead has told with its last push."""
        order = self.client.order
        text = ctypes.string_at(order.notice, order.notice_size)
        return dict(json.loads(text or "{}"))

    def tell_notice(self, name: str, value: Any) -> None:
        """Sets an entry, if the notice has room for it."""
        told = {**self._notice, name: value}
        if len(text := json.dumps(told).encode()) <= _abi.MAX_NOTICE:
            self._notice, done = told, self.client.done
            done.notice, done.notice_size = text, len(text)

    def tell_order(self, epoch: int, digest: int) -> None:
        """The run fails if another worker has other samples in this epoch."""
        self._order = epoch, digest

    def enter_if_due(self) -> None:
        """Returns with the first order, if the script has come far enough."""
        if not self._worker and self.position >= self.goal:
            self._enter()

    def _enter(self) -> None:
        self._worker = _Worker(self.client, self._replica, self._take,
                               is_in_pass=self.position == 0)
        self._n_before = min(self.goal, self.client.order.steps_done)
        self._end_wait()

    def begin_step(self, usual_seconds: float) -> None:
        """The script is about to compute an own step. After a long time
        outside of its steps it first gets the newest model."""
        worker = self._worker
        if not worker or self.leads or worker.local_steps or worker.is_over:
            return
        if self.position > 0 and (monotonic() - self._ordered_at
                                  > _SHORT_SECONDS + usual_seconds):
            self.client.done.epoch_end = 0
            worker.renew_order()
            self._end_wait()
        self.client.report(_abi.REPORT_BEGINS)

    def begin_update(self) -> None:
        """An optimizer is about to make the first change of an own step."""
        assert self._worker
        if not (self.leads or self._worker.local_steps):
            self._replica.mark()

    def forgets_state(self) -> bool:
        """After a bad push the state of an optimizer may be bad, too."""
        return self._is_fresh

    def end_step(self, samples: int, loss: float, epoch_end: int) -> None:
        """Afterwards the script has the common model of the last order."""
        is_own, worker = self.is_own, self._worker
        self.position += 1
        if worker and is_own:
            self._number, self.client.done.epoch_end = None, epoch_end
            self._is_fresh = False
            worker.deliver(samples)
            worker.weigh(1)
            worker.tell({"train_loss": loss} if math.isfinite(loss) else {})
            worker.count_local_step()
            if worker.local_steps and not self._take():
                self.await_steps()
            self._end_wait()
        elif worker and self.position == 1:
            worker.read_late()
        self.enter_if_due()

    def await_steps(self) -> None:
        """Returns when the model has all steps that the script has ended."""
        worker, has_waited = self._worker, False
        while worker and not worker.is_over and (worker.local_steps
                                                 or self.n_missing > 0):
            self.client.done.epoch_end = self.position
            if has_waited:
                self.begin_update()
                worker.push_no_step()
            else:
                worker.push_rest()
            has_waited = not (has_waited or self.client.done.samples)
            worker.wait()
            self._end_wait()

    def leave(self) -> None:
        """The run ends with the lead, so that waits for the last steps."""
        if not self._worker:  # the run takes an end before that for a failure
            self._enter()
        elif self.leads or self._worker.local_steps:
            self.await_steps()

    def _take(self) -> bool:
        """Takes the number of the next own step. False if the run has given
        back the last one, whose push it has lost, or if it has none."""
        self.leads = self.client.evaluates()
        if self._number is None and (dealt := self.client.batch(*self._order)):
            if dealt[1] < self.position:
                return False
            self._number = dealt[1]
        return self._number is not None

    def _end_wait(self) -> None:
        self._ordered_at = monotonic()
        self._is_fresh |= bool(self.client.order.flags & _abi.ORDER_FRESH)
        self._on_order()


class _Worker(Worker):
    def __init__(self, client: Client, replica: Replica,
                 take: Callable[[], bool], is_in_pass: bool) -> None:
        """Autograd refuses a pass whose parameters have changed. So the first
        step starts from the script's own values."""
        self._take, self._is_in_pass = take, is_in_pass
        self._read, self._is_renewing = replica.read, False
        super().__init__(client, replica)

    def read_late(self) -> None:
        self._follow_order()

    def renew_order(self) -> None:
        """The script may have begun its forward pass."""
        self.push_rest()
        self._is_renewing = True
        self.wait()
        self._is_renewing = False

    def push_no_step(self) -> None:
        """For a policy that holds the others' steps until this worker pushes.
        """
        self._replica.write_movement(1)
        self._push(samples=1)

    def _receive_order(self) -> None:
        """The push still has the last movement, if the run needs it again."""
        client = self.client
        client.wait()
        while not (client.order.flags & _abi.ORDER_OVER or self._take()):
            client.push()
            client.wait()

    def _read_parameters(self) -> None:
        if not self._is_in_pass:
            self._read(self.client.order.params, self._is_renewing)
        self._is_in_pass = False
