# SPDX-License-Identifier: Apache-2.0
"""What ebsp does to the interpreter as a whole."""
from __future__ import annotations

import contextlib
import ctypes
import functools
import gc
import io
import os
import sys
import traceback
import weakref
from inspect import CO_OPTIMIZED
from types import FrameType
from typing import Any, Callable, Iterable, Iterator, NoReturn, Tuple

from .names import assign, list_holders, on_undo

_Listener = Callable[[str, Tuple[Any, ...]], None]
_Watcher = Callable[[FrameType, bool], None]

# With more classes, a search for their referrers is slower than a plain one.
_FEW_CLASSES = 32
_FEW_FROZEN = 1000  # Python 3.12 itself freezes some hundred objects
_FINALIZERS, _CHILDREN = "_exitfunc", "_run_finalizers"
_CHANGERS = "open remove unlink rmdir mkdir rename replace symlink link"
# The number of the field `f_locals` in the C structure of a frame.
_COPY_PLACE = sys.implementation.name == "cpython" and {
    (3, 9): 5, (3, 10): 5, (3, 11): 3, (3, 12): 5}.get(sys.version_info[:2])
_listeners: dict[str, list[_Listener]] = {}  # by event
_watchers: dict[_Watcher, set[int]] = {}  # with the ids of their frames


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


def find_objects(is_wanted: Callable[[type], bool]) -> list[Any]:
    """Searches the heap for the objects whose class is wanted. A script does
    not pass all of its schedulers, scalers and optimizers to ebsp.join."""
    with thawed():
        objects = gc.get_objects()
    kinds = set(filter(is_wanted, set(map(type, objects))))
    return [x for x in objects if type(x) in kinds]


def find_instances(base: type) -> list[Any]:
    """Is faster than `find_objects`, but only serves for a class that is
    written in Python, because the instances of such a class refer to it."""
    kinds = [base]
    for kind in kinds:
        kinds += type.__subclasses__(kind)
    if len(kinds) > _FEW_CLASSES:
        return find_objects(lambda kind: issubclass(kind, base))
    with thawed():
        return [x for x in gc.get_referrers(*kinds) if type(x) in kinds]


def remove_temporary_files() -> None:
    """Does that part of Python's exit which runs no code of the script."""
    _listeners.clear()
    for owner, name in ((weakref.finalize, _FINALIZERS),
                        (sys.modules.get("multiprocessing.util"), _CHILDREN)):
        getattr(owner, name, lambda: None)()


# Each hash of a tensor is an event, too, and Python calls a hook that is a
# function three times as fast as one that is a method. At its exit it still
# calls the hook when the globals of this module are gone.
def _hook(event: str, args: tuple[Any, ...],
          listeners: dict[str, list[_Listener]] = _listeners) -> None:
    if event in listeners:
        for listener in listeners[event]:
            listener(event, args)


def watch_events(events: Iterable[str], listener: _Listener) -> None:
    """The listener gets these events of sys.audit, such as the opening of a
    file. Python cannot remove a hook, so all listeners share one. The newest
    comes first."""
    if not _listeners:
        sys.addaudithook(_hook)
    for event in events:
        _listeners.setdefault(event, []).insert(0, listener)
        on_undo(functools.partial(_listeners[event].remove, listener))


class _Veto(BaseException):
    """Takes the argument of `veto` from the audit hook to `_attempt`."""


def _attempt(own: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
    try:
        return own(*args, **options)
    except _Veto as raised:
        instead, = raised.args
    return instead(functools.partial(own, *args, **options))


def allow_vetoes() -> None:
    """An audit hook can only make a call fail. So the functions that change
    files get a wrapper, which like them does not become a method."""
    for name in _CHANGERS.split():
        for module in list_holders(io if name == "open" else os, name):
            own = getattr(module, name)
            assign(module, name, functools.update_wrapper(
                functools.partial(_attempt, own), own))


def veto(instead: Callable[[Callable[..., Any]], Any]) -> None:
    """With this a listener itself cancels the call of its event. `instead`
    gets that call, and gives its result. Returns if there is no wrapper."""
    if sys._getframe(3).f_code is _attempt.__code__:
        raise _Veto(instead)


def _find_copy(frame: FrameType) -> ctypes.c_void_p | None:
    """Before 3.13 a function's frame has a dictionary for a copy of its
    variables. Returns the pointer to that, which CPython keeps behind those to
    the globals and the builtins."""
    if not _COPY_PLACE or not frame.f_code.co_flags & CO_OPTIMIZED:
        return None
    word = ctypes.sizeof(ctypes.c_void_p)
    start = id(frame) + object.__basicsize__
    if sys.version_info >= (3, 11):  # the second field points to the data
        start = ctypes.c_size_t.from_address(start + word).value
    address = start + _COPY_PLACE * word
    before = (ctypes.c_size_t * 2).from_address(address - 2 * word)
    if set(before) != {id(frame.f_globals), id(frame.f_builtins)}:
        return None
    return ctypes.c_void_p.from_address(address)


def _detach_copy(frame: FrameType) -> None:
    """Each look at a frame, and each traced line, fills that dictionary. It
    then holds on to tensors, and the script may have got it from locals() or
    vars(). So the frame gets a new one, with only what exec has added."""
    if not (pointer := _find_copy(frame)) or not pointer.value:
        return
    code = frame.f_code
    old: dict[str, Any] = ctypes.py_object.from_buffer(pointer).value
    own = {*code.co_varnames, *code.co_cellvars, *code.co_freevars}
    new = {name: x for name, x in old.items() if name not in own}
    # A traced `x = locals()` has put x into itself by now.
    for name in [name for name, x in old.items() if x is old]:
        del old[name]
    # No call divides the exchange, so no handler of a signal runs inside it.
    ctypes.pythonapi["Py_IncRef"](ctypes.c_void_p(address := id(new)))
    address, pointer.value = pointer.value, address
    ctypes.pythonapi["Py_DecRef"](ctypes.c_void_p(address))


def read_variables(frame: FrameType) -> dict[str, Any]:
    """Leaves no trace, unlike `f_locals`."""
    _detach_copy(frame)
    found = dict(frame.f_locals)
    _detach_copy(frame)
    return found


def read_scope(frame: FrameType) -> dict[str, Any]:
    """The frame's variables, and the globals that they do not hide."""
    return {**frame.f_globals, **read_variables(frame)}


def _trace(frame: FrameType, event: str, arg: Any) -> None:
    """Before 3.13 Python then sets a function's variables to its `f_locals`.
    A watcher may have detached that copy, so it is read once more."""
    if event in ("line", "return"):
        try:
            for watcher, frames in list(_watchers.items()):
                if id(frame) in frames:
                    watcher(frame, event == "return")
        finally:
            # Each reading of f_locals also fills the copy, which must happen.
            if sys.getrefcount(frame.f_locals) > 2:  # the script holds it
                _detach_copy(frame)
                _ = frame.f_locals
            if not _watchers:
                sys.settrace(functools.partial(_end_trace, frame))


def _end_trace(frame: FrameType, *_: Any) -> None:
    """Runs at the next call after the last traced line."""
    sys.settrace(None)
    _detach_copy(frame)


def watch_lines(frames: list[FrameType], watcher: _Watcher) -> None:
    """Calls it before each further line of these frames, and with True when
    one returns, unless a debugger traces them. For a new frame getattr returns
    None, and runs no Python."""
    if frames and sys.gettrace() in (None, getattr):
        _watchers[watcher] = set(map(id, frames))
        for frame in frames:
            _detach_copy(frame)
            frame.f_trace = _trace
        sys.settrace(getattr)


def unwatch_lines(*watchers: _Watcher) -> None:
    """Removes these watchers, or else all."""
    for watcher in watchers or list(_watchers):
        _watchers.pop(watcher, None)
    if not _watchers and sys.gettrace() is getattr:
        sys.settrace(None)
        for frame, _ in traceback.walk_stack(sys._getframe()):
            if frame.f_trace:
                _detach_copy(frame)
            frame.f_trace = None


os.register_at_fork(after_in_child=unwatch_lines)


def watch_exit(listener: Callable[[SystemExit], None]) -> None:
    """The listener gets the SystemExit that ends the process, and none that is
    caught. Python has no hook for that. But it reads the exception's code, and
    is the only reader that has no frame."""
    def get_code(request: SystemExit) -> Any:
        frame: Any = sys._getframe()
        while frame and frame.f_code.co_name == "get_code":
            frame = frame.f_back  # the package may be loaded under two names
        if not frame:
            listener(request)
        return code.__get__(request)

    def exit(status: object = None, /) -> NoReturn:
        """Up to Python 3.11 sys.exit may create no exception object."""
        raise SystemExit() if status is None else SystemExit(status)

    clear_cache = ctypes.PYFUNCTYPE(None, ctypes.py_object)(
        ("PyType_Modified", ctypes.pythonapi))
    attributes = gc.get_referents(vars(SystemExit))[0]
    code = attributes["code"]
    attributes["code"] = property(get_code, code.__set__, code.__delete__)
    clear_cache(SystemExit)
    if isinstance(sys.exit, type(len)):  # the start-up hook has not run
        sys.exit = exit
