# SPDX-License-Identifier: Apache-2.0
"""Finds out whether a subclass of DataLoader looks at its mini-batches.

If it does not, ebsp may send uncollated samples through it. The experiment
runs in a forked process, and reads nothing from the data set.
"""
from __future__ import annotations

from itertools import islice
from typing import Any

from .sketch import call_in_fork

# Their loaders do no more with a mini-batch than to move it to a device.
_LIBRARIES = "torch.", "torchdata.", "accelerate."
_BATCHES = 256  # a subclass may look only at some, as mixup does by chance


def only_forwards(loader: Any) -> bool:
    if type(loader).__iter__.__module__.startswith(_LIBRARIES):
        return True
    try:
        return bool(call_in_fork(lambda: _send_dummy(loader)))
    except Exception:  # it has needed a real mini-batch
        return False


def _send_dummy(loader: Any) -> bool:
    asked = []

    class Dummy:
        def __getattribute__(self, name: str) -> Any:
            asked.append(name)  # isinstance asks for __class__
            return object.__getattribute__(self, name)

    dummy = Dummy()
    base: Any
    for base in type(loader).__mro__:
        if base.__module__.startswith(_LIBRARIES):
            base.__iter__ = lambda _: iter([dummy] * 2 * _BATCHES)
    given = set(map(id, islice(loader, _BATCHES)))
    return given == {id(dummy)} and not asked
