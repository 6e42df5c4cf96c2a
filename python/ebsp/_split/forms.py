# SPDX-License-Identifier: Apache-2.0
"""Takes the tensors out of the arguments and outputs of a call."""
from __future__ import annotations

import copy
import dataclasses
import enum
import numbers
from collections.abc import MutableMapping
from types import SimpleNamespace
from typing import Any, Callable, Iterable, Iterator

import torch
from torch import Tensor
from torch.nn import Parameter

from .. import _nested
from .._objects import get_attributes

_PLAIN = (type(None), numbers.Number, str, enum.Enum, slice, torch.dtype,
          torch.device)
_PLAIN_MAKERS: tuple[Any, ...] = object.__new__, SimpleNamespace.__new__


def _is_tensor(x: Any) -> bool:
    """Whether its rows can be taken and sent."""
    return (isinstance(x, Tensor) and x.layout == torch.strided
            and (type(x) in (Tensor, Parameter)
                 or type(x).__torch_dispatch__ is Tensor.__torch_dispatch__)
            and not (x.is_meta or x.is_nested or x.is_quantized))


def _list_items(x: Any) -> dict[Any, Any] | None:
    """None if it is no container."""
    if isinstance(x, (list, tuple)):
        return dict(enumerate(x))
    if isinstance(x, MutableMapping):
        return dict(x.items())
    is_record = dataclasses.is_dataclass(type(x)) and get_attributes(x)
    return vars(x) if is_record else None


def _list_leaves(x: Any) -> Iterator[Any]:
    if (items := _list_items(x)) is None:
        yield x
    else:
        for item in items.values():
            yield from _list_leaves(item)


def _rebuild(x: Any, convert: Callable[[Any], Any]) -> Any:
    if (items := _list_items(x)) is None:
        return convert(x)
    items = {key: _rebuild(item, convert) for key, item in items.items()}
    if isinstance(x, (list, tuple)):
        return _nested.rebuild(x, items.values())
    new = copy.copy(x)
    for key, item in items.items():
        (new if isinstance(x, MutableMapping) else vars(new))[key] = item
    return new


class Form:
    """A value in lists, tuples, dictionaries and data classes. Its leaves are
    tensors, plain values such as numbers, and objects of other classes."""

    def __init__(self, value: Any) -> None:
        self.tensors: list[Tensor] = []
        self.plain: list[Any] = []
        self.objects: list[Any] = []
        for x in _list_leaves(value):
            (self.tensors if _is_tensor(x) else self.plain
             if isinstance(x, _PLAIN) else self.objects).append(x)
        self.value = value

    def fill(self, tensors: Iterable[Tensor],
             objects: Iterable[Any] | None = None) -> Any:
        """A value like this one, with other tensors and objects."""
        new, others = iter(tensors), iter(objects or self.objects)
        return _rebuild(self.value, lambda x: next(new) if _is_tensor(x)
                        else x if isinstance(x, _PLAIN) else next(others))


def can_put_off(x: Any) -> bool:
    """Whether the attributes are all that the object has."""
    return bool(get_attributes(x)) and type(x).__new__ in _PLAIN_MAKERS


def put_off(like: Any, compute: Callable[[], Any]) -> Any:
    """An object like this one, which gets the attributes of what `compute`
    returns only when the script asks for one."""
    def get(self: Any, name: str) -> Any:
        if name not in names:
            raise AttributeError(name)
        vars(self).update(vars(compute()), **vars(self))
        return vars(self)[name]

    kind: Any = type(like)
    names = set(vars(like))
    return kind.__new__(type(kind.__name__, (kind,), {"__getattr__": get}))
