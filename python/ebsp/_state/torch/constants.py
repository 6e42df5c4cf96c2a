# SPDX-License-Identifier: Apache-2.0
"""The frozen parameters of a model, and its buffers that do not travel.

Every worker loads them itself, so they travel only if they differ. A script
may choose their type by its device, and each worker keeps its own.

What a subclass has in its attributes, such as the codes and scales of a
quantized weight, counts as further constants.
"""
from __future__ import annotations

import math
import weakref
from typing import Any, NamedTuple

import torch
from torch import Tensor

from ..._error import Error
from ..._patch import pytorch
from .. import classes
from . import dense
from .anatomy import (Inner, has_wide_floats, is_dense, is_encoded,
                      is_subclass, is_wrapper, list_inner, strip)
from .checksums import checksum
from .table import fingerprint, list_buffers
from .tensors import Tensors
from .values import put_together, take_apart

_SAMPLES = 16  # numbers by which tensors of different types are compared
# Two roundings of a number to 16 bits differ by less than one of these.
_RELATIVE, _ABSOLUTE = 2.0 ** -7, 2.0 ** -23
# The largest number of float16. Masks hold the largest of their own type.
_LARGEST = 65504.0
# A GPU spreads its random numbers over its multiprocessors.
_UNLIKE = (", and do that on the processor, because unlike GPUs draw other "
           "numbers from one seed")


class _Outline(NamedTuple):
    """What workers compare in place of a tensor."""

    checksum: int
    dtype: str
    samples: list[float]  # none for whole numbers, as in a quantized model

    def matches(self, other: _Outline) -> bool:
        if self.dtype == other.dtype:
            return self.checksum == other.checksum
        return are_close(self.samples, other.samples)


def sample(tensor: Tensor) -> list[float]:
    """A few of its numbers, if they are floats of at least 16 bits."""
    if not has_wide_floats(tensor):
        return []
    flat = strip(tensor).reshape(-1)
    stride = (len(flat) // _SAMPLES) | 1  # odd, to vary the column
    return [max(-_LARGEST, min(x, _LARGEST))
            for x in flat[::stride][:_SAMPLES].tolist()]


def are_close(own: list[float], other: list[float]) -> bool:
    """Whether two samples differ only by the rounding of their types."""
    return all(math.isclose(a, b, rel_tol=_RELATIVE, abs_tol=_ABSOLUTE)
               for a, b in zip(own, other))


def _outline(tensor: Tensor) -> _Outline:
    return _Outline(checksum(tensor), str(tensor.dtype), sample(tensor))


class _Constant(NamedTuple):
    tensor: Tensor
    root: str  # the name of the parameter or buffer that has it
    inner: Inner | None = None


def _is_alias(x: Tensor, of: Tensor) -> bool:
    return is_dense(x) and is_dense(of) and x.data_ptr() == of.data_ptr()


class Constants:
    def __init__(self, tensors: Tensors) -> None:
        self._tensors = tensors
        # A layer may take an inner tensor from its weight in the first pass,
        # as Linear8bitLt does with the scales.
        self._moved: dict[str, tuple[weakref.ref[Tensor], str]] = {}
        constants, roots = self._list(), tensors.constants()
        self._moved = {name: (weakref.ref(x.tensor), x.root)
                       for name, x in constants.items() if x.inner}
        # A constant belongs to the state once it is no longer in here.
        self._outlines = {name: _outline(x.tensor)
                          for name, x in constants.items() if x.root in roots}

    def _list(self) -> dict[str, _Constant]:
        """Of the tensors in the vector it has what their values lack."""
        tensors, roots = self._tensors, self._tensors.constants()
        found = {name: _Constant(x, name) for name, x in roots.items()
                 if not is_wrapper(x)}
        for name, (find, root) in self._moved.items():
            if (moved := find()) is not None:
                found[name] = _Constant(moved, root)
        roots.update(
            (entry.name, x) for entry, x in zip(
                tensors.entries, (*tensors.trained, *tensors.get_buffers()))
            if is_subclass(x) and (is_encoded(x) or not is_wrapper(x)))
        for root, x in roots.items():
            for inner in list_inner(x):
                y = inner.value
                if not isinstance(y, Tensor):
                    y = torch.tensor(y, dtype=torch.float64, device="cpu")
                if not (y.is_meta or _is_alias(y, x)):
                    found[root + inner.path] = _Constant(y, root, inner)
        return found

    def describe(self) -> Any:
        return self._outlines

    def compare(self, descriptions: list[Any]) -> None:
        self._outlines = {
            name: own for name, own in self._outlines.items()
            if all(own.matches(_Outline(*other[name]))
                   for other in descriptions if name in other)}

    def save(self) -> dict[str, Any]:
        """Entries of the replica's state."""
        constants = {name: x.tensor for name, x in self._list().items()}
        self._outlines = outlines = {
            name: own for name, own in self._outlines.items()
            if name in constants
            and own.checksum == checksum(constants[name])}
        return {"constants": {name: outlines[name].checksum
                              if name in outlines else _take_apart(tensor)
                              for name, tensor in constants.items()},
                "types": {name: own[1:] for name, own in outlines.items()}}

    def load(self, state: Any) -> None:
        """The state also has the buffers that the lead has resized."""
        constants = {**{x.name: _Constant(x.get(), x.name)
                        for x in self._tensors.buffers}, **self._list()}
        for name, stored in state["constants"].items():
            if name not in constants:
                continue
            if not isinstance(stored, int):
                self._replace(name, constants[name], stored)
                self._outlines.pop(name, None)
            elif constants[name].root in self._tensors.frozen:
                self._check(name, constants[name].tensor, stored,
                            state.get("types", {}).get(name))

    def _check(self, name: str, tensor: Tensor, stored: int,
               rest: Any) -> None:
        """Older checkpoints have a fingerprint in place of the checksum, and
        the oldest ones nothing else."""
        own = self._outlines.get(name)
        if not (own and (own.matches(_Outline(stored, *(rest or own[1:])))
                         or stored == fingerprint(tensor))):
            raise Error(f'the frozen "{name}" has other values than in the '
                        "run: load it from the same file, or seed the "
                        "generator that draws it" + _UNLIKE * tensor.is_cuda)

    def _replace(self, name: str, constant: _Constant, stored: Any) -> None:
        own, _, inner = constant
        if inner and inner.value is not own:
            number = type(inner.value)(stored.item())
            classes.write_attributes(inner.holder, {inner.key: number})
        elif isinstance(stored, Tensor):
            _replace_dense(name, own, stored)
        else:
            self._assign(own, put_together(stored, own))

    def _assign(self, own: Tensor, new: Tensor) -> None:
        """`data` can be assigned only in some layouts."""
        if own.is_sparse or own.is_quantized:
            own.data = new
            return
        places = [(module, key) for _, x, module, key
                  in list_buffers(self._tensors.whole) if x is own]
        for module, key in places:
            pytorch.get_buffers(module)[key] = new
        if own.is_nested and not places:
            for row, given in zip(own.unbind(), new.unbind()):
                row.copy_(given)
        elif not places:
            own.resize_as_sparse_(new).copy_(new)


def _take_apart(x: Tensor) -> Any:
    return x if is_dense(x) else take_apart(strip(x))


def _replace_dense(name: str, own: Tensor, stored: Tensor) -> None:
    """The attributes of a subclass may refer to its memory, and a state_dict
    that the script keeps refers to the counts of BatchNorm."""
    if own.is_floating_point() != stored.is_floating_point():
        raise Error(f'"{name}" is of {own.dtype}, and has to take the values '
                    f"of the run, which are of {stored.dtype}: give it one "
                    "type in all workers")
    if (is_subclass(own) or not own.dim()) and dense.can_fill(own, stored):
        dense.fill(strip(own), stored)
    else:
        own.data = dense.copy(stored.to(own.dtype), own.device)
