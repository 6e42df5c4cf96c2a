# SPDX-License-Identifier: Apache-2.0
"""What a worker does in each turn of the script's loop.

A *turn* is what one worker computes as a whole: a mini-batch in lockstep, and
a step where steps are dealt.
"""
from __future__ import annotations

import abc
import contextlib
import enum
from functools import partial
from typing import Any, Callable, ContextManager, NamedTuple

from torch import Tensor
from torch.nn import Module

from .calls import Calls
from .parts import take_scaler

# Every worker computes the turns before this one, to learn their calls.
FIRST_SKIPPED = 3
# After so many turns a new one is kept, so that the metrics which the script
# counts from it follow the training.
_RENEWAL = 32


class Role(enum.Enum):
    COMPUTES = enum.auto()  # the whole turn, or its rows of each call
    LEARNS = enum.auto()  # from a forward pass that does not count
    SKIPS = enum.auto()


class Backward(NamedTuple):
    """A backward pass that the script has asked for."""

    compute: partial[None]
    losses: Any
    retains_graph: bool
    scaler: Any
    scale: float  # by which that has multiplied the losses


class Loop(abc.ABC):
    """See calls.Owner."""

    def __init__(self, is_training: Callable[[], bool]) -> None:
        self._is_training, self._was_training = is_training, False
        self.calls = Calls(self)
        self._kept = 0  # the turn whose values are cached
        self._scales: dict[Any, float] = {}  # of this step, by scaler

        # These describe the turn in hand.
        self.role = Role.LEARNS
        self.keeps = False  # its values are cached for later ones
        self.n_passes = 0

    def _begin_turn(self, number: int, role: Role, losses: list[Any] | None,
                    learns: bool, may_keep: bool) -> None:
        """A skipped turn shows these `losses` to the script."""
        is_due = self.calls.has_missed or number >= self._kept + _RENEWAL
        self.role = role
        self.keeps = may_keep and (learns or role is Role.COMPUTES and is_due)
        self._kept = number if self.keeps else self._kept
        self.calls.begin_batch(role is Role.SKIPS, self.keeps, losses)

    def _forget_scales(self) -> None:
        """A scale changes only after a step, and reading it waits for the
        device."""
        self._scales.clear()

    def backward(self, compute: partial[None], losses: Any,
                 retains_graph: bool) -> None:
        self._was_training = self._is_training()
        self.n_passes += 1
        if (scaler := take_scaler()) and scaler not in self._scales:
            self._scales[scaler] = float(scaler.get_scale())
        scale = self._scales.get(scaler) or 1.0
        self.calls.end_forward(losses, scale)
        self._make_pass(Backward(compute, losses, retains_graph, scaler,
                                 scale))

    def _compute(self, backward: Backward) -> None:
        with self.calls.unwatched():
            backward.compute()

    def _skip(self, backward: Backward) -> None:
        self.calls.skip_backward(backward.losses, backward.retains_graph)

    def is_evaluating(self) -> bool:
        return self._was_training and not self._is_training()

    # ---- what a way to run decides ----

    @abc.abstractmethod
    def _make_pass(self, backward: Backward) -> None:
        """Computes it, or skips it."""

    @abc.abstractmethod
    def note_forward(self, rows: int) -> None: ...

    @abc.abstractmethod
    def note_evaluation(self) -> None: ...

    def note_arguments(self, tensors: list[Tensor]) -> None:
        return

    def seeded(self, number: int) -> ContextManager[None]:
        return contextlib.nullcontext()

    def watching(self, model: Module) -> ContextManager[None]:
        return contextlib.nullcontext()
