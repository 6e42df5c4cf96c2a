# SPDX-License-Identifier: Apache-2.0
"""Checks that a library has the names that ebsp uses, and replaces them."""
from __future__ import annotations

import contextlib
import functools
import inspect
import sys
from types import CodeType, FunctionType, ModuleType
from typing import Any, Callable, Iterable, Iterator, NamedTuple

from .._error import Error

# The name of each library and its tested versions, by its module.
TESTED = {"torch": ("PyTorch", "1.13 and 2.16"),
          "transformers": ("transformers", "4.57 and 5.27"),
          "lightning": ("Lightning", "2.6"),
          "accelerate": ("accelerate", "1.16")}


class Names(NamedTuple):
    """A row of a table. `paths` has names such as "a.b" that begin at `owner`,
    with spaces between them."""

    owner: object
    paths: str
    find: Callable[[Any, str], bool]


def _has_path(owner: Any, path: str) -> bool:
    """The last property of a path is not evaluated."""
    name, _, rest = path.partition(".")
    if not rest:
        return hasattr(type(owner), name) or hasattr(owner, name)
    return hasattr(owner, name) and _has_path(getattr(owner, name), rest)


def _list_code_names(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _list_code_names(inner)


def _is_in_methods(owner: Any, path: str) -> bool:
    *way, name = path.split(".")
    if way and not _has_path(owner, ".".join(way)):
        return False
    owner = functools.reduce(getattr, way, owner)
    kind = owner if isinstance(owner, type) else type(owner)
    return _has_path(owner, name) or any(
        name in _list_code_names(inspect.unwrap(method).__code__)
        for base in kind.__mro__ for method in vars(base).values()
        if isinstance(method, FunctionType)
        and isinstance(inspect.unwrap(method), FunctionType))


def present(owner: object, paths: str) -> Names:
    """Attributes that exist already."""
    return Names(owner, paths, _has_path)


def later(owner: object, paths: str) -> Names:
    """Attributes that an object gets only later. The methods of its class must
    mention them."""
    return Names(owner, paths, _is_in_methods)


def optional(paths: str) -> Names:
    """Names that only some versions have, and that ebsp can do without."""
    return Names(None, paths, lambda owner, path: True)


def check(library: str, table: Iterable[Names],
          package: ModuleType | None = None) -> None:
    """Fails with all names of the table that the library lacks. `package` is
    for a library that has several names."""
    missing = [f"{_describe(row.owner)}.{path}" for row in table
               for path in row.paths.split() if not row.find(row.owner, path)]
    if missing:
        name, tested = TESTED[library]
        top = package.__name__.partition(".")[0] if package else library
        version = getattr(sys.modules.get(top), "__version__", "(unknown)")
        raise Error(f"ebsp needs {', '.join(missing)}, which {name} {version} "
                    f"does not have: ebsp is tested with {name} {tested}")


def _describe(owner: object) -> str:
    return (owner if isinstance(owner, (type, ModuleType))
            else type(owner)).__name__


def wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a function of a module or class, or a method of one object. The
    wrapper gets the old one before its arguments."""
    own = getattr(owner, name)

    @functools.wraps(own)
    def call(*args: Any, **options: Any) -> Any:
        return wrapper(own, *args, **options)

    setattr(owner, name, call)


def precede(kind: type, name: str, before: Callable[[Any], None]) -> None:
    """`before` gets the object whenever this method of a class is called."""
    def call(own: Any, self: Any, /, *args: Any, **options: Any) -> Any:
        before(self)
        return own(self, *args, **options)

    wrap(kind, name, call)


def watch(kind: type, name: str, after: Callable[[Any, Any], None]) -> None:
    """`after` gets the object and the result of each call of this method."""
    def call(own: Any, self: Any, /, *args: Any, **options: Any) -> Any:
        result = own(self, *args, **options)
        after(self, result)
        return result

    wrap(kind, name, call)


def replace_options(kind: type, new: dict[str, Any]) -> None:
    """Each new object of the class gets these options for the given ones."""
    def init(own: Any, *args: Any, **options: Any) -> None:
        own(*args, **{**options, **new})

    wrap(kind, "__init__", init)


@contextlib.contextmanager
def wrapped(owner: Any, name: str,
            wrapper: Callable[..., Any]) -> Iterator[None]:
    """As `wrap`, for a method of one object and only in this context."""
    before = vars(owner).get(name)
    wrap(owner, name, wrapper)
    try:
        yield
    finally:
        if before:
            setattr(owner, name, before)
        else:
            delattr(owner, name)
