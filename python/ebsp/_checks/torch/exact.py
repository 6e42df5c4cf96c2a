# SPDX-License-Identifier: Apache-2.0
"""Has a trainer make the passes of comparison.py, before its own pass.

Each is a forward and a backward pass in training mode, so it needs the memory
that the script needs for as many samples. Of a gradient only a projection is
kept, and the run sees none of these passes.
"""
from __future__ import annotations

import contextlib
import copy
import math
from typing import Any, Callable, Iterator, NamedTuple

import torch
from torch import Tensor
from torch.nn import Module

from ... import _nested
from ..._error import is_out_of_memory
from ..._generators import Generators, are_equal
from ..._lockstep.torch.trainers import Task
from ..._objects import is_own
from ..._patch import pytorch
from ..._state.torch import rollback
from ..._sync.calls import Collectives
from ..._sync.torch.divisors import Divisors, Rehearsal
from ..._sync.torch.recorder import Recorder, project
from .. import comparison
from ..comparison import LOSS, Cause, Kind, Measured, Trial
from .conditions import Conditions, list_layers, multiply

Load = Callable[[range], Any]

# The loss is multiplied by the first of these that gives finite gradients,
# because a gradient scaler begins with a scale that may be too large.
_SCALES = 1, 2 ** -6, 2 ** -16


class Samples(NamedTuple):
    """Some rows of a mini-batch, in two parts."""

    first: range
    second: range
    load_whole: Load
    load_part: Load


class Outcome(NamedTuple):
    cause: Cause | None = None
    is_blank: bool = False  # all gradients were 0
    has_left_trace: bool = False
    # Of a BatchNorm in training mode, which is right only for its own share.
    has_second_derivative: bool = False

    @property
    def has_passed(self) -> bool:
        return not (self.cause or self.is_blank)


class _NotFinite(Exception):
    pass


class CutTest:
    """It leaves the generators and the script's objects as they were."""

    # These belong to one series of passes; see _rehearsing.
    _conditions: Conditions
    _means: Rehearsal
    _whole: Measured

    def __init__(self, own: Task, samples: Samples, generators: Generators,
                 collectives: Collectives, divisors: Divisors) -> None:
        self._pass, self._samples = own, samples
        self._generators, self._seeds = generators, generators.save()
        self._collectives, self._divisors = collectives, divisors
        self._rows = range(samples.first.start, samples.second.stop)
        self._trial = Trial(0, range(0), 0)
        self._scale: float = 1
        self._has_gathered = self._has_second_derivative = False
        # These layers compute as in an evaluation. In a run BatchNorm spans
        # the shares, or the verdict names it.
        self._still = set(filter(pytorch.is_batch_norm,
                                 list_layers(own.model)))

    def run(self) -> Outcome:
        if self._pass.is_coupled:
            return Outcome(Cause.COUPLED_SAMPLES)
        for self._scale in _SCALES:
            try:
                return self._examine()
            except _NotFinite:
                continue
            except Exception as error:  # it may rely on the size of its input
                if is_out_of_memory(error):
                    return Outcome(Cause.MEMORY)
                break
        return Outcome(Cause.GATHERS if self._has_gathered else Cause.FAILED)

    def _examine(self) -> Outcome:
        """The cut is to blame only if nothing else explains a difference."""
        outcome = self._compare()
        if outcome.cause is Cause.CARRIED_STATE:
            return outcome._replace(has_left_trace=not self._repeats())
        if not outcome.cause:
            return outcome
        if self._has_gathered and not self._repeats(answer=_distort):
            return Outcome(Cause.GATHERS)
        if not self._repeats(diverges=True):
            return Outcome(Cause.LOADING)
        if self._whole.is_noisy and (noisy := self._find_noisy_layers()):
            self._still |= noisy
            with contextlib.suppress(Exception):
                if (quiet := self._compare()).has_passed:
                    return quiet
        return outcome

    def _compare(self) -> Outcome:
        with self._rehearsing():
            self._whole = whole = self._make(Kind.WHOLE)
            found = comparison.compare(
                lambda kind: whole if kind is Kind.WHOLE else self._make(kind))
        return Outcome(found.cause, not whole.norm,
                       has_second_derivative=self._has_second_derivative)

    def _repeats(self, answer: Callable[[Any], Any] = lambda x: x,
                 diverges: bool = False) -> bool:
        """Whether the samples give their first gradient again, with this
        answer of collectives, or with other random numbers in the loader."""
        with contextlib.suppress(Exception), self._rehearsing(answer):
            return not comparison.compare_repeat(
                self._whole, self._make(Kind.WHOLE, diverges))
        return False

    def _find_noisy_layers(self) -> set[Module]:
        """The layers of libraries whose own code draws random numbers, as for
        SpecAugment. The script's layers may mix the samples with theirs."""
        found: set[Module] = set()
        inside: list[Module] = []
        seeds = self._seeds

        def note(layer: Module, inputs: Any, *output: Any) -> None:
            nonlocal seeds
            before, seeds = seeds, self._generators.save()
            if not are_equal(before, seeds):
                found.update(inside[-1:])
            inside[:] = inside[:-1] if output else [*inside, layer]

        with self._rehearsing() as stack:
            for x in list_layers(self._pass.model):
                stack.enter_context(x.register_forward_pre_hook(note))
                stack.enter_context(x.register_forward_hook(note))
            self._make(Kind.WHOLE)
        return {x for x in found if not is_own(x)
                and not getattr(x, "gradient_checkpointing", False)}

    @contextlib.contextmanager
    def _rehearsing(self, answer: Callable[[Any], Any] = lambda x: x
                    ) -> Iterator[contextlib.ExitStack]:
        """Each pass in this context sees what the earlier ones have left, so
        that state which depends on the samples shows."""
        def note_gather(x: Any) -> Any:
            self._has_gathered = True
            return answer(x)

        def hold_still(layer: Module, inputs: Any) -> None:
            layer.training = False  # eval() may do more, such as merge weights

        def note_derivative(_: Tensor) -> None:
            self._has_second_derivative |= torch.is_grad_enabled()

        def watch_output(layer: Module, inputs: Any, output: Tensor) -> None:
            if not torch.compiler.is_compiling() and output.requires_grad:
                output.register_hook(note_derivative)

        model = self._pass.model
        self._conditions = Conditions(model, lambda: self._trial)
        with contextlib.ExitStack() as stack:
            enter = stack.enter_context
            enter(self._generators.swapped(dict(self._seeds)))
            enter(rollback.rolling_back(
                [*model.modules(), *self._pass.owners]))
            enter(self._collectives.alone(note_gather))
            self._means = enter(self._divisors.rehearsing())
            enter(pytorch.offloading_compiled())
            for layer in self._still:
                enter(layer.register_forward_pre_hook(hold_still))
                if layer.training and pytorch.is_batch_norm(layer):
                    enter(layer.register_forward_hook(watch_output))
            yield stack

    def _make(self, kind: Kind, diverges: bool = False) -> Measured:
        samples, start = self._samples, self._rows.start
        part = {Kind.FIRST: samples.first,
                Kind.SECOND: samples.second}.get(kind)
        rows = part or self._rows
        self._trial = Trial(kind, range(rows.start - start, rows.stop - start),
                            len(self._rows))
        self._generators.load(self._seeds)
        if diverges:
            self._generators.diverge()
        batch = (samples.load_part if part else samples.load_whole)(rows)
        self._generators.load(self._seeds)
        recorder = _Recorder(self._pass.model, self._means, self._trial,
                             self._scale * self._conditions.factor)
        with self._conditions.applied(), recorder.recording():
            self._pass.make(self._pass.prepare(copy.deepcopy(batch)),
                            recorder.weigh)
        # A run leaves out a pass without weight, whose loss may be NaN.
        made = Measured(
            recorder.gradient if recorder.weight else {}, recorder.weight,
            self._conditions.precision,
            not are_equal(self._seeds, self._generators.save()))
        if not math.isfinite(made.norm):
            raise _NotFinite
        return made


class _Recorder(Recorder):
    """It also takes the loss of the pass, and multiplies it by `factor`."""

    def __init__(self, model: Module, means: Rehearsal, trial: Trial,
                 factor: float) -> None:
        super().__init__(dict(model.named_parameters()), factor)
        self._means, self._trial = means, trial
        self.weight: float = len(trial.rows)
        self._n_passes = 0

    def weigh(self, weight: float | None) -> None:
        self.weight = self.weight if weight is None else weight

    def _begin_pass(self, losses: list[Tensor]) -> list[Tensor]:
        self._means.settle(self.weight, self._trial.kind < Kind.FIRST,
                           self._n_passes, losses)
        self._n_passes += 1
        for x in losses:
            self._add(LOSS, project(x.sum()))
        return multiply(losses, self._factor)


def _distort(x: Any) -> Any:
    if _nested.is_container(x):
        return _nested.convert(x, _distort, keeps_mappings=True)
    if isinstance(x, Tensor) and x.dtype is torch.bool:
        return ~x
    return x * x + 1 if isinstance(x, (Tensor, int, float)) else x
