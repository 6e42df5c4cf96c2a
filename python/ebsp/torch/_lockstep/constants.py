# SPDX-License-Identifier: Apache-2.0
"""The frozen parameters of a model, and its buffers that are no levels.

Every worker loads them itself, so they travel only if they differ. A script
may choose their type by its device, and each worker keeps its own.
"""
from __future__ import annotations

import math
from typing import Any, NamedTuple

from torch import Tensor

from ..._error import Error
from .._table import fingerprint
from .tensors import Tensors

_SAMPLES = 16  # numbers by which tensors of different types are compared
# Two roundings of a number to 16 bits differ by less than one of these.
_RELATIVE, _ABSOLUTE = 2.0 ** -7, 2.0 ** -23
# The largest number of float16. Masks hold the largest of their own type.
_LARGEST = 65504.0


class _Outline(NamedTuple):
    """What workers compare in place of a tensor."""

    fingerprint: int
    dtype: str
    samples: list[float]  # none for whole numbers, as in a quantized model

    def matches(self, other: _Outline) -> bool:
        if self.dtype == other.dtype:
            return self.fingerprint == other.fingerprint
        return all(math.isclose(a, b, rel_tol=_RELATIVE, abs_tol=_ABSOLUTE)
                   for a, b in zip(self.samples, other.samples))


def _outline(tensor: Tensor) -> _Outline:
    samples = []
    if tensor.is_floating_point() and tensor.element_size() > 1:
        flat = tensor.data.reshape(-1)
        stride = (len(flat) // _SAMPLES) | 1  # odd, to vary the column
        samples = [max(-_LARGEST, min(x, _LARGEST))
                   for x in flat[::stride][:_SAMPLES].tolist()]
    return _Outline(fingerprint(tensor), str(tensor.dtype), samples)


class Constants:
    def __init__(self, tensors: Tensors) -> None:
        self._tensors = tensors
        # A constant belongs to the state once it is no longer in here.
        self._outlines = {name: _outline(x)
                          for name, x in tensors.constants().items()}

    def describe(self) -> Any:
        return self._outlines

    def compare(self, descriptions: list[Any]) -> None:
        self._outlines = {
            name: own for name, own in self._outlines.items()
            if all(own.matches(_Outline(*other[name]))
                   for other in descriptions if name in other)}

    def save(self) -> dict[str, Any]:
        """Entries of the replica's state."""
        constants = self._tensors.constants()
        self._outlines = outlines = {
            name: own for name, own in self._outlines.items()
            if name in constants
            and own.fingerprint == fingerprint(constants[name])}
        return {"constants": {name: outlines[name].fingerprint
                              if name in outlines else tensor
                              for name, tensor in constants.items()},
                "types": {name: own[1:] for name, own in outlines.items()}}

    def load(self, state: Any) -> None:
        constants = self._tensors.constants()
        for name, stored in state["constants"].items():
            if name not in constants:
                continue
            if isinstance(stored, Tensor):
                _replace(name, constants[name], stored)
                self._outlines.pop(name, None)
            elif name in self._tensors.frozen:
                self._check(name, stored, state.get("types", {}).get(name))

    def _check(self, name: str, stored: int, rest: Any) -> None:
        """Older checkpoints have only the fingerprint."""
        own = self._outlines.get(name)
        if not (own and own.matches(_Outline(stored, *(rest or own[1:])))):
            raise Error(f'the frozen "{name}" has other values than in the '
                        "run: load it from the same file, or seed the "
                        "generator that draws it")


def _replace(name: str, own: Tensor, stored: Tensor) -> None:
    if own.is_floating_point() != stored.is_floating_point():
        raise Error(f'"{name}" is of {own.dtype}, and has to take the values '
                    f"of the run, which are of {stored.dtype}: give it one "
                    "type in all workers")
    own.data = stored.to(own.dtype).to(own.device, copy=True)
