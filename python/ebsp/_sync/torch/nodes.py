# SPDX-License-Identifier: Apache-2.0
"""The nodes of the graph of a backward pass."""
from __future__ import annotations

import re
from functools import lru_cache
from typing import Any, Iterable, Sequence

from torch import Tensor
from torch.nn import Parameter

from ..._patch import pytorch

Node = Any

# These are nodes by their names without "Backward".
_LINEAR = {"Add", "Sub", "Rsub", "Neg", "Clone", "ToCopy", "View", "Alias",
           "UnsafeView", "ReshapeAlias", "Squeeze", "Unsqueeze", "Stack",
           "Cat", "Select", "Slice", "CopySlices", "T", "Transpose", "Permute",
           "Unbind", "Index", "Where", "MaskedFill", "NanToNum", "ViewAsReal"}
_LAYER = re.compile("Addmm|Mm|Mv|Bmm|Convolution|Linear|.*Rnn.*"
                    "|.*(Layer|Batch|Group|Rms)Norm")
_JOINS, _INDEXES = {"Add", "Cat"}, {"Index", "IndexSelect"}
# These take data, or hide the layers that do.
_SOURCES = {"Embedding", "EmbeddingBag", "CompiledFunction",
            "CheckpointFunction"}
_GATHERED = "Gathered"  # see _collectives/torch/gathers.py


@lru_cache(maxsize=None)
def _shorten(name: str) -> str:
    return re.sub(r"Backward\d*$", "", name)


def get_name(node: Node) -> str:
    return _shorten(type(node).__name__)


def list_inputs(node: Node) -> list[Node]:
    """Has None for a tensor without a gradient, such as data or a constant."""
    return [x for x, _ in node.next_functions]


def sort(roots: Iterable[Node]) -> list[Node]:
    """Each node comes behind its inputs. A graph is too deep for recursion."""
    order, seen, stack = [], set(), [(x, False) for x in roots]
    while stack:
        node, is_ready = stack.pop()
        if is_ready:
            order.append(node)
        elif node is not None and node not in seen:
            seen.add(node)
            stack += [(node, True), *((x, False) for x in list_inputs(node))]
    return order


def list_leaves(losses: Iterable[Tensor]) -> list[Tensor]:
    """The tensors that get a gradient, also those outside of the model."""
    return [node.variable for node in sort(x.grad_fn for x in losses)
            if get_name(node) == "AccumulateGrad"]


def _is_input(node: Node) -> bool:
    """Data may ask for a gradient, as they do under PEFT's checkpoints."""
    leaf = getattr(node, "variable", None)
    return (isinstance(leaf, Tensor) and not isinstance(leaf, Parameter)
            and leaf.dim() > 1)


def has_input_gradient(tensors: Sequence[Tensor]) -> bool:
    """Whether a backward pass through them gives data a gradient."""
    views = [x.view_as(x) for x in tensors if x.requires_grad]
    return any(map(_is_input, sort(x.grad_fn for x in views)))


def _find_activations(order: list[Node]) -> set[Node]:
    """The nodes that depend on the samples of the share, and not only on
    parameters and on the gathered rows of all shares."""
    found: set[Node] = set()
    gathered: set[Node] = set()
    # What has no gradient may be data, and so may a parameter together with
    # it, as in `x + positions`. That shows when a layer takes it.
    maybe: set[Node] = {None}
    for node in order:
        name, inputs = get_name(node), list_inputs(node)
        if name == _GATHERED or not gathered.isdisjoint(inputs):
            gathered.add(node)
        elif name in _INDEXES or any(
                x in maybe and (x is not None or name in _JOINS)
                for x in inputs):
            maybe.add(node)
        # The first input of a layer is data. Only Addmm has its bias there.
        has_data = _LAYER.fullmatch(name) and inputs[name == "Addmm"] in maybe
        if name != _GATHERED and (has_data or name in _SOURCES
                                  or not found.isdisjoint(inputs)
                                  or _is_input(node)):
            found.add(node)
    return found


def is_constant(loss: Tensor) -> bool:
    """Whether it is made only of single numbers that are no parameters."""
    leaves = list_leaves([loss]) or [loss]
    return all(x.numel() == 1 and not isinstance(x, Parameter) for x in leaves)


def has_own_samples(x: Tensor) -> bool:
    return x.grad_fn in _find_activations(sort([x.grad_fn]))


def _passes_sums_on(node: Node) -> bool:
    """A product does so if at most one factor has a gradient."""
    if get_name(node) in ("Mul", "Dot"):
        return sum(x is not None for x in list_inputs(node)) < 2
    return get_name(node) in _LINEAR


def is_sum(x: Tensor) -> bool:
    """Whether it adds up sums, perhaps with factors, and no mean."""
    stack, seen = [x.grad_fn], set()
    while stack:
        node = stack.pop()
        name = get_name(node)
        if node in seen or "sum" in (name.lower(),
                                     pytorch.get_reduction(node)):
            continue
        if node is None or not _passes_sums_on(node):
            return False
        seen.add(node)
        stack += [x for x in list_inputs(node) if x is not None]
    return True
