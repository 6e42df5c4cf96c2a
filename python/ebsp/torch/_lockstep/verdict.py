# SPDX-License-Identifier: Apache-2.0
"""Finds out whether the run trains what the script trains alone, and says so.

A whole mini-batch is right for any loss. Of those that are cut, each worker
examines its first ones: a trainer computes its share again in two parts, and
in a loop of the script's own the backward pass is watched. No worker waits for
another, and later passes cost nothing.
"""
from __future__ import annotations

from typing import Any, Callable

from torch import Tensor
from torch.nn import Module

from ... import _abi
from ..._lockstep.run import LockstepRun
from . import exact
from .divisors import Divisors
from .graph import Sign, Watch
from .tensors import as_list

_EXAMINED_PASSES = 3  # because one share may hide a cause by chance
_CLEAR = 10  # times rounding; a smaller difference is no reason for a warning

_WINDOWS = ("give the workers whole mini-batches, several for each step, with "
            "`for window in ebsp.windows(loader, N):`")
_ACCUMULATE = ("give the workers whole mini-batches, several for each step: "
               "set gradient_accumulation_steps of the Trainer or "
               "accumulate_grad_batches of Lightning to at least the number "
               "of workers, without `--mini-batches cut`")
_LINES = {
    Sign.DIVISOR: "call `ebsp.weigh(n)` before backward(), with the number "
                  "that the loss divides by; if it divides by the count of "
                  "all workers, multiply it by `accelerator.num_processes` "
                  "or `world_size`, read inside the loop",
    Sign.SUM: 'write `ebsp.join(..., reduction="sum")`'}


class Verdict:
    def __init__(self, run: LockstepRun, model: Module,
                 divisors: Divisors) -> None:
        self._run, self._group, self._model = run, run.group, model
        self._divisors = divisors
        self._has_failed = False  # the proof for the pass under way
        self._is_proved = False  # a trainer calls `prove` for each pass
        self._has_begun = self._has_cut = False
        self._n_examined = 0
        self._n_uses = 0  # of collectives, up to the last backward pass

    def _is_due(self) -> bool:
        """Whether to examine the pass under way."""
        cut = self._run.passes.current
        return (self._n_examined < _EXAMINED_PASSES and cut is not None
                and cut.count > 1 and not self._run.is_whole())

    def _advise(self) -> str:
        loop = self._run.loop
        return _ACCUMULATE if loop and loop.has_trainer else _WINDOWS

    def give_up(self, reason: str) -> None:
        """The loss cannot be examined, which matters only for a cut."""
        if not self._run.is_whole():
            self._group.judge(_abi.REPORT_UNCHECKED, reason)

    # ---- every backward pass ----

    def examine(self, losses: Any) -> None:
        """Comes before the pass."""
        if not self._has_begun:
            self._has_begun = True
            self._name_exceptions()
        if not (self._has_cut or self._run.is_whole()):
            self._has_cut = True
            self._examine_layers()
        if self._has_failed:
            self._explain_failure()
        n_uses, self._n_uses = self._n_uses, self._run.collectives.n_uses
        cut = self._run.passes.current
        if not self._is_proved and cut and self._is_due():
            self._n_examined += 1
            gathers = n_uses < self._n_uses
            Watch([x for x in as_list(losses) if isinstance(x, Tensor)],
                  cut.count, cut.n_rows,
                  lambda sign: self._take(sign, gathers))
            self._group.judge(_abi.REPORT_SAME)
        elif self._run.is_whole() and not self._has_cut:
            self._group.judge(_abi.REPORT_SAME)

    def _name_exceptions(self) -> None:
        """What is as with another seed draws no warning."""
        if self._group.client.memory.workers < 2:
            return
        if any(map(_drops, self._model.modules())):
            self._group.judge(_abi.REPORT_SAME,
                              "the random numbers of dropout")
        if exact.find_batch_norm(self._model):
            self._group.judge(_abi.REPORT_SAME,
                              "the running statistics of BatchNorm")

    def _examine_layers(self) -> None:
        """No worker can examine a share of one sample."""
        cut = self._run.passes.current
        if cut and max(map(len, cut.parts.values())) < 2:
            self.give_up("each share has only one sample")
        if cut and exact.find_batch_norm(self._model):
            self._group.differ("BatchNorm normalizes each share by itself",
                               self._advise())

    def _take(self, sign: Sign, gathers: bool) -> None:
        """A loss that uses a collective may be right for the whole."""
        steps = self._run.stepping
        if sign in (Sign.DIVISOR, Sign.SUM, Sign.FACTOR) and (
                steps.has_weighed or steps.is_sum):
            return
        if sign is Sign.DIVISOR and self._divisors.has_corrected:
            return
        if sign in (Sign.FACTOR, Sign.OPAQUE):
            self.give_up(sign.value)
        elif gathers:
            self.give_up("the loss gathers from all workers")
        else:
            self._group.differ(sign.value, _LINES.get(sign) or self._advise())

    # ---- trainers ----

    def leave_to_trainer(self) -> None:
        """It weighs its passes itself, which their graphs do not show."""
        self._is_proved = True

    def prove(self, measure: Callable[[], float | None]) -> None:
        """Comes before a trainer's pass. `measure` cuts the rows of that pass
        once more, so it needs no more memory than the pass itself."""
        if not self._is_due():
            return
        self._n_examined += 1
        n_calls = self._run.collectives.n_calls
        found = measure()
        if found is None:
            self.give_up("the loss cannot be computed on a part of a share")
        elif found <= 1:
            self._group.judge(_abi.REPORT_SAME)
        elif n_calls < self._run.collectives.n_calls:
            self.give_up("the loss gathers from all workers")
        elif found < _CLEAR:
            self.give_up("a cut changes the gradient by little more than "
                         "rounding")
        else:
            self._has_failed = True

    def _explain_failure(self) -> None:
        """Only the real pass shows whether ebsp corrects a divisor, which the
        proof has done without."""
        self._has_failed = False
        if self._divisors.has_corrected:
            self.give_up("ebsp corrects the divisor of a cross entropy, and "
                         "its test of the cut cannot see past that")
        else:
            self._group.differ("the loss of a mini-batch is not the mean of "
                               "the losses of its shares", _ACCUMULATE)


def _drops(module: Module) -> bool:
    """Attention and stochastic depth have rates of their own."""
    kind = type(module).__name__
    is_layer = "Drop" in kind or "Stochastic" in kind
    return module.training and any(
        type(rate) is float and rate > 0 for name, rate in vars(module).items()
        if "drop" in name or is_layer and name == "p")
