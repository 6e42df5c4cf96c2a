# SPDX-License-Identifier: Apache-2.0
"""The learning rates of the steps that the script's optimizers take."""
from __future__ import annotations

import contextlib
import struct
from ctypes import string_at
from typing import Any, Iterator

from torch.optim import Optimizer

from ... import _abi
from ..._error import warn
from ..worker import Worker

_CHANGES_OF_A_SCHEDULE = 3  # in one iteration
_MAX_RATES = _abi.MAX_NOTICE // 8 - 1


class Rates:
    """A scheduler that follows the evaluations runs in one worker. So each
    push carries a notice with the version of its order and the rates, and the
    others step with the rates of the worker that evaluates. They use their own
    where those have changed since: then all workers run the scheduler."""

    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self.optimizers: list[Optimizer] = []
        self._stepped: list[float] = []  # the own rates of the last step
        self._changed_at = -1  # the version at which these have changed
        self._is_applied = False
        self.begin_iteration()

    def begin_iteration(self) -> None:
        self._seen: list[float] = []
        self._changes = 0  # that the script has made

    def tell(self) -> None:
        """Takes note of the rates of a step."""
        client, rates = self._worker.client, self._watch()
        if self._stepped and rates != self._stepped:
            self._changed_at = client.order.version
        self._stepped = rates
        notice = struct.pack(f"<q{len(rates)}d", client.order.version, *rates)
        client.done.notice, client.done.notice_size = notice, len(notice)

    @contextlib.contextmanager
    def applied(self, factor: float = 1.0) -> Iterator[None]:
        """Around a step. Afterwards the script has its own rates again,
        because its schedulers compute the next ones from them."""
        with contextlib.ExitStack() as restore:
            if not self._is_applied:  # an optimizer may step another one
                self._is_applied = True
                restore.callback(setattr, self, "_is_applied", False)
                self.tell()
                taken = iter(self._choose())
                for group in self._find_groups():
                    own = group["lr"]
                    rate = next(taken, float(own)) * factor
                    if rate != own:
                        restore.callback(group.__setitem__, "lr", own)
                        group["lr"] = own * 0 + rate  # a tensor stays one
            yield

    @contextlib.contextmanager
    def scheduled(self) -> Iterator[None]:
        """Around changes that follow the steps of all workers."""
        self._watch()
        yield
        self._seen = self._read()

    def _choose(self) -> list[float]:
        order, n = self._worker.client.order, len(self._stepped)
        if order.notice_size == 8 + 8 * n:
            version, *rates = struct.unpack(
                f"<q{n}d", string_at(order.notice, order.notice_size))
            if version > self._changed_at:
                return rates
        return self._stepped

    def _watch(self) -> list[float]:
        """Reads the rates, and notices a schedule that counts own steps."""
        rates, worker = self._read(), self._worker
        self._changes += bool(self._seen) and rates != self._seen
        self._seen = rates
        if (self._changes >= _CHANGES_OF_A_SCHEDULE
                and worker.client.memory.workers > 1
                and not worker.has_asked_place):
            warn("the learning rate follows the steps of this worker, which "
                 "takes only some: pass the scheduler to ebsp.join as "
                 "schedule= and make no second one, count from ebsp.steps(), "
                 "or use ebsp run -p balance")
        return rates

    def _read(self) -> list[float]:
        return [float(group["lr"])
                for group in self._find_groups()[:_MAX_RATES]]

    def _find_groups(self) -> list[dict[str, Any]]:
        return [group for opt in self.optimizers for group in opt.param_groups
                if group.get("lr") is not None]
