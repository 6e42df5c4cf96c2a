# SPDX-License-Identifier: Apache-2.0
"""What ebsp replaces in safetensors. That library opens its files outside of
Python, so the audit hook does not see them."""
from __future__ import annotations

import contextlib
import importlib
import os
import sys
from typing import Any, Callable

from .names import wrap

# The modules for the frameworks import the package's function by name.
_MODULES = "safetensors", "safetensors.torch", "safetensors.numpy"


def watch_saves(before: Callable[[str], object]) -> None:
    """`before` gets the real path of each file that the script is about to
    save, even if it imports the library only later."""
    def save(own: Any, tensor_dict: Any, filename: Any, *args: Any,
             **options: Any) -> Any:
        before(os.path.realpath(filename))
        return own(tensor_dict, filename, *args, **options)

    with contextlib.suppress(ImportError):
        importlib.import_module("safetensors")
    for module in map(sys.modules.get, _MODULES):
        if hasattr(module, "serialize_file"):
            wrap(module, "serialize_file", save)
