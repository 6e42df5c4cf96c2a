# SPDX-License-Identifier: Apache-2.0
"""Reads the source of the methods that a subclass of the Trainer overrides.

All workers must know before their first window whether they get whole
mini-batches, and a trial call might generate text for minutes.
"""
from __future__ import annotations

import ast
import functools
import inspect
from typing import Any

from ..._script import list_nodes

_HOME = "transformers."
_CHANGING = {"append", "extend", "pop", "popleft"}  # methods of a buffer


def is_original(method: Any) -> bool:
    """A patch may have taken the name and the module of what it wraps."""
    names = getattr(method, "__globals__", {})
    return str(names.get("__name__")).startswith(_HOME)


def _parse(function: Any) -> ast.AST | None:
    code = getattr(inspect.unwrap(function), "__code__", None)
    return code and next((
        x for x in list_nodes(code.co_filename)
        if isinstance(x, ast.FunctionDef) and code.co_firstlineno == min(
            [x.lineno, *(y.lineno for y in x.decorator_list)])), None)


def _name_attribute(node: ast.AST | None) -> str:
    """The x of `self.x` or `self.x[i]`, or else an empty text."""
    while isinstance(node, ast.Subscript):
        node = node.value
    return node.attr if isinstance(node, ast.Attribute) and getattr(
        node.value, "id", None) == "self" else ""


@functools.lru_cache(maxsize=None)
def _read(kind: type, method: str) -> list[ast.AST | None]:
    """The nodes of the overrides, and of the subclass's other methods that
    these name. None stands for a method without a source."""
    classes = [vars(x) for x in kind.__mro__
               if not x.__module__.startswith(_HOME)]
    nodes: list[ast.AST | None] = []
    names = [method]
    for name in names:
        for function in (x[name] for x in classes if name in x):
            function = getattr(function, "__func__", function)
            if inspect.isfunction(function):
                tree = _parse(function)
                nodes += ast.walk(tree) if tree else [None]
                names += set(map(_name_attribute, nodes)).difference(names)
    return nodes


def list_attributes(trainer: Any, method: str) -> list[str]:
    """Those of the trainer that its overrides of this method name."""
    nodes = _read(trainer.__class__, method)
    return sorted(set(map(_name_attribute, nodes)) - {""})


def _has_effect(node: ast.AST | None) -> bool:
    if isinstance(getattr(node, "ctx", None), (ast.Store, ast.Del)):
        return bool(_name_attribute(node))
    if isinstance(node, ast.Attribute):
        return node.attr == "generate" or bool(
            node.attr in _CHANGING and _name_attribute(node.value))
    if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "next":
        return any(map(_name_attribute, node.args[:1]))
    return node is None


def keeps_state(trainer: Any, method: str) -> bool:
    """Whether an override changes an attribute of the trainer, or generates.
    """
    return any(map(_has_effect, _read(trainer.__class__, method)))
