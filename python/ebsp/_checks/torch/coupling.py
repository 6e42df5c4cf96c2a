# SPDX-License-Identifier: Apache-2.0
"""Finds out whether a term of a loss depends on several samples.

The *terms* are the numbers that the tail of a graph adds up (see graph.py).
The gradient of a single term is sent back as far as the last layers that have
weights. If it reaches the rows of several samples there, the loss couples
them, whatever its operations are.

That gradient goes along with the script's own pass: after the pass has run a
node, a hook calls the node once more. Such a call runs no hooks and adds to no
parameter's gradient, and the tensors that the node has saved are still there.
"""
from __future__ import annotations

from collections import Counter
from typing import Any, Callable, Iterable

import torch
from torch import Tensor

from ..._patch import pytorch
from ..._sync.torch import nodes
from ..._sync.torch.nodes import Gradients, Node, get_name, list_inputs
from ..comparison import Cause

# A parameter in these, such as a temperature, does not make them a layer.
_ARITHMETIC = {"Add", "Sub", "Mul", "Div", "Cat", "Stack", "Where", "Pow"}
_VIEWS = {"View", "UnsafeView", "ReshapeAlias"}
_MOST_TERMS = 16  # each needs as much memory as the output of the model
_NOISE = 1e-4  # of the largest gradient; rounding leaves that where two cancel


class Probe:
    """Follows terms through one backward pass, which has yet to run."""

    def __init__(self, order: list[Node], activations: set[Node],
                 n_samples: int, n_groups: int,
                 report: Callable[[Cause], None]) -> None:
        self._activations, self._report = activations, report
        self._n, self._n_groups = n_samples, n_groups
        self._layers: set[Node] = set()
        # Nodes have the same form if they compute alike from the same layers.
        self._forms: dict[Node, int] = {None: 0}
        self._may_mix: set[Node] = set()  # samples, on their way to the layers
        self._scores = {x for node in order for x in list_inputs(node)
                        if get_name(node).startswith("NllLoss")}
        for node in order:
            self._classify(node)
        self._n_calls = Counter(self._forms[x] for x in self._layers)
        self._terms: set[Node] = set()  # the nodes that compute them
        self._scalars: set[Node] = set()  # those of them that give one number
        # What has come to a node: by term, the gradients of its outputs.
        self._arrived: dict[Node, dict[Node, dict[int, Tensor]]] = {}

    def follow(self, terms: Iterable[Node]) -> None:
        """A loop makes many nodes of the same form, of which one will do."""
        forms = {self._forms[x]: x for x in terms if x in self._may_mix}
        if len(forms) > _MOST_TERMS:
            self._report(Cause.UNCLEAR)
        stack = list(forms.values())[:_MOST_TERMS]
        self._terms.update(stack)
        while stack:
            node = stack.pop()
            if node in self._activations and node not in self._arrived:
                self._arrived[node] = {}
                nodes.call_after(node, self._visit,
                                 lambda: self._report(Cause.UNCLEAR))
                if node not in self._layers:
                    stack += list_inputs(node)

    def passes(self, node: Node) -> bool:
        """Whether the node is on the way of a term to the last layers."""
        return node in self._arrived and node not in self._layers

    def is_layer(self, node: Node) -> bool:
        """Whether the node has weights, so that no term is followed beyond."""
        return node in self._layers

    def are_alike(self, given: list[Node]) -> bool:
        return len({self._forms[x] for x in given}) == 1

    # ---- before the pass ----

    def _classify(self, node: Node) -> None:
        name, inputs = get_name(node), list_inputs(node)
        own = [x for x in inputs if x in self._activations]
        others = [x for x in inputs if x is not None and x not in own]
        if node not in self._activations:
            parts = [self._forms[x] for x in inputs] or [id(node)]
        elif not own or others and name not in _ARITHMETIC or (
                name == nodes.SPANNING_NORM
                or name in ("Mm", "Addmm") and inputs[-1] is None):  # frozen
            self._layers.add(node)
            parts = [self._forms[x] for x in others]
        else:
            parts = [self._forms[x] for x in inputs]
            if not (self._may_mix.isdisjoint(own)
                    and self._keeps_apart(node, len(own))):
                self._may_mix.add(node)
        self._forms[node] = hash((name, *parts))

    def _keeps_apart(self, node: Node, n_inputs: int) -> bool:
        """These spare a language model further copies of its logits."""
        name = get_name(node)
        return pytorch.is_sink(node) or n_inputs == 1 and (
            name.startswith("NllLoss") or name == "Tanh"
            or name == "LogSoftmax" and node in self._scores
            or name not in ("Sum", "Mean", "Dot")
            and nodes.is_linear(node, self._activations))

    # ---- during the pass ----

    def _visit(self, node: Node, inputs: Gradients,
               outputs: Gradients) -> None:
        arrived = self._arrived.pop(node)
        with torch.no_grad():
            if layer := self._find_layer(node, inputs, outputs):
                for term, gradients in arrived.items():
                    for gradient in gradients.values():
                        self._judge(layer, term, gradient)
                return
            if node in self._terms and pytorch.get_reduction(node):
                self._send(node, node, _pick_terms(inputs), inputs)
            elif node in self._terms:
                arrived[node] = self._begin(node, inputs, outputs)
            while arrived:
                term, gradients = arrived.popitem()
                found = _run(node, gradients, inputs, outputs)
                if found is None:
                    self._report(Cause.UNCLEAR)
                else:
                    self._send(node, term, found, inputs)

    def _begin(self, node: Node, inputs: Gradients,
               outputs: Gradients) -> dict[int, Tensor]:
        """A term of a hinge may pass nothing on, which its input shows."""
        for k, output in enumerate(outputs):
            if output is not None:
                if output.numel() == 1:
                    self._scalars.add(node)
                return {k: _pick(next(
                    x for x in (*inputs, output)
                    if x is not None and x.shape == output.shape)).to(output)}
        return {}

    def _find_layer(self, node: Node, inputs: Gradients,
                    outputs: Gradients) -> Node:
        """The layer whose output the node gives, if any. A Linear flattens its
        input, and a view restores the axes."""
        if node in self._layers:
            return node
        below = list_inputs(node)[0]
        restores = (get_name(node) in _VIEWS and below in self._layers
                    and inputs[0] is not None and outputs[0] is not None
                    and outputs[0].dim() > inputs[0].dim())
        return below if restores else None

    def _send(self, node: Node, term: Node, gradients: dict[int, Tensor],
              inputs: Gradients) -> None:
        """Undoes broadcasting and casts, as PyTorch's engine does."""
        for i, gradient in gradients.items():
            target, k = node.next_functions[i]
            if target in self._arrived and inputs[i] is not None:
                own = gradient.sum_to_size(inputs[i].shape).to(inputs[i])
                sums = self._arrived[target].setdefault(term, {})
                sums[k] = sums[k] + own if k in sums else own

    def _judge(self, layer: Node, term: Node, gradient: Tensor) -> None:
        """A layer may also get tokens without padding, or something that all
        samples share, or one sample in each of its calls."""
        shape, n = gradient.shape, self._n
        if gradient.numel() < 2:
            return
        axes = _project(gradient)
        has_features = get_name(layer) == "Addmm"  # on the last axis
        if any(self._is_one_group(x) for x in axes[:len(axes) - has_features]
               if shape[0] != n or len(x) == n):
            return
        # The time may come first, and each sample may have two views.
        has_samples = {n, 2 * n} & {*shape[:1 + (len(shape) == 3)]}
        if has_samples and self._n_calls[self._forms[layer]] < n:
            self._report(Cause.STATISTIC if term in self._scalars
                         else Cause.PRODUCT)
        elif has_samples or all(x.all() for x in axes[:-1]):
            self._report(Cause.UNCLEAR)

    def _is_one_group(self, sizes: Tensor) -> bool:
        """Whether the gradient is within one group of samples, if these are on
        this axis. Other axes may have been flattened into it on both sides."""
        length, rest = divmod(len(sizes), self._n_groups)
        reached = (sizes > _NOISE * sizes.max()).nonzero()
        groups = (reached.div(inner, rounding_mode="floor") % self._n_groups
                  for inner in range(1, length + 1) if length % inner == 0)
        return not len(reached) or not rest and any(
            (x == x[0]).all() for x in groups)


def _pick(gradient: Tensor) -> Tensor:
    """Has a 1 for one element that is not zero. That is none of the first
    ones, to which a running sum has added nothing."""
    ranks = (gradient != 0).flatten().byte()
    ranks[2 * len(ranks) // 3:] *= 2
    picked = gradient.new_zeros(len(ranks))
    if ranks.any():
        picked[ranks.argmax()] = 1
    return picked.view(gradient.shape)


def _pick_terms(inputs: Gradients) -> dict[int, Tensor]:
    """For a loss function that adds up its terms itself. A term has the same
    place in all inputs that are not broadcast."""
    given = {i: x for i, x in enumerate(inputs) if x is not None}
    if not given:
        return {}
    picked = _pick(max(given.values(), key=Tensor.numel))
    return {i: picked for i, x in given.items() if x.shape == picked.shape}


def _run(node: Node, gradients: dict[int, Tensor], inputs: Gradients,
         outputs: Gradients) -> dict[int, Tensor] | None:
    """The gradients of its inputs, or None if it cannot run a second time. A
    Function in Python could have side effects, such as a collective."""
    if not gradients:
        return {}
    if pytorch.is_sink(node):
        places = zip(*([i for i, x in enumerate(side) if x is not None]
                       for side in (inputs, outputs)))
        return {i: gradients[k] for i, k in places if k in gradients}
    if isinstance(node, torch.autograd.function.FunctionCtx):
        return None
    try:
        found: Any = node(*map(gradients.get, range(len(outputs))))
    except Exception:  # a checkpoint gives out each saved tensor only once
        return None
    return {i: x for i, x in enumerate(
        found if isinstance(found, tuple) else [found]) if x is not None}


def _project(gradient: Tensor) -> list[Tensor]:
    """For each axis, the largest gradient at each of its places."""
    sizes = gradient.to_dense().abs().nan_to_num_(0, 0)[..., None]
    axes = range(sizes.dim())
    return [sizes.amax([k for k in axes if k != axis]).float().cpu()
            for axis in axes[:-1]]
