# SPDX-License-Identifier: Apache-2.0
"""Reads what a script has saved and printed, and which samples it has
trained."""
from __future__ import annotations

import json
import math
import re
from collections import Counter
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import Any, Iterator

from lines import Line, read_lines

# The module and the function that read each kind of file.
_READERS = {".pt": ("torch", "load"), ".ckpt": ("torch", "load"),
            ".safetensors": ("safetensors.torch", "load_file"),
            ".npy": ("numpy", "load"), ".txt": ("numpy", "loadtxt")}


@dataclass
class Result:
    files: dict[str, list[float]]  # the numbers in each saved file
    visits: list[int]  # how often each sample was trained, sorted
    lines: list[Line] = field(default_factory=list)
    names: set[str] = field(default_factory=set)  # also of unread files

    def measure_gap(self, other: Result, name: str) -> float:
        """Returns the distance of two files, relative to this one's norm."""
        ours, theirs = self.files[name], other.files.get(name, [])
        if len(ours) != len(theirs):
            return math.inf
        gap = math.dist(ours, theirs) / math.hypot(*ours)
        return math.inf if math.isnan(gap) else gap


def _flatten(saved: Any) -> Iterator[float]:
    """Yields the floating-point numbers of a model or an array."""
    if isinstance(saved, dict):
        for _, value in sorted(saved.get("state_dict", saved).items()):
            yield from _flatten(value)
    elif "float" in str(saved.dtype):
        yield from saved.flatten().tolist()


def _read_file(path: Path) -> list[float]:
    module, function = _READERS[path.suffix]
    read = getattr(import_module(module), function)
    try:
        return list(_flatten(read(path)))
    except Exception:  # each reader has its own errors for a damaged file
        return []


def count_visits(output: str) -> list[int]:
    """Reads the lines of template.WITNESS. The steps that a run has taken
    back do not count."""
    output = re.split("the run goes back by .* to its start", output)[-1]
    steps = set(re.findall(r"step (\S+) trained (\[.*?])", output))
    visits = Counter(i for _, ids in steps for i in json.loads(ids))
    return sorted(visits.values())


def read_result(folder: Path, output: str) -> Result:
    """Of several folders that are named by the time, the newest counts."""
    paths = {re.sub(r"\d{14}", "DATE", str(path.relative_to(folder))): path
             for path in sorted(folder.glob("out/**/*"))}
    files = {name: _read_file(path) for name, path in paths.items()
             if path.suffix in _READERS}
    return Result(files, count_visits(output), read_lines(output), set(paths))
