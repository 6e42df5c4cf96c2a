# SPDX-License-Identifier: Apache-2.0
"""What ebsp does to the interpreter as a whole."""
from __future__ import annotations

import builtins
import ctypes
import functools
import gc
import io
import os
import sys
import weakref
from typing import Any, Callable, Iterable, NoReturn, Tuple

from .names import assign, on_undo

_Listener = Callable[[str, Tuple[Any, ...]], None]

# With more classes, a search for their referrers is slower than a plain one.
_FEW_CLASSES = 32
_FINALIZERS, _CHILDREN = "_exitfunc", "_run_finalizers"
_listeners: dict[str, list[_Listener]] = {}  # by event


def find_objects(is_wanted: Callable[[type], bool]) -> list[Any]:
    """Searches the heap for the objects whose class is wanted. A script does
    not pass all of its schedulers, scalers and optimizers to ebsp.join."""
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
    return [x for x in gc.get_referrers(*kinds) if type(x) in kinds]


def remove_temporary_files() -> None:
    """Does that part of Python's exit which runs no code of the script."""
    for owner, name in ((weakref.finalize, _FINALIZERS),
                        (sys.modules.get("multiprocessing.util"), _CHILDREN)):
        getattr(owner, name, lambda: None)()


# Each hash of a tensor is an event, too, and Python calls a hook that is a
# function three times as fast as one that is a method.
def _hook(event: str, args: tuple[Any, ...]) -> None:
    if event in _listeners:
        for listener in _listeners[event]:
            listener(event, args)


def watch_events(events: Iterable[str], listener: _Listener) -> None:
    """The listener gets these events of sys.audit, such as the opening of a
    file. Python cannot remove a hook, so all listeners share one."""
    if not _listeners:
        sys.addaudithook(_hook)
    for event in events:
        _listeners.setdefault(event, []).append(listener)
        on_undo(functools.partial(_listeners[event].remove, listener))


def _wrap_builtin(module: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Like the built-in function, a partial does not become a method."""
    own = getattr(module, name)
    assign(module, name,
           functools.update_wrapper(functools.partial(wrapper, own), own))


def wrap_open(wrapper: Callable[..., Any]) -> None:
    """The wrapper gets `open` before its arguments."""
    for module in builtins, io:
        _wrap_builtin(module, "open", wrapper)


def guard_os(functions: str, leaves_out: Callable[[str], bool]) -> None:
    """These functions of `os` do nothing if `leaves_out` is true of their
    first path. shutil and pathlib call them, too."""
    def call(own: Callable[..., None], /, *args: Any, **options: Any) -> None:
        fd = options.get("dir_fd", options.get("src_dir_fd"))
        folder = "" if fd is None else f"/proc/self/fd/{fd}"
        if not (args and leaves_out(os.path.join(folder,
                                                 os.fsdecode(args[0])))):
            own(*args, **options)

    for name in functions.split():
        _wrap_builtin(os, name, call)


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
