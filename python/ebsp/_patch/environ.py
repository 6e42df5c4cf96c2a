# SPDX-License-Identifier: Apache-2.0
"""Wraps the lookup in os.environ, which `get`, `in` and os.getenv use, too."""
from __future__ import annotations

import os
from typing import Any, Callable


def wrap_lookup(names: set[str], wrapper: Callable[..., Any]) -> None:
    """The wrapper sees only these names, and gets the old function first."""
    kind: Any = type(os.environ)
    own = kind.__getitem__

    def look_up(variables: Any, name: Any) -> Any:
        if name in names:
            return wrapper(own, variables, name)
        return own(variables, name)

    kind.__getitem__ = look_up
