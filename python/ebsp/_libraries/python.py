# SPDX-License-Identifier: Apache-2.0
"""What ebsp does to the interpreter as a whole."""
from __future__ import annotations

import gc
import sys
from typing import Any, Callable, Container

# With more classes, a search for their referrers is slower than a plain one.
_FEW_CLASSES = 32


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


def watch_events(names: Container[str],
                 listener: Callable[[str, tuple[Any, ...]], None]) -> None:
    """The listener gets these events of sys.audit until the process ends, such
    as the opening of a file."""
    # Each hash of a tensor is an event, too, and Python calls a hook that is a
    # function three times as fast as one that is a method.
    def hook(event: str, args: tuple[Any, ...]) -> None:
        if event in names:
            listener(event, args)

    sys.addaudithook(hook)
