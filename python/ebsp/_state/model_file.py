# SPDX-License-Identifier: Apache-2.0
"""Reads the model of a checkpoint: ebsp-run(5), MODEL FILE."""
from __future__ import annotations

import json
import mmap
import os
from math import prod
from pathlib import Path
from typing import Any, Container, Mapping, Sequence, Tuple

from .. import _abi, _tree
from .._error import Error

_MODEL, _PROGRAM = "model.safetensors", "program.safetensors"
KEPT = "ebsp.keep"  # the names of what ebsp.join keeps beside the model
_TYPES = {"F32": (_abi.PRECISION_FLOAT32, 4),
          "BF16": (_abi.PRECISION_BFLOAT16, 2),
          "F16": (_abi.PRECISION_FLOAT16, 2)}

Stored = Tuple[memoryview, int]  # the bytes of a tensor, and their precision


def _map(path: Path) -> memoryview:
    with path.open("rb") as file:
        return memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY))


def read_resized(run: str | os.PathLike[str]) -> dict[str, Any]:
    """The buffers that have got another shape after the join. The model file
    has zeros in their place. Only states of PyTorch scripts list any."""
    try:
        state = _tree.unpack(_map(_find(Path(run)).with_name(_PROGRAM)),
                             borrows=True)["replica"]
        return {name: _tree.copy(state["constants"][name])
                for name in state["resized"]}
    except (Error, ImportError, KeyError, OSError, TypeError, ValueError):
        return {}


def read(run: str | os.PathLike[str], shapes: Mapping[str, Sequence[int]],
         skipped: Container[str] = ()) -> dict[str, Stored]:
    """The model's tensors, which must be in `shapes`."""
    path = _find(Path(run))
    try:
        tensors = _parse(_map(path))
    except OSError as reason:
        raise Error(f"{path}: {reason.strerror}") from None
    except (AttributeError, KeyError, TypeError, ValueError):
        raise Error(f"{path}: damaged, or not a model of ebsp") from None
    tensors = {name: x for name, x in tensors.items()
               if not (name.startswith(f"{KEPT}.") or name in skipped)}
    for name, (shape, _) in tensors.items():
        if name not in shapes:
            raise Error(f'{path}: the model has no "{name}"')
        if shape != list(shapes[name]):
            raise Error(f'{path}: "{name}" has the shape {shape}, but '
                        f"{list(shapes[name])} in the model")
    return {name: data for name, (_, data) in tensors.items()}


def _find(path: Path) -> Path:
    if not path.is_dir():
        return path
    # A checkpoint gets its name, of a fixed width, when it is complete.
    found = [*path.glob(_MODEL), *path.glob(f"checkpoint-*/{_MODEL}")]
    if not found:
        raise Error(f"{path}: no checkpoint")
    return max(found)


def _parse(file: memoryview) -> dict[str, tuple[list[int], Stored]]:
    header_end = 8 + int.from_bytes(file[:8], "little")
    header = json.loads(bytes(file[8:header_end]))
    header.pop("__metadata__", None)
    tensors = {}
    for name, about in header.items():
        begin, end = about["data_offsets"]
        data = file[header_end:][begin:end]
        precision, width = _TYPES[about["dtype"]]
        if len(data) != width * prod(about["shape"]):
            raise ValueError(name)
        tensors[name] = about["shape"], (data, precision)
    return tensors
