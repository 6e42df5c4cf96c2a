# SPDX-License-Identifier: Apache-2.0
"""What ebsp wraps in torchdata's StatefulDataLoader, and the private name of
it that ebsp uses."""
from __future__ import annotations

from typing import Any, Callable

from . import names

_IS_PREPARED = "_initial_iter_for_state_dict"
_patches: list[Callable[[type], None]] = []  # await the import of that class


def watch_loaders(on_new: Callable[[Any], None],
                  iterate: Callable[..., Any]) -> None:
    """As `watch_new_loaders` and `wrap_iteration` of pytorch.py, whose methods
    this subclass does not call. It takes effect in `install`."""
    def patch(kind: type) -> None:
        names.watch(kind, "__init__", lambda loader, _: on_new(loader))
        names.wrap(kind, "__iter__", iterate)

    _patches.append(patch)


def install(package: Any) -> None:
    for patch in _patches:
        patch(package.StatefulDataLoader)


def drop_prepared_iterator(loader: object) -> None:
    """Before the first epoch `state_dict` makes that epoch's iterator, which
    the next iter() returns. Any other object stays as it is."""
    if _IS_PREPARED in getattr(loader, "__dict__", ()):
        vars(loader)[_IS_PREPARED] = False
