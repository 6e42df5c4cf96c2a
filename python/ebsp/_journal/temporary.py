# SPDX-License-Identifier: Apache-2.0
"""The temporary files that the script's variables name, as of its best model.

Each process has its own, and they end with it. So unlike its results they are
part of a state.
"""
from __future__ import annotations

import os
import time
from pathlib import Path, PurePath
from typing import Any, Callable

import torch
from torch import Tensor

from .. import _tree

_TICK = 0.02  # seconds by which the time of a file may lag behind the clock


class Temporary:
    def __init__(self, is_temporary: Callable[[str], bool]) -> None:
        """The function knows the paths that this process has made so."""
        self._is_temporary, self._since = is_temporary, time.time() - _TICK

    def _find(self, variable: Any) -> Path | None:
        if type(variable) is str or issubclass(type(variable), PurePath):
            path = os.path.realpath(str(variable).replace("\0", ""))
            return Path(path) if self._is_temporary(path) else None
        return None

    def list_changed(self, variable: Any) -> dict[str, Path]:
        """Those that were written since the join, by their relative names."""
        if not (top := self._find(variable)):
            return {}
        return {str(x.relative_to(top)): x for x in (top, *top.rglob("*"))
                if x.is_file() and x.stat().st_mtime > self._since}

    def write(self, variable: Any, name: str, content: Tensor) -> Path | None:
        """Returns the file, unless it would be no temporary one."""
        top = self._find(variable)
        if not (top and (file := self._find(top / name))):
            return None
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(_tree.pack(content)[-1].read())
        return file


def read(file: Path) -> Tensor:
    data = bytearray(file.read_bytes())
    return (torch.frombuffer(data, dtype=torch.uint8) if data
            else torch.empty(0, dtype=torch.uint8, device="cpu"))
