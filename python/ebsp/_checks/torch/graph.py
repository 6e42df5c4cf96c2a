# SPDX-License-Identifier: Apache-2.0
"""Finds in the graph of a backward pass what makes the loss of a share differ
from that of its mini-batch.

Hooks on a few nodes see the shapes of their gradients while the script's own
pass runs. So the forward pass is neither touched nor computed twice.

The *tail* of a graph consists of the linear operations that lead to the loss.
A right loss reduces over its samples there and nowhere else, and divides by a
multiple of their number. Each term that it adds up there depends on one
sample, which coupling.py tests.
"""
from __future__ import annotations

import functools
import math
from collections import Counter
from typing import Any, Callable, Collection, Iterable

from torch import Tensor, finfo

from ..._patch import pytorch
from ..._sync.torch import nodes
from ..._sync.torch.nodes import Gradients, Node, get_name, list_inputs
from ..comparison import Cause
from .coupling import Probe

EXAMINED_PASSES = 3  # because one share may hide a cause by chance
_FIRST_LATE_PASS = 8

_REDUCTIONS = {"Sum", "Mean", "Var", "Std", "VarMean", "StdMean", "Logsumexp"}
_PRODUCTS = {"Mm", "Cdist", "EuclideanDist"}
_CLOSE = 1e-2  # which allows for numbers of 16 bits


class Schedule:
    """Chooses the passes to watch. A constant divisor shows only if it is no
    multiple of the share, so shares of a new size are watched, too. Further
    passes follow at a falling rate, since a term may begin after a warm-up."""

    def __init__(self, spared: int = 0) -> None:
        """Watching takes time, so it leaves out the pass with the number
        `spared` among those of each size. The numbers begin with 1."""
        self._n_passes, self._next = 0, _FIRST_LATE_PASS
        self._spared = spared
        self._seen: Counter[int] = Counter()  # passes, by their own size
        # The watched ones on equal and on unequal shares, by that size.
        self._counts: tuple[Counter[int], ...] = Counter(), Counter()

    def takes(self, n_samples: int, is_unequal: bool) -> bool:
        """Comes once for each pass that could be watched."""
        self._n_passes += 1
        self._seen[n_samples] += 1
        if self._seen[n_samples] == self._spared:
            return False
        counts = self._counts[is_unequal]
        if (counts[n_samples] < EXAMINED_PASSES
                and sum(counts.values()) < 2 * EXAMINED_PASSES):
            counts[n_samples] += 1
            return True
        if self._n_passes < self._next:
            return False
        self._next = self._n_passes * 3 // 2
        return True


class Watch:
    """Watches one backward pass, which has yet to run."""

    def __init__(self, losses: Iterable[Tensor], n_samples: int,
                 n_whole: int, report: Callable[[Cause], None],
                 counts: Collection[float] = (), unit: int = 1,
                 weight: float | None = None) -> None:
        """The share has `n_samples`, and its mini-batch `n_whole`. `counts`
        are those of all workers that the script may know. A mean may be over
        groups of `unit` samples. `weight` is what ebsp.weigh has got."""
        self._weight = weight
        # As `_divisors`, but without factors; and those of the judged totals.
        self._divisions: dict[Node, float] = {}
        self._of_totals: set[float] = set()
        self._n_groups = max(n_samples // unit, 1)
        self._counts = [x for x in counts if x not in (1, n_samples)]
        # The nodes that the loss divides by one of these, and by the samples.
        self._counted: set[Node] = set()
        self._averaged: set[Node] = set()
        self._n, self._n_whole, self._report = n_samples, n_whole, report
        losses = list(losses)
        roots = [x.grad_fn for x in losses]
        nodes.forget_hooks()
        order = nodes.sort(roots)
        self._activations = nodes.find_activations(order)
        if not (self._activations or nodes.has_gathered_rows(order)
                or all(map(nodes.is_constant, losses))):
            report(Cause.UNCLEAR)
        # For each node of the tail, what the loss divides it by. The hooks
        # fill that in, and NaN stands for a factor.
        self._divisors: dict[Node, float] = dict.fromkeys(roots, 1.0)
        self._tail: set[Node] = set()
        self._corrected: set[Node] = set()  # parts of such a loss
        self._has_statistic = False
        # The judgements of totals, by the mean that gives them their terms.
        self._waiting: dict[Node, Callable[[], None]] = {}
        self._probe = Probe(order, self._activations, n_samples,
                            self._n_groups, self._take_from_probe)
        self._probe.follow(self._find_terms(roots, order))
        for node in order:
            if get_name(node) in nodes.OPAQUE:
                report(Cause.OPAQUE)
            elif node in self._activations and (look := self._choose(node)):
                self._hook(node, look)

    def _find_terms(self, roots: list[Node], order: list[Node]) -> list[Node]:
        """Finds the tail, and returns the nodes that it begins with."""
        terms, added = [], set(roots)
        bent: set[Node] = set()  # nodes with a nonlinear way to the loss
        for node in reversed(order):
            inputs = list_inputs(node)
            if node not in bent:
                self._tail.add(node)
                if (node in self._corrected
                        or node.metadata.get(nodes.CORRECTED, bool)()):
                    self._corrected.update([node, *inputs])
            # Each output of a sink has a way of its own.
            if pytorch.is_sink(node) or (
                    node not in bent
                    and nodes.is_linear(node, self._activations)):
                added.update(inputs)
                continue
            bent.update(inputs)
            if node in added:
                terms.append(node)
        return terms

    def _choose(self, node: Node) -> Any:
        name, inputs = get_name(node), list_inputs(node)
        is_in_tail = node in self._tail
        if pytorch.is_sink(node):
            return self._pass_on
        if name in _REDUCTIONS or pytorch.get_reduction(node):
            is_linear = name in ("Sum", "Mean") or name not in _REDUCTIONS
            if not (is_in_tail and is_linear):
                return self._look_at_statistic
            return None if node in self._corrected else self._look_at_total
        if is_in_tail and nodes.is_linear(node, self._activations):
            return self._pass_on
        if (name in _PRODUCTS and self._activations.issuperset(inputs)
                and not self._probe.passes(node)):
            return self._look_at_product
        if name == "Mm" and None in inputs and (
                not self._activations.isdisjoint(inputs)):
            return self._look_at_constant
        if self._probe.is_layer(node) and not nodes.is_known_layer(node):
            return self._look_at_unknown
        return None

    def _hook(self, node: Node, look: Any) -> None:
        def hook(node: Node, inputs: Gradients, outputs: Gradients) -> None:
            if outputs[0] is not None and any(x is not None for x in inputs):
                look(node, [x.detach() for x in inputs if x is not None],
                     outputs[0].detach())

        nodes.call_after(node, hook, lambda: self._report(Cause.UNCLEAR))

    def _has_samples(self, x: Tensor) -> bool:
        return x.numel() % self._n_groups == 0

    def _loses_samples(self, given: Tensor, output: Tensor) -> bool:
        return given.shape[:1] == (self._n,) and not self._has_samples(output)

    def _is_multiple(self, divisor: float) -> bool:
        return _is_whole_number(divisor / self._n_groups)

    # ---- the tail ----

    def _pass_on(self, node: Node, inputs: Gradients, output: Tensor) -> None:
        divisor = self._divisors.get(node, 1.0)
        division = self._divisions.get(node, 1.0)
        if (output.numel() == 1 and get_name(node) == "Div"
                and len(inputs) == 1 and inputs[0].any()):
            own = self._measure_divisor(inputs[0].flatten()[0], output)
            division *= own
            # Any factor may stand before a division by the samples.
            is_mean = math.isnan(divisor) and self._is_multiple(own)
            divisor = own if is_mean else divisor * own
            if any(math.isclose(own, x, rel_tol=1e-5) for x in self._counts):
                self._counted.add(node)
            elif self._is_multiple(own):
                self._averaged.add(node)
        elif get_name(node) in ("Mul", "Div", "Dot") and not (
                node in self._averaged and output.numel() == 1):
            divisor = math.nan
        for found in self._counted, self._averaged:
            found.update(list_inputs(node) if node in found else ())
        self._divisors.update(dict.fromkeys(list_inputs(node), divisor))
        self._divisions.update(dict.fromkeys(list_inputs(node), division))

    def _measure_divisor(self, divided: Tensor, gradient: Tensor) -> float:
        """With 16 bits, a multiple of the samples comes out rounded."""
        found = abs(float(gradient) / float(divided))
        if divided.element_size() > 2 or not math.isfinite(found):
            return found
        near = round(found / self._n_groups) * self._n_groups
        is_near = math.isclose(found, near, rel_tol=finfo(divided.dtype).eps)
        return near if is_near else found

    def _look_at_total(self, node: Node, inputs: Gradients,
                       output: Tensor) -> None:
        terms, below = inputs[0], list_inputs(node)[0]
        # As in `x.mean(0).sum()`, which is a mean over the samples.
        is_over_samples = (terms.shape[:1] == (self._n,) and
                           terms.squeeze().shape[1:] == output.squeeze().shape)
        if (judge := self._waiting.pop(node, None)) and not is_over_samples:
            judge()
        if (output.numel() > 1 or terms.numel() == 1
                or self._adds_losses(node, terms)):
            self._pass_on(node, inputs, output)
        elif not (terms.numel() and output.isfinite().all() and output.any()):
            return
        elif get_name(below) == "Mean" and below in self._tail:
            self._waiting[below] = functools.partial(self._judge, node, terms)
        else:
            self._judge(node, terms)

    def _judge(self, node: Node, terms: Tensor) -> None:
        """The node reduces them to one number."""
        divisor = self._divisors.get(node, 1.0)
        is_mean = "mean" in (get_name(node).lower(),
                             pytorch.get_reduction(node))
        count = (_count_terms(node, terms) if is_mean
                 else self._divisions.get(node, 1.0))
        self._check_weight(count)
        if is_mean:
            self._divisors.update(dict.fromkeys(list_inputs(node),
                                                divisor * terms.numel()))
            if count % self._n_groups != 0:
                # A loop over the samples takes a mean within each of them.
                # The rows of another loader are whole in every worker.
                is_unclear = (self._is_multiple(divisor)
                              or len(terms) == self._n_whole)
                self._report(Cause.FACTOR if is_unclear else Cause.TOKEN_MEAN)
        elif node in self._counted:
            self._report(Cause.FACTOR if node in self._averaged
                         else Cause.COUNT)
        elif math.isnan(divisor):
            self._report(Cause.FACTOR)
        elif divisor == 1:
            self._report(Cause.SUMMED_LOSS)
        elif not self._is_multiple(divisor):
            self._report(Cause.TOKEN_MEAN)
        elif abs(divisor - self._n_whole) < _CLOSE:
            self._report(Cause.FACTOR)  # wrong, unless the script accumulates

    def _adds_losses(self, node: Node, terms: Tensor) -> bool:
        """As in `torch.stack([a, b]).sum()`, where each has its own divisor.
        A loop over the samples would make all of them alike."""
        stack = list_inputs(node)[0]
        return (get_name(stack) == "Stack"
                and terms.numel() == len(list_inputs(stack))
                and not self._probe.are_alike(list_inputs(stack)))

    def _check_weight(self, divisor: float) -> None:
        """One weight serves several divisors only if all are its multiples."""
        self._of_totals.add(divisor)
        if self._weight and len(self._of_totals) > 1 and not all(
                _is_whole_number(x / self._weight) for x in self._of_totals):
            self._report(Cause.DIVISORS)

    # ---- the rest of the graph ----

    def _take_from_probe(self, cause: Cause) -> None:
        if not self._has_statistic:  # which is the cause, and is reported
            self._report(cause)

    def _look_at_statistic(self, node: Node, inputs: Gradients,
                           output: Tensor) -> None:
        if self._loses_samples(inputs[0], output):
            self._has_statistic = True
            self._report(Cause.STATISTIC)

    def _look_at_unknown(self, node: Node, inputs: Gradients,
                         output: Tensor) -> None:
        """A layer may be fused with its loss, which hides the divisor."""
        if any(x.numel() > 1 == output.numel()
               or self._loses_samples(x, output) for x in inputs):
            self._report(Cause.UNKNOWN)

    def _look_at_product(self, node: Node, inputs: Gradients,
                         output: Tensor) -> None:
        """Is for the inside of the model, where the probe does not go.
        Attention multiplies within each sample, and so has a third axis."""
        if output.dim() == 2 and all(x % self._n == 0 for x in output.shape):
            self._report(Cause.PRODUCT)

    def _look_at_constant(self, node: Node, inputs: Gradients,
                          output: Tensor) -> None:
        """The factor without a gradient may have the features of the other
        samples from a frozen model, or just as many classes."""
        if output.shape == (self._n, self._n):
            self._report(Cause.UNCLEAR)


def _count_terms(mean: Node, terms: Tensor) -> float:
    """A cross entropy gives each label that counts its class's weight. If
    these differ, the result is NaN."""
    if not get_name(mean).startswith("NllLoss"):
        return terms.numel()
    weights = terms[terms != 0]
    return len(weights) if (weights == weights[:1]).all() else math.nan


def _is_whole_number(x: float) -> bool:
    return math.isfinite(x) and abs(x - max(round(x), 1)) < _CLOSE + 1e-6 * x
