# SPDX-License-Identifier: Apache-2.0
"""A mini-batch or an output that is cached for skipped turns.

Pickle copies any container or object. Its bytes never leave this process, and
tensors, modules and classes pass beside them.
"""
from __future__ import annotations

import io
import pickle
from typing import Any, Mapping, Sequence

import torch
from torch import Tensor

from .. import _nested
from .._error import Error
from .._patch.pytorch import get_version

_LARGE = 1 << 16  # numbers in an output


def find_tensors(x: Any) -> list[Tensor]:
    """Each call needs it several times, so the usual types come first."""
    if isinstance(x, Tensor):
        return [] if x.is_nested else [x]
    if isinstance(x, (tuple, list, dict)):
        return [y for part in (x.values() if isinstance(x, dict) else x)
                if part is not None and type(part) not in (int, float)
                for y in find_tensors(part)]
    return [y for y in _nested.find(x, torch.is_tensor) if not y.is_nested]


def _resize(x: Tensor, shape: Sequence[int]) -> Tensor:
    """Each axis is cut, or repeated."""
    for axis, (old, new) in enumerate(zip(x.shape, shape)):
        if old != new:
            x = x.index_select(axis, torch.arange(new, device=x.device) % old)
    return x


class _Skipped(torch.autograd.Function):  # type: ignore[misc]
    @staticmethod
    def forward(context: Any, *inputs: Any, **options: Any) -> Any:
        return inputs[0].clone()

    @staticmethod
    def backward(context: Any, *gradients: Any) -> None:
        raise Error("a backward pass needs an output for an earlier "
                    "mini-batch, which another worker has computed: run with "
                    "--mini-batches split")


class _KeptTensor:
    """Logits can be as large as all activations. So of a large output only one
    number is kept, which is expanded without memory."""

    def __init__(self, x: Tensor, is_output: bool) -> None:
        self._id, self._shape = id(x), x.shape
        self._leaf = (torch.empty(0, requires_grad=True) if x.requires_grad
                      else None)
        self._is_reduced = (is_output and x.is_floating_point()
                            and x.numel() > _LARGE and not x.is_inference())
        x = x.detach()
        self._values = (x[(0,) * x.dim()] if self._is_reduced else x).clone()
        if self._is_reduced:  # this goes on counting the changes in place
            x.data = x.new_empty(0)
            self._counter, self._version = x, get_version(x)

    def make(self, shapes: Mapping[int, Sequence[int]]) -> Tensor:
        """`shapes` may have a new one under the id of the original."""
        shape = shapes.get(self._id, self._shape)
        skipped: Any = _Skipped
        values = (self._values if shape is self._shape
                  else _resize(self._values, shape))
        x: Tensor = (values.clone() if self._leaf is None
                     else skipped.apply(values, self._leaf))
        if not self._is_reduced:
            return x
        is_written = get_version(self._counter) != self._version
        return x.repeat(*shape) if is_written else x.expand(*shape)


class _Writer(pickle.Pickler):
    def __init__(self, file: io.BytesIO, is_output: bool) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL)
        self._is_output = is_output
        self.parts: list[Any] = []
        self._numbers: dict[int, tuple[int, Tensor]] = {}  # by id

    def persistent_id(self, x: Any) -> int | None:
        """A tensor stays one object, if the value has it in several places. An
        output of transformers has its loss as an item and as an attribute."""
        if id(x) in self._numbers:
            return self._numbers[id(x)][0]
        if isinstance(x, Tensor) and not isinstance(x, torch.nn.Parameter):
            self._numbers[id(x)] = len(self.parts), x
            x = _KeptTensor(x, self._is_output)
        elif not (callable(x) or isinstance(x, Tensor)):
            return None
        self.parts.append(x)
        return len(self.parts) - 1


class _Reader(pickle.Unpickler):
    def __init__(self, data: bytes, parts: list[Any],
                 shapes: Mapping[int, Sequence[int]]) -> None:
        super().__init__(io.BytesIO(data))
        self._parts, self._shapes = list(parts), shapes

    def persistent_load(self, number: Any) -> Any:
        x = self._parts[number]
        if isinstance(x, _KeptTensor):
            x = self._parts[number] = x.make(self._shapes)
        return x


class Template:
    def __init__(self, value: Any, is_output: bool) -> None:
        file = io.BytesIO()
        writer = _Writer(file, is_output)
        writer.dump(value)
        self._data, self._parts = file.getvalue(), writer.parts
        self._is_tensor = type(value) is Tensor
        tensors = find_tensors(value)
        self._ids = list(map(id, tensors))
        # Whole numbers may be lengths or indices, which fit only these shapes.
        self.can_resize = all(
            x.is_floating_point() and x.numel() and x.layout == torch.strided
            for x in tensors)

    def make(self, shapes: Sequence[Sequence[int]] = ()) -> Any:
        """Returns a new copy, which the script may change. Its tensors may get
        other shapes, in the order of `find_tensors`."""
        new = dict(zip(self._ids, shapes))
        return (self._parts[0].make(new) if self._is_tensor
                else _Reader(self._data, self._parts, new).load())


def keep(value: Any, is_output: bool = False) -> Template | None:
    """None if the value cannot be copied."""
    try:
        template = Template(value, is_output)
        template.make()  # pickle may write what it cannot read
        return template
    except Exception:  # each class refuses in its own way
        return None


def give_zeros(parameters: list[Tensor], zeros: dict[int, Tensor]) -> None:
    """Takes the place of a backward pass, for a gradient scaler or a log. The
    dictionary keeps the gradients for the next call, by the parameters' ids.
    """
    for x in parameters:
        if x.grad is None:
            if (zero := zeros.get(id(x))) is None:
                zero = zeros[id(x)] = torch.zeros_like(x)
            x.grad = zero
