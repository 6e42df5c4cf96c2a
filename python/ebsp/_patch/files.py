# SPDX-License-Identifier: Apache-2.0
"""Wraps the functions of Python and PyTorch that take the name of a file."""
from __future__ import annotations

import contextlib
import importlib
import logging
import sys
from typing import Any, Callable

from . import names
from .python import wrap_builtin

# Some versions of Python keep functions of os in these classes.
_KEEPERS = {"pathlib": "_NormalAccessor", "glob": "_StringGlobber"}
_KEPT_OPENS = {"tarfile": "bltn_open", "bz2": "_builtin_open"}
# A handler of logging opens each file in this method, with the `open` that it
# has stored in this attribute.
_OPEN_LOG, _LOGS_OPEN = "_open", "_builtin_open"
# These write their files in Rust.
_CLASSES = "tokenizers.Tokenizer", "tokenizers.models.Model"


def wrap_function(path: str, call: Callable[..., Any]) -> None:
    """`path` is a name such as "os.stat"."""
    home, _, name = path.rpartition(".")
    if home in _CLASSES:
        package, _, kind = home.rpartition(".")
        with contextlib.suppress(AttributeError, TypeError):  # it is sealed
            names.wrap(getattr(sys.modules.get(package), kind), name, call)
        return
    module = importlib.import_module(home)
    if not (own := getattr(module, name, None)):
        return
    if home == "torch":
        # Pickle finds a function by its module and its name. So the old one
        # stays in torch.serialization, and the new one belongs to torch.
        with names.also_in_importers(module, name, but=module.serialization):
            names.wrap(module, name, call)
        getattr(module, name).__module__ = home
        return
    wrap_builtin(module, name, call)
    places = [(getattr(sys.modules.get(x), kind, None), name)
              for x, kind in _KEEPERS.items()]
    places += [(sys.modules.get(x), kept) for x, kept in _KEPT_OPENS.items()]
    for owner, kept in places:
        if getattr(owner, kept, None) is own:
            names.assign(owner, kept, getattr(module, name))
    if path == "io.open":
        wrapper = open  # at the exit a log may be opened when the name is gone
        names.precede(logging.FileHandler, _OPEN_LOG,
                      lambda handler: setattr(handler, _LOGS_OPEN, wrapper))
