# SPDX-License-Identifier: Apache-2.0
"""Objects that steer an optimizer, such as a schedule without a state_dict."""
from __future__ import annotations

import dis
from types import FunctionType
from typing import Any

from torch.nn import Module
from torch.optim import Optimizer

from ..._libraries.fabric import unwrap_optimizer
from ..._objects import Parts, get_attributes
from .wrappers import list_nested


def _sets_options(kind: type) -> bool:
    """Whether a method names the groups, and assigns to some entry."""
    return any(type(x) is FunctionType
               and "param_groups" in x.__code__.co_names
               and dis.opmap["STORE_SUBSCR"] in x.__code__.co_code[::2]
               for base in kind.__mro__ for x in vars(base).values())


def _list_items(x: Any) -> list[Any]:
    return list(x[:8]) if type(x) in (list, tuple) else [x]


def list_steering(x: Any, optimizers: list[Optimizer]) -> Parts:
    """The other attributes of an object that holds one of these optimizers or
    its groups, and steps or sets their options. A trainer has the model, too.
    """
    kind, parts = type(x), get_attributes(x)
    if type(parts) is not dict or not parts or issubclass(kind, Optimizer):
        return {}
    joined = {id(y) for opt in optimizers for inner in list_nested(opt)
              for y in (inner, *inner.param_groups)}
    others = {name: part for name, part in parts.items() if joined.isdisjoint(
        id(unwrap_optimizer(y)) for y in _list_items(part))}
    if len(others) == len(parts) or issubclass(kind, Module):
        return {}
    signs = [callable(getattr(kind, "step", None)), _sets_options(kind)]
    has_model = any(issubclass(type(y), Module) for part in others.values()
                    for y in _list_items(part))
    return others if (all if has_model else any)(signs) else {}
