# SPDX-License-Identifier: Apache-2.0
"""Compares the gradient of a mini-batch with those of its two shares, and
finds the cause of a difference by the weights that would remove it."""
from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Any, Dict, Sequence

from .. import _advice
from .finding import Finding, is_for_ddp

Gradient = Dict[str, Any]  # arrays or tensors, by their parameter's name

# Noise leaves a difference, but right weights remove most of it.
_NOISE_LEFT = 0.25

_ADVICE = {
    "summed_loss": (
        "the loss is a sum over the samples",
        _advice.SUM),
    "mean_loss": (
        "the loss is a mean over the samples, and not a sum",
        'remove reduction="sum" from ebsp.join'),
    "token_mean": (
        "the loss is a mean over something else than samples, such as tokens",
        f"{_advice.WEIGH}; if a library computes the loss, {_advice.WINDOWS}"),
    "coupled_samples": (
        "the loss couples the samples of a mini-batch, as a contrastive loss "
        "or a statistic of the mini-batch does",
        f"{_advice.WINDOWS}; a loop with ebsp.join can also use -p bsp"),
    "carried_state": (
        "the script carries state from one mini-batch to the next",
        "if it belongs to the samples, as a hidden state does, reset it for "
        "each mini-batch, or use a policy that deals whole mini-batches, such "
        "as -p bsp; these look the same and do no harm: a factor that "
        "follows the count of steps, noise from a generator of the script's "
        "own, and a position in a text that is not passed to ebsp.share"),
    "noise": (
        "the step draws random numbers, which hide any other cause",
        "noise does no harm in a run; to rule out other causes, check once "
        "without it"),
}

UNSHARED = Finding(
    "error", "own_samples",
    "the script draws its own samples, so every worker would compute a whole "
    "mini-batch",
    "loop over the loader that ebsp.join returns, or cut the numbers of the "
    "samples with `rows = ebsp.share(rows)`; if they cannot be cut, as in an "
    "episode of reinforcement learning, the script still runs, but each step "
    "takes the mean gradient of as many mini-batches as there are workers")


@dataclass
class Pass:
    """A backward pass."""

    gradient: Gradient
    weight: float  # its samples, or what ebsp.weigh was given
    tolerance: float  # of the relative difference that rounding can cause
    is_noisy: bool = False  # random numbers were drawn for it
    is_finite: bool = field(init=False)

    def __post_init__(self) -> None:
        self.is_finite = math.isfinite(_dot(self.gradient, self.gradient))


def _dot(a: Gradient, b: Gradient) -> float:
    return math.fsum(float((a[name] * b[name]).sum())
                     for name in a if name in b)


def _subtract(whole: Gradient, parts: Sequence[Gradient],
              weights: Sequence[float]) -> Gradient:
    rest = dict(whole)
    for part, weight in zip(parts, weights):
        for name, x in part.items():
            rest[name] = rest.get(name, 0) - weight * x
    return rest


def _measure(rest: Gradient, whole: Gradient) -> float:
    """The norm of `rest`, relative to that of `whole` unless that is 0."""
    return math.sqrt(_dot(rest, rest) / (_dot(whole, whole) or 1))


def _explain(cause: str, what: str, rest: Gradient,
             difference: float) -> Finding:
    name = max(rest, key=lambda name: float((rest[name] ** 2).sum()))
    reason, advice = _ADVICE[cause]
    return Finding("warning" if cause == "noise" else "error", cause,
                   f'{what} differs by {difference:.2g} of its norm, most in '
                   f'"{name}"; the likely cause is that {reason}', advice,
                   difference)


def adapt(finding: Finding, is_trainer: bool, has_gathered: bool) -> Finding:
    """Gives an error the advice that works for the script's tool. One process
    cannot show what a collective does, which may be just what is missing."""
    if finding.verdict != "error":
        return finding
    if is_for_ddp():
        advice = _advice.EQUAL_SHARES
    elif not is_trainer:
        advice = _advice.for_loop(finding.advice)
    elif finding.cause == "carried_state":
        advice = "if it belongs to the samples, reset it for each mini-batch"
    else:
        advice = _advice.ACCUMULATE
    if has_gathered and finding.cause != "carried_state":
        finding = finding._replace(
            verdict="warning", text=f"{finding.text}; but the script gathers "
            "from all workers, which may make up for that, and the verdict of "
            "a short run says more")
    return finding._replace(advice=advice)


def compare_repeat(whole: Pass, again: Pass) -> Finding | None:
    """None if the same mini-batch has given the same gradient again."""
    rest = _subtract(whole.gradient, [again.gradient], [1])
    difference = _measure(rest, whole.gradient)
    if difference <= whole.tolerance:
        return None
    return _explain("carried_state", "the gradient of a mini-batch that is "
                    "computed twice", rest, difference)


def _fit_mean(whole: Gradient, first: Gradient,
              second: Gradient) -> tuple[float, float]:
    """The weights that add up to 1 and come nearest to the whole."""
    span = _subtract(first, [second], [1])
    weight = (_dot(_subtract(whole, [second], [1]), span)
              / (_dot(span, span) or 1))
    return weight, 1 - weight


def compare_shares(whole: Pass, first: Pass, second: Pass,
                   is_sum: bool) -> Finding:
    parts = first.gradient, second.gradient
    total = first.weight + second.weight or 1
    mean = first.weight / total, second.weight / total
    rest = _subtract(whole.gradient, parts, (1, 1) if is_sum else mean)
    difference = _measure(rest, whole.gradient)
    if difference <= whole.tolerance:
        return Finding("ok", None, "the gradients of whole and of cut "
                       f"mini-batches differ by at most {difference:.2g} of "
                       "their norm, which is rounding", "", difference)
    loose = max(whole.tolerance, whole.is_noisy * _NOISE_LEFT * difference)
    guesses = (("mean_loss", mean, loose), ("summed_loss", (1, 1), loose),
               ("token_mean", _fit_mean(whole.gradient, *parts),
                whole.tolerance))
    cause = next(
        (cause for cause, weights, limit in guesses
         if _measure(_subtract(whole.gradient, parts, weights),
                     whole.gradient) <= limit),
        "noise" if whole.is_noisy else "coupled_samples")
    return _explain(cause, "the gradient of a mini-batch that is cut", rest,
                    difference)
