# SPDX-License-Identifier: Apache-2.0
"""Compares the arguments that ebsp knows with those that a function has."""
from __future__ import annotations

import inspect
from inspect import Parameter, Signature
from typing import Any, Callable

_Function = Callable[..., Any]


def _read(function: _Function) -> Signature | None:
    """A function that is written in C may have no signature."""
    try:
        return inspect.signature(function)
    except (TypeError, ValueError):
        return None


def list_positional(function: _Function) -> list[str]:
    """The names of the arguments that can be given by their position."""
    parameters = (_read(function) or Signature()).parameters.values()
    return [x.name for x in parameters if x.kind < Parameter.VAR_POSITIONAL]


def _passes_all_on(function: _Function) -> bool:
    parameters = (_read(function) or Signature()).parameters.values()
    return [x.kind for x in parameters] == [Parameter.VAR_POSITIONAL,
                                            Parameter.VAR_KEYWORD]


def find_receiver(owner: Any, name: str) -> Any:
    """The function of this name. Where a subclass takes only *args and
    **kwargs, as those of TRL do, it is the method that gets them."""
    function = getattr(owner, name)
    for kind in type(owner).__mro__:
        if (inspect.ismethod(function) and _passes_all_on(function)
                and name in vars(kind)):
            function = vars(kind)[name].__get__(owner)
    return function


def find_misfit(function: Any, arguments: list[str]) -> str | None:
    """Says why the function cannot take these arguments, which are written as
    in names.Names. A positional one may have another name, as it often has in
    a subclass, but it must not have moved."""
    if not callable(function):
        return "it is no function"
    if not (signature := _read(function)):
        return None
    positional = [x for x in arguments if x.isidentifier()]
    keywords = {x[:-1]: None for x in arguments if x.endswith("=")}
    for i, name in enumerate(list_positional(function)):
        if name in positional and positional.index(name) != i:
            return f"the argument '{name}' has moved"
    bind = signature.bind_partial if "..." in arguments else signature.bind
    try:
        bind(*positional, **keywords)
    except TypeError as error:
        return str(error)
    return None


def pass_on_unknown(wrapper: _Function) -> _Function:
    """A wrapper gets a library's function and then its arguments. If it has a
    fixed list of these, all further ones go past it, into its calls of that
    function. So a release may add optional arguments, and may give the old
    ones by keyword."""
    parameters = inspect.signature(wrapper).parameters.values()
    if any(x.kind >= Parameter.VAR_POSITIONAL for x in parameters):
        return wrapper
    known = [x.name for x in parameters][1:]

    def call(own: _Function, /, *args: Any, **options: Any) -> Any:
        if not options and len(args) <= len(known):
            return wrapper(own, *args)
        ours = dict([*zip(known, known), *zip(list_positional(own), known)])
        named = {ours[x]: options.pop(x) for x in ours if x in options}
        return wrapper(
            lambda *given: own(*given, *args[len(known):], **options),
            *args[:len(known)], **named)

    return call
