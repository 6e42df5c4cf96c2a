# SPDX-License-Identifier: Apache-2.0
"""Finds in the graph of a backward pass what makes the loss of a share differ
from that of its mini-batch.

Hooks on a few nodes see the shapes of their gradients while the script's own
pass runs. So nothing is computed twice, and the forward pass is not touched.

The *tail* of a graph consists of the linear operations that lead to the loss.
A right loss reduces over its samples there and nowhere else, and divides by a
multiple of their number.
"""
from __future__ import annotations

import enum
import math
import re
from typing import Any, Callable, Collection, Iterable, Sequence

from torch import Tensor

from ..._libraries import pytorch

EXAMINED_PASSES = 3  # because one share may hide a cause by chance

Node = Any
_Gradients = Sequence[Any]  # tensors, or None where there is no gradient

# These are nodes by their names without "Backward".
_LINEAR = {"Add", "Sub", "Rsub", "Neg", "Clone", "ToCopy", "View", "Alias",
           "ReshapeAlias", "Squeeze", "Unsqueeze", "Stack", "Cat", "Select",
           "Where"}
_REDUCTIONS = {"Sum", "Mean", "Var", "Std", "VarMean", "StdMean", "Logsumexp"}
_LAYERS = {"Addmm", "Mm", "Bmm", "Convolution", "Linear"}
_LOOKUPS = {"Embedding", "EmbeddingBag"}
_PRODUCTS = {"Mm", "Cdist", "EuclideanDist"}
_OPAQUE = {"CompiledFunction", "CheckpointFunction"}
_GATHERED = "Gathered"  # see gathers.py
_CLOSE = 1e-2  # which allows for numbers of 16 bits


class Sign(enum.Enum):
    DIVISOR = "the loss is a mean over something else than samples"
    SUM = "the loss is a sum over the samples"
    COUNT = "the loss divides the sum of a share by a count of all workers"
    STATISTIC = "the loss depends on a statistic of the mini-batch"
    PRODUCT = "the loss compares the samples of a mini-batch with each other"
    FACTOR = "the loss has a factor that ebsp cannot interpret"
    OPAQUE = "torch.compile or a checkpoint hides a part of the graph"


def _name(node: Node) -> str:
    return re.sub(r"Backward\d*$", "", type(node).__name__)


def _list_inputs(node: Node) -> list[Node]:
    """Has None for a tensor without a gradient, such as data or a constant."""
    return [x for x, _ in node.next_functions]


def _sort(roots: Iterable[Node]) -> list[Node]:
    """Each node comes behind its inputs. A graph is too deep for recursion."""
    order, seen, stack = [], set(), [(x, False) for x in roots]
    while stack:
        node, is_ready = stack.pop()
        if is_ready:
            order.append(node)
        elif node is not None and node not in seen:
            seen.add(node)
            stack += [(node, True), *((x, False) for x in _list_inputs(node))]
    return order


def _find_activations(order: list[Node]) -> set[Node]:
    """The nodes that depend on the samples of the share, and not only on
    parameters and on the gathered rows of all shares."""
    found: set[Node] = set()
    for node in order:
        name, inputs = _name(node), _list_inputs(node)
        # The first input of a layer is data. Only Addmm has its bias there.
        has_data = name in _LAYERS and inputs[name == "Addmm"] is None
        if name != _GATHERED and (has_data or name in _LOOKUPS | _OPAQUE
                                  or not found.isdisjoint(inputs)):
            found.add(node)
    return found


def _is_linear(node: Node) -> bool:
    if node is None:
        return False
    name, inputs = _name(node), _list_inputs(node)
    if name == "Div":
        return all(x is None for x in inputs[1:])
    if name == "Mul":
        return sum(x is not None for x in inputs) == 1
    return name in _LINEAR or name in ("Sum", "Mean")


def has_own_samples(x: Tensor) -> bool:
    return x.grad_fn in _find_activations(_sort([x.grad_fn]))


def is_sum(x: Tensor) -> bool:
    """Whether it adds up sums, perhaps with factors, and no mean."""
    nodes, seen = [x.grad_fn], set()
    while nodes:
        node = nodes.pop()
        name = _name(node)
        if node in seen or "sum" in (name.lower(),
                                     pytorch.get_reduction(node)):
            continue
        if name in ("Div", "Mean") or not _is_linear(node):
            return False
        seen.add(node)
        nodes += filter(None, _list_inputs(node))
    return True


class Watch:
    """Watches one backward pass, which has yet to run."""

    def __init__(self, losses: Iterable[Tensor], n_samples: int,
                 n_whole: int, report: Callable[[Sign], None],
                 counts: Collection[float] = (), unit: int = 1) -> None:
        """The share has `n_samples`, and its mini-batch `n_whole`. `counts`
        are those of all workers that the script may know. A mean may be over
        groups of `unit` samples."""
        self._n_groups = max(n_samples // unit, 1)
        self._counts = [x for x in counts if x not in (1, n_samples)]
        # The nodes that the loss divides by one of these, and by the samples.
        self._counted: set[Node] = set()
        self._averaged: set[Node] = set()
        self._n, self._n_whole, self._report = n_samples, n_whole, report
        roots = [x.grad_fn for x in losses]
        order = _sort(roots)
        self._activations = _find_activations(order)
        # For each node of the tail, what the loss divides it by. The hooks
        # fill that in, and NaN stands for a factor.
        self._divisors: dict[Node, float] = dict.fromkeys(roots, 1.0)
        bent: set[Node] = set()  # nodes with a nonlinear way to the loss
        for node in reversed(order):
            if pytorch.is_sink(node):  # each output has a way of its own
                self._hook(node, self._pass_on)
                continue
            if node in bent or not _is_linear(node):
                bent.update(_list_inputs(node))
            if _name(node) in _OPAQUE:
                report(Sign.OPAQUE)
            elif node in self._activations and (
                    look := self._choose(node, node not in bent)):
                self._hook(node, look)

    def _choose(self, node: Node, is_in_tail: bool) -> Any:
        name, inputs = _name(node), _list_inputs(node)
        if name in _REDUCTIONS or pytorch.get_reduction(node):
            is_linear = name in ("Sum", "Mean") or name not in _REDUCTIONS
            return (self._look_at_total if is_in_tail and is_linear
                    else self._look_at_statistic)
        if is_in_tail and _is_linear(node):
            return self._pass_on
        if len(inputs) == 2 and self._activations.issuperset(inputs):
            if name in _PRODUCTS:
                return self._look_at_product
            if name in ("Mul", "Sub"):
                return self._look_at_pairs
        return None

    def _hook(self, node: Node, look: Any) -> None:
        """The hook removes itself, because it refers to its own node."""
        def hook(inputs: _Gradients, outputs: _Gradients) -> None:
            handle.remove()
            if outputs[0] is not None and any(x is not None for x in inputs):
                look(node, [x.detach() for x in inputs if x is not None],
                     outputs[0].detach())

        handle = node.register_hook(hook)

    def _has_samples(self, x: Tensor) -> bool:
        return x.numel() % self._n_groups == 0

    def _is_multiple(self, divisor: float) -> bool:
        return _is_whole_number(divisor / self._n_groups)

    # ---- the tail ----

    def _pass_on(self, node: Node, inputs: _Gradients, output: Tensor) -> None:
        divisor = self._divisors.get(node, 1.0)
        if output.numel() == 1 and _name(node) == "Div" and inputs[0].any():
            own = abs(float(output) / float(inputs[0].flatten()[0]))
            # Any factor may stand before a division by the samples.
            is_mean = math.isnan(divisor) and self._is_multiple(own)
            divisor = own if is_mean else divisor * own
            if any(math.isclose(own, x, rel_tol=1e-5) for x in self._counts):
                self._counted.add(node)
            elif self._is_multiple(own):
                self._averaged.add(node)
        elif _name(node) in ("Mul", "Div"):
            divisor = math.nan
        for nodes in self._counted, self._averaged:
            nodes.update(_list_inputs(node) if node in nodes else ())
        self._divisors.update(dict.fromkeys(_list_inputs(node), divisor))

    def _look_at_total(self, node: Node, inputs: _Gradients,
                       output: Tensor) -> None:
        terms, divisor = inputs[0], self._divisors.get(node, 1.0)
        is_mean = "mean" in (_name(node).lower(), pytorch.get_reduction(node))
        if output.numel() > 1 or terms.numel() == 1:
            self._pass_on(node, inputs, output)
        elif not output.isfinite().all() or not output.any():
            return
        elif is_mean:
            self._divisors.update(dict.fromkeys(_list_inputs(node),
                                                divisor * terms.numel()))
            if not self._is_plain_mean(node, terms):
                # A loop over the samples takes a mean within each of them.
                is_unclear = self._is_multiple(divisor)
                self._report(Sign.FACTOR if is_unclear else Sign.DIVISOR)
        elif node in self._counted:
            self._report(Sign.FACTOR if node in self._averaged else Sign.COUNT)
        elif math.isnan(divisor):
            self._report(Sign.FACTOR)
        elif divisor == 1:
            self._report(Sign.SUM)
        elif not self._is_multiple(divisor):
            self._report(Sign.DIVISOR)
        elif abs(divisor - self._n_whole) < _CLOSE:
            self._report(Sign.FACTOR)  # wrong, unless the script accumulates

    def _is_plain_mean(self, node: Node, terms: Tensor) -> bool:
        """A cross entropy gives each label that counts its class's weight."""
        if not _name(node).startswith("NllLoss"):
            return self._has_samples(terms)
        weights = terms[terms != 0]
        return (self._has_samples(weights)
                and bool((weights == weights[:1]).all()))

    # ---- the rest of the graph ----

    def _look_at_statistic(self, node: Node, inputs: _Gradients,
                           output: Tensor) -> None:
        if inputs[0].shape[:1] == (self._n,) and not self._has_samples(output):
            self._report(Sign.STATISTIC)

    def _look_at_product(self, node: Node, inputs: _Gradients,
                         output: Tensor) -> None:
        """Attention multiplies within each sample, and so has a third axis."""
        if output.dim() == 2 and all(x % self._n == 0 for x in output.shape):
            self._report(Sign.PRODUCT)

    def _look_at_pairs(self, node: Node, inputs: _Gradients,
                       output: Tensor) -> None:
        """Broadcasting pairs each sample with each: x[:, None] - y[None]."""
        if ({x.shape[:2] for x in inputs} == {(self._n, 1), (1, self._n)}
                and all(x.dim() == output.dim() for x in inputs)):
            self._report(Sign.PRODUCT)


def _is_whole_number(x: float) -> bool:
    return math.isfinite(x) and abs(x - max(round(x), 1)) < _CLOSE + 1e-6 * x
