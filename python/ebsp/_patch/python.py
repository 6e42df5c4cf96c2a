# SPDX-License-Identifier: Apache-2.0
"""What ebsp needs of the interpreter: its heap, the variables of functions,
and wrappers around built-in functions."""
from __future__ import annotations

import contextlib
import copyreg
import functools
import gc
import pkgutil
import signal
import sys
import weakref
from inspect import CO_OPTIMIZED
from itertools import compress
from types import (BuiltinFunctionType, CellType, FrameType, FunctionType,
                   ModuleType)
from typing import Any, Callable, Iterator

from .._script import keeps_locals
from .names import also_in_importers, assign

# Whether `f_locals` is a view, so that a look at a function leaves no trace.
HAS_VIEWS = sys.version_info >= (3, 13)

# With more classes, a search for their referrers is slower than a plain one.
_FEW_CLASSES = 32
# Most objects have these classes, and no search is for them.
_COMMON = {dict, tuple, list, set, FunctionType, CellType, weakref.ref,
           BuiltinFunctionType}
_FEW_FROZEN = 1000  # Python 3.12 itself freezes some hundred objects
_FINALIZERS, _CHILDREN = "_exitfunc", "_run_finalizers"


@contextlib.contextmanager
def thawed() -> Iterator[None]:
    """gc.freeze hides objects from searches and collections, but not in this
    context. Afterwards the younger ones are frozen, too, so each use collects
    what has become garbage since the last."""
    with contextlib.ExitStack() as stack:
        if gc.get_freeze_count() > _FEW_FROZEN:
            gc.unfreeze()
            stack.callback(gc.freeze)
            gc.collect()
        yield


def _read_heap() -> tuple[list[Any], list[type]]:
    with thawed():
        objects = gc.get_objects()
    objects = [x for x in objects if type(x) not in _COMMON]
    return objects, list(map(type, objects))


_list_heap = _read_heap


@contextlib.contextmanager
def searching_once() -> Iterator[None]:
    """A look at the heap takes a tenth of a second. While the script makes no
    objects, one look serves all searches, and keeps all objects alive."""
    global _list_heap
    _list_heap = cached = functools.cache(_read_heap)
    try:
        yield
    finally:
        _list_heap = _read_heap
        cached.cache_clear()  # the look has found this cache, too


def find_objects(is_wanted: Callable[[type], bool]) -> list[Any]:
    """Searches the heap for the objects whose class is wanted. A script does
    not pass all of its schedulers, scalers and optimizers to ebsp.join."""
    objects, kinds = _list_heap()
    wanted = set(filter(is_wanted, set(kinds)))
    return list(compress(objects, map(wanted.__contains__, kinds)))


def find_instances(base: type) -> list[Any]:
    """Is faster than `find_objects`, but only serves for a class that is
    written in Python, because the instances of such a class refer to it."""
    kinds = [base]
    for kind in kinds:
        kinds += type.__subclasses__(kind)
    if len(kinds) > _FEW_CLASSES or _list_heap is not _read_heap:
        return find_objects(lambda kind: issubclass(kind, base))
    with thawed():
        return [x for x in gc.get_referrers(*kinds) if type(x) in kinds]


def remove_temporary_files() -> None:
    """Does that part of Python's exit which runs no code of the script. As
    there, pools and daemons end before the folder with their sockets goes."""
    getattr(weakref.finalize, _FINALIZERS, lambda: None)()
    util = sys.modules.get("multiprocessing.util")
    if not (finalize := getattr(util, _CHILDREN, None)):
        return
    with contextlib.suppress(ValueError):  # only the main thread may
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # or PyTorch would raise
    finalize(0)
    for child in sys.modules["multiprocessing"].active_children():
        if child.daemon:
            child.terminate()
    finalize()


def has_snapshot(frame: FrameType) -> bool:
    """Whether `f_locals` is the dictionary that locals() returns in a
    function. Each look at it copies the variables into it."""
    return not HAS_VIEWS and bool(frame.f_code.co_flags & CO_OPTIMIZED)


def shares_snapshot(frame: FrameType) -> bool:
    """Whether the script would notice a look at this frame's variables."""
    return has_snapshot(frame) and keeps_locals(frame.f_code)


def read_variables(frame: FrameType) -> dict[str, Any]:
    """Without views, call this only where the trained model depends on it. A
    snapshot would keep tensors alive that the script deletes. So the copies
    are taken out of it again, unless a debugger may write it back."""
    if shares_snapshot(frame):
        return {}
    variables, code = frame.f_locals, frame.f_code
    found = dict(variables)
    if has_snapshot(frame) and not sys.gettrace():
        for name in code.co_varnames + code.co_cellvars + code.co_freevars:
            variables.pop(name, None)
    return found


def read_scope(frame: FrameType) -> dict[str, Any]:
    """The frame's variables, and the globals that they do not hide."""
    return {**frame.f_globals, **read_variables(frame)}


class _Wrapper:
    """Stands for a built-in function. Like that it does not become a method,
    and can be pickled. It also equals it, as `os.supports_dir_fd` needs."""

    def __init__(self, path: str, own: Any, call: Callable[..., Any]) -> None:
        functools.update_wrapper(self, own)
        self._path, self._own, self._call = path, own, call

    def __call__(self, /, *args: Any, **options: Any) -> Any:
        return self._call(self._own, *args, **options)

    def __reduce__(self) -> tuple[Any, ...]:
        return pkgutil.resolve_name, (self._path,)

    def __eq__(self, other: object) -> bool:
        return bool(self._own == other)

    def __hash__(self) -> int:
        return hash(self._own)

    def __repr__(self) -> str:
        return repr(self._own)


def _reduce_builtin(function: Any) -> Any:
    """Pickle stores a function by its name, and demands the same object there.
    So one that the script has kept is stored as its wrapper is."""
    named = getattr(sys.modules.get(function.__module__), function.__name__,
                    None)
    return (named if function == named else function).__reduce__()


def wrap_builtin(module: ModuleType, name: str,
                 call: Callable[..., Any]) -> None:
    """As names.wrap, for a function that is not written in Python, and also in
    the modules that have imported it by name. Imports use those of posix."""
    wrapper = _Wrapper(f"{module.__name__}:{name}", getattr(module, name),
                       call)
    copyreg.pickle(BuiltinFunctionType, _reduce_builtin)
    with also_in_importers(module, name, but=sys.modules["posix"]):
        assign(module, name, wrapper)
