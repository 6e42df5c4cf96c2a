# SPDX-License-Identifier: Apache-2.0
"""Tells caches, downloads and locks from results. They are made to be shared,
and compiled code or child processes read them, which see no drafts."""
from __future__ import annotations

import os
import re
import sys
import traceback
from pathlib import Path
from types import FrameType
from typing import Iterator

from ..._script import get_module, is_users
from ..earlier import CACHES
from .scratch import START

_SYSTEM = re.compile(r"/(proc|sys|dev(?!/shm/.*/))/|/memfd:")
# The word has to stand alone, because "runs/no_cache" may hold results.
_NAMES = re.compile(r"[/.]cache(s|_dir)?(/|$)|\.lock$")
_VARIABLES = ("HF_HOME HF_HUB_CACHE HF_DATASETS_CACHE TORCH_HOME "
              "XDG_CACHE_HOME")
# It is matched with "module:function" of each library on the stack.
_MAKERS = re.compile(
    r"torch\.(utils\.(data|cpp_extension)|_inductor|_dynamo\.(?!eval_frame))"
    r"|(triton|numba|filelock|wandb\.sdk|mlflow\.store|datasets\.builder"
    r"|torch\.hub|torchvision\.datasets|urllib\.request)\b"
    r"|huggingface_hub\..*download:|datasets\..*:map$|(tar|zip)file:extract")
_SEEKERS = "importlib.metadata", "inspect", "linecache", "gettext"
_SPELLERS = os.path.realpath.__code__, Path.resolve.__code__


def _walk_frames() -> Iterator[FrameType]:
    return (frame for frame, _ in traceback.walk_stack(sys._getframe(1)))


def is_below(path: str, folder: str) -> bool:
    return f"{path}/".startswith(f"{folder.rstrip('/')}/")


def has_path(path: str) -> bool:
    """The folder of the run may itself lie in a cache."""
    for folder in filter(None, map(os.getenv, _VARIABLES.split())):
        folder = os.path.realpath(folder)
        if is_below(path, folder) and not is_below(START, folder):
            return True
    rest = "/" + os.path.relpath(path, START)
    return bool(is_of_system(path) or _NAMES.search(rest)
                or any(part in f"{rest}/" for part in CACHES))


def is_of_system(path: str) -> bool:
    return bool(_SYSTEM.match(path))


def is_seeking_installed() -> bool:
    """Whether the caller looks for a package, a source file or a translation,
    or only spells out a path. Launchers do so before they start the script."""
    return any(get_module(frame) in _SEEKERS or frame.f_code in _SPELLERS
               for frame in _walk_frames())


def is_importing() -> bool:
    """Whether the caller is a library that is being imported."""
    return next((get_module(frame) != "__main__" and not is_users(frame)
                 for frame in _walk_frames()
                 if frame.f_code.co_name == "<module>"), False)


def is_being_filled() -> bool:
    """Whether the caller is a library that loads data, fetches, compiles, or
    is being imported."""
    return is_importing() or any(
        _MAKERS.match(f"{get_module(frame)}:{frame.f_code.co_name}")
        and not is_users(frame)
        for frame in _walk_frames())


def is_making_temporary() -> bool:
    return any(get_module(frame) == "tempfile" for frame in _walk_frames())
