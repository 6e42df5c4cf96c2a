# SPDX-License-Identifier: Apache-2.0
"""Notices when the user's code reads a variable that is set in the user's
shell, and not on this host. The agent knows the names, and no value."""
from __future__ import annotations

import os
import sys
from types import FrameType
from typing import Any

from .findings import tell

# These modules read a variable for their caller.
_RELAYS = "os", "collections.abc", "posixpath", __name__
# This one reads it for a configuration, as ${oc.env:NAME}.
_RESOLVER = "omegaconf.resolvers"


def _name_reader(frame: FrameType) -> str | None:
    """None if a library reads the variable for itself."""
    from .._script import get_module, is_users
    while frame.f_back and get_module(frame) in _RELAYS:
        frame = frame.f_back
    if get_module(frame).startswith(_RESOLVER):
        return "a configuration"
    file = os.path.basename(frame.f_code.co_filename)
    return f"{file}:{frame.f_lineno}" if is_users(frame) else None


def watch(unset: set[str]) -> None:
    """A variable that the script sets itself is equal on all hosts, unless
    that was only done because it was unset, as by dotenv."""
    from .._patch.environ import wrap_lookup
    missed: set[str] = set()

    def look_up(own: Any, variables: Any, name: str) -> Any:
        try:
            return own(variables, name)
        except KeyError:
            missed.add(name)
            raise
        finally:
            if name in missed and (reader := _name_reader(sys._getframe(2))):
                unset.discard(name)
                tell("variable", f"{name} {reader}")

    wrap_lookup(unset, look_up)
