# SPDX-License-Identifier: Apache-2.0
"""Checks that a library has the names that ebsp uses, with the arguments that
ebsp knows, and replaces them."""
from __future__ import annotations

import contextlib
import enum
import functools
import inspect
import re
import sys
from types import CodeType, FunctionType, ModuleType
from typing import Any, Callable, Iterable, Iterator, NamedTuple

from .. import _versions
from .._error import Error
from . import places, signatures

# The name of each library and its tested versions, by its module. The newest
# version comes last.
TESTED = {"torch": ("PyTorch", f"{_versions.PYTORCH} to 2.16"),
          "transformers": ("transformers", "4.57 and 5.27"),
          "lightning": ("Lightning", "2.6"),
          "accelerate": ("accelerate", "1.16")}


class Convenience(enum.Enum):
    """What a training can do without. Workers may have unequal versions, so
    one that lacks a convenience must make the same collective calls as one
    that has it."""

    EVALUATION = "leaving its evaluations to one worker"
    OPERATIONS = "counting the operations of all workers"
    TOKENS = "counting the input tokens of all workers"
    LOSS = "correcting the logged loss after local steps and in new workers"
    HYPERPARAMETERS = "logging the hyperparameters again in a new lead worker"


class Names(NamedTuple):
    """A row of a table. `paths` has names such as "a.b" that begin at `owner`,
    with spaces between them.

    A function is followed by the arguments that ebsp gives it, or takes in its
    place. In "f(x, y=, ...)" ebsp knows x by its position and y by its name,
    and passes on all others. Without the dots all others must be optional."""

    owner: object
    paths: str
    find: Callable[[Any, str], bool]
    convenience: Convenience | None = None  # None if the training needs them

    def only_for(self, convenience: Convenience | None) -> Names:
        return self._replace(convenience=convenience)


# `check` enters what this process has to do without, and why.
lacking: dict[Convenience, str] = {}
_checked: dict[str, str] = {}  # the versions of the libraries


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


def _list_faults(row: Names) -> Iterator[str]:
    for path, call in re.findall(r"([\w.]+)(\(.*?\))?", row.paths):
        name = f"{_describe(row.owner)}.{path}"
        if not row.find(row.owner, path):
            yield name
        elif call:
            *above, last = path.split(".")
            function = signatures.find_receiver(
                functools.reduce(getattr, above, row.owner), last)
            if misfit := signatures.find_misfit(
                    function, re.findall(r"[\w.=]+", call)):
                yield f"{name}{call} [{misfit}]"


def check(library: str, table: Iterable[Names],
          package: ModuleType | None = None) -> None:
    """Fails with all that the training needs and the library lacks, and notes
    the conveniences that are lost. `package` is for a library that has several
    names."""
    name, tested = TESTED[library]
    top = package.__name__.partition(".")[0] if package else library
    version = str(getattr(sys.modules.get(top), "__version__", "(unknown)"))
    _checked[library] = version
    faults: dict[Convenience | None, list[str]] = {}
    for row in table:
        for fault in _list_faults(row):
            faults.setdefault(row.convenience, []).append(fault)
    for convenience, found in faults.items():
        text = (f"ebsp needs {', '.join(found)}, which {name} {version} "
                f"does not have: ebsp is tested with {name} {tested}")
        if not convenience:
            raise Error(text)
        lacking[convenience] = text


def has(convenience: Convenience) -> bool:
    return convenience not in lacking


def describe_untested() -> str:
    """Names the checked libraries that are newer than their tested release, in
    words that can follow "apart from" in the verdict. No signature shows that
    a function computes something else. The text is empty if there are none."""
    newer = []
    for library, version in sorted(_checked.items()):
        name, tested = TESTED[library]
        if _versions.parse(version) > _versions.parse(tested.split()[-1]):
            newer.append(f"{name} {version}")
    return f"any changes in the untested {' and '.join(newer)}" * bool(newer)


def _describe(owner: object) -> str:
    return (owner if isinstance(owner, (type, ModuleType))
            else type(owner)).__name__


# ---- patches ----

_training = contextlib.ExitStack()
_scope: contextlib.ExitStack | None = None  # undoes the patches made now
_ABSENT = object()
_SHORT_CUTS = ("_torchdynamo_orig_callable", "_torchdynamo_inline",
               "get_compiler_config")
undo = _training.close


@contextlib.contextmanager
def until(scope: contextlib.ExitStack | None) -> Iterator[None]:
    """The patches that are made in this context last until the scope is
    closed. Without one they last for good."""
    global _scope
    before, _scope = _scope, scope
    try:
        yield
    finally:
        _scope = before


for_training = functools.partial(until, _training)


def on_undo(function: Callable[[], object]) -> None:
    if _scope:
        _scope.callback(function)


def assign(owner: Any, name: str, value: object) -> None:
    """Sets an attribute. `undo` leaves it if the script has set it since."""
    before = getattr(owner, "__dict__", {}).get(name, _ABSENT)

    def restore() -> None:
        if vars(owner).get(name) is not value:
            return
        if before is _ABSENT:
            delattr(owner, name)
        else:
            setattr(owner, name, before)

    places.correct_warnings()
    setattr(owner, name, value)
    on_undo(restore)


def guard(wrapper: Callable[..., Any]) -> list[Callable[..., Any]]:
    """Returns a list with the wrapper, in which `undo` puts one that only
    passes the call on. The script may have kept or wrapped a patch."""
    held = [wrapper]
    on_undo(lambda: held.__setitem__(
        0, lambda own, /, *args, **options: own(*args, **options)))
    return held


def hide_inner(function: Any) -> Any:
    """Removes the attributes by which torch.compile goes straight to an inner
    function. functools.wraps copies them to each wrapper, and the compiler
    would then drop that."""
    for name in _SHORT_CUTS:
        vars(function).pop(name, None)
    return function


def wraps(own: Any) -> Callable[[Any], Any]:
    """As functools.wraps, for a function that may come from torch.compile."""
    return lambda wrapper: hide_inner(functools.wraps(own)(wrapper))


def wrap(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replaces a function of a module or class, or a method of one object. The
    wrapper gets the old one before its arguments, and need not know them all.
    """
    own = getattr(owner, name)
    held = guard(signatures.pass_on_unknown(wrapper))

    @wraps(own)
    def call(*args: Any, **options: Any) -> Any:
        return held[0](own, *args, **options)

    assign(owner, name, call)


def list_holders(owner: Any, name: str) -> list[ModuleType]:
    """The module of a function, and those that have imported it by name."""
    own = getattr(owner, name)
    return [x for x in list(sys.modules.values())
            if type(x) is ModuleType and vars(x).get(name) is own]


@contextlib.contextmanager
def also_in_importers(owner: Any, name: str,
                      but: object = None) -> Iterator[None]:
    """The modules that have imported this function by name get the one that
    replaces it in this context."""
    holders = list_holders(owner, name)
    yield
    for holder in holders:
        if holder not in (owner, but):
            assign(holder, name, getattr(owner, name))


def precede(owner: Any, name: str, before: Callable[[Any], None]) -> None:
    """`before` gets the first argument of each call, such as the object."""
    def call(own: Any, /, *args: Any, **options: Any) -> Any:
        before(args[0] if args else None)
        return own(*args, **options)

    wrap(owner, name, call)


def call_only_if(owner: Any, name: str, is_due: Callable[[], bool]) -> None:
    """Otherwise the function does nothing, and returns None."""
    def call(own: Any, /, *args: Any, **options: Any) -> Any:
        return own(*args, **options) if is_due() else None

    wrap(owner, name, call)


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
    """As `wrap`, but only in this context."""
    with contextlib.ExitStack() as scope:
        with until(scope):
            wrap(owner, name, wrapper)
        yield
