# SPDX-License-Identifier: Apache-2.0
"""Imports an editable package from the copy of its project, if --send has made
one. The package then finds the files around it, such as its configurations."""
from __future__ import annotations

import os
import sys


def _has_all(copy: str, modules: str) -> bool:
    """A copy lacks what git ignores, such as a compiled extension."""
    return all(os.path.exists(f"{copy}{folder[len(modules):]}/{name}")
               for folder, _, names in os.walk(modules)
               if "__pycache__" not in folder for name in names)


def prefer_copies(top: str, copy: str) -> None:
    """`copy` mirrors the folder `top` of the user's machine. The modules of
    --send-env lie below editable/NAME, under the path that they have there."""
    sent = f"{sys.prefix}/editable/"
    for i, folder in enumerate(sys.path):
        origin = "/" + folder[len(sent):].partition("/")[2]
        if folder.startswith(sent) and f"{origin}/".startswith(f"{top}/"):
            project = copy + origin[len(top):]
            if _has_all(project, folder):
                sys.path[i] = project
