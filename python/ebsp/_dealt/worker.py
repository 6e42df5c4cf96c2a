# SPDX-License-Identifier: Apache-2.0
"""The exchange: turns the program's steps into pushes, and follows orders."""
from __future__ import annotations

import math
import sys
from time import monotonic_ns
from typing import Callable, Protocol

from .. import _abi
from .._client.client import Client
from .._error import Error
from .watch import StepWatch


class Replica(Protocol):
    """The program's copy of the model."""

    def read(self, address: int) -> None:
        """Takes the values of the vector at `address`."""

    def find_change(self, address: int) -> str | None:
        """Names a parameter that differs from the vector beyond rounding."""

    def write_values(self) -> None:
        """Puts the values into the push."""

    def mark(self) -> None:
        """Remembers the values as the start of a movement."""

    def write_movement(self, factor: float) -> None:
        """Puts the movement since `mark`, times `factor`, into the push."""


class Worker:
    """Accounts for what the program has done since its last order."""

    def __init__(self, client: Client, replica: Replica) -> None:
        """Returns when all workers have joined."""
        self.client = client
        self._replica = replica
        self.watch = StepWatch()
        self.on_step: list[Callable[[], None]] = []  # before it is pushed
        # These get the number of steps of all workers after each step.
        self.on_progress: list[Callable[[int], None]] = []

        self.is_over = False
        self.is_local = False  # the order asks for steps of the program
        self.local_steps = 0
        self.samples = 0  # that the loop has got so far
        self.data_ns = 0  # that the loop has waited for mini-batches
        self.has_asked_place = False  # for the run's epoch or steps
        self._weight = 0.0  # that the script has given since the last push
        self._sizes: list[int] = []  # of the mini-batches that it has got
        self._last_is_unused = False
        self._losses: list[float] = []
        self._ordered_ns = 0

        replica.write_values()
        self.exchange()
        self.is_late: bool = client.order.version > 0  # the run was under way

    def deliver(self, samples: int) -> None:
        """Counts a mini-batch that the loop gets."""
        self._sizes.append(samples)
        self.samples += samples
        self._last_is_unused = True

    def use_last(self) -> None:
        """The loop has stepped, or has come back for the next mini-batch."""
        if self._last_is_unused:
            self.watch.count_batch()
        self._last_is_unused = False

    def take_back(self) -> bool:
        """Uncounts the last mini-batch if the loop has not used it."""
        if not self._last_is_unused:
            return False
        self.samples -= self._sizes.pop()
        self._last_is_unused = False
        return True

    def tell(self, numbers: dict[str, float]) -> None:
        if "train_loss" in numbers and not self.is_over:
            self._losses.append(numbers.pop("train_loss"))
        if numbers:
            self.client.tell(numbers)

    def weigh(self, n: float) -> None:
        if not 0 <= n < math.inf:
            raise Error(f"ebsp.weigh({n:g}): expected a count")
        # To the library a weight of 0 means that there is none.
        self._weight += n or sys.float_info.epsilon

    def check_stepped(self) -> None:
        """Fails if the loop trains a model that the run never hears of."""
        if self.watch.has_never_stepped() and (
                name := self._replica.find_change(self.client.order.params)):
            raise Error(f'"{name}" has changed, but an epoch has passed '
                        "without a step, so the run has learned nothing: call "
                        "ebsp.step() after each update, or step the optimizer "
                        "that ebsp.join was given")

    def begin_step(self) -> None:
        if not self._sizes:
            raise Error("a step without a new mini-batch: take one from what "
                        "ebsp.join has returned before each step. A loop that "
                        "reads ahead, as a prefetcher does, or that steps "
                        "twice on a mini-batch needs ebsp run -p balance")
        self.use_last()
        self.watch.count_step()
        for listener in self.on_step:
            listener()

    def count_local_step(self) -> None:
        """The program has moved its parameters itself."""
        order = self.client.order
        if self.is_over:
            self._replica.read(order.params)
            return
        self.begin_step()
        self.local_steps += 1
        if (self.local_steps >= order.steps
                or 0 < order.limit_ns <= monotonic_ns() - self._ordered_ns):
            self.push_rest()
            self.wait()
        else:
            self._tell_progress(order.steps_done + self.local_steps)

    def exchange(self) -> None:
        """Pushes what the replica has written, and follows the next order."""
        self._push(sum(self._sizes))
        self.wait()

    def push_rest(self) -> None:
        """Pushes the movement of local steps. Without any, the mini-batches
        since the last push count as done."""
        if self.local_steps == 0:
            self._push(samples=0)
            return
        # A joined optimizer has had the factor in its learning rate.
        is_own = self.client.start.optimizer == _abi.OPTIMIZER_OWN
        self._replica.write_movement(
            self.client.order.lr_factor if is_own else 1.0)
        self._push(sum(self._sizes))

    def wait(self) -> None:
        """Waits for an order and prepares the replica for it."""
        self._receive_order()
        self._follow_order()

    def _receive_order(self) -> None:
        self.client.wait()

    def _read_parameters(self) -> None:
        self._replica.read(self.client.order.params)

    def _follow_order(self) -> None:
        order = self.client.order
        self.is_over = bool(order.flags & _abi.ORDER_OVER)
        self.is_local = (bool(order.flags & _abi.ORDER_LOCAL)
                         and not self.is_over)
        if self.is_over or not order.flags & _abi.ORDER_KEEP:
            self._read_parameters()
        if self.is_local:
            self._replica.mark()
            self._ordered_ns = monotonic_ns()
        self._tell_progress(order.steps_done)

    def leave(self) -> None:
        """Reports the last work of a program that ends."""
        self.take_back()
        if self._sizes:
            self.push_rest()
        self.watch.check(is_last=True)

    def _tell_progress(self, steps: int) -> None:
        for listener in self.on_progress:
            listener(steps)

    def _push(self, samples: int) -> None:
        done, losses = self.client.done, self._losses
        done.batches, done.samples = len(self._sizes), samples
        done.steps, done.data_ns = self.local_steps, self.data_ns
        done.weight, self._weight = self._weight, 0.0
        done.has_loss = bool(losses)
        done.loss = sum(losses) / len(losses) if losses else 0.0
        self.client.push()
        self._sizes.clear()
        losses.clear()
        self.local_steps = self.data_ns = 0
