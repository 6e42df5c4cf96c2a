# SPDX-License-Identifier: Apache-2.0
"""The end of --send-env that runs in the user's environment.

It writes a line of JSON that describes the environment. The taker then asks
for packages, each time by a line of JSON. The answer begins with a line that
tells their bytes, and whether these fit the limit. If so, each package has a
line with "file" and "size", which so many bytes follow, or "why" it stays.
"""
from __future__ import annotations

import contextlib
import hashlib
import json
import os
import re
import shutil
import socket
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import IO, Any

from .. import _versions
from . import user
from .packages import (NEWER_GLIBC, OTHER_PYTHON, Package, get_glibc,
                       list_build, list_packages, list_required, name_build,
                       name_requirement)
from .wheels import Wheel

_NOT_LISTED = "ebsp", "pip"  # the host has its own
_PYTHON = "{}.{}".format(*sys.version_info)


def _stamp(package: Package) -> str:
    """It changes with the files of a package that no index has."""
    if package.is_of_index:
        return ""
    states = [(name, file.stat().st_size, file.stat().st_mtime_ns)
              for name, file in Wheel(package).files.items()]
    text = ascii((sorted(states), package.read("entry_points.txt")))
    return hashlib.sha256(text.encode()).hexdigest()


def describe(packages: dict[str, Package]) -> dict[str, Any]:
    first = list_required(packages, ["torch"], bool)
    listed = {name: {"version": x.version, "stamp": _stamp(x),
                     "is_of_torch": name in first}
              for name, x in packages.items() if name not in _NOT_LISTED}
    build = {x: listed.pop(x) for x in list_build(packages)}
    return {"origin": f"{socket.gethostname()}:{sys.prefix}",
            "python": _PYTHON, "packages": listed, "torch": build,
            "build": name_build(packages["torch"]) if build else ""}


def _write_line(value: object) -> None:
    sys.stdout.buffer.write(json.dumps(value).encode() + b"\n")
    sys.stdout.buffer.flush()


def _write_file(name: str, file: IO[bytes]) -> None:
    _write_line({"file": name, "size": file.seek(0, os.SEEK_END)})
    file.seek(0)
    shutil.copyfileobj(file, sys.stdout.buffer)
    sys.stdout.buffer.flush()


def _write_bundled_pip() -> None:
    """An environment of uv has no pip, but its Python has that of ensurepip.
    """
    folders = (sysconfig.get_config_var("WHEEL_PKG_DIR"),
               os.path.join(sysconfig.get_path("stdlib"), "ensurepip"))
    for folder in filter(None, folders):
        for path in Path(folder).rglob("pip-*.whl"):
            with path.open("rb") as file:
                return _write_file(path.name, file)
    return _write_line({"why": "it is not installed"})


def _is_too_old(python: str, package: Package) -> bool:
    least = re.search(r">= *3\.(\d+)", package.pythons)
    return bool(least and int(python.partition(".")[2]) < int(least[1]))


def _find_obstacle(package: Package, wheel: Wheel,
                   request: dict[str, Any]) -> str | None:
    if wheel.obstacle:
        return wheel.obstacle
    if not wheel.files and not package.read("RECORD"):
        return "its files are not listed"
    if request["python"] != _PYTHON and (
            wheel.is_compiled or _is_too_old(request["python"], package)):
        return OTHER_PYTHON
    if not wheel.is_compiled:
        return None
    if package.is_of_conda:
        return "it is compiled for conda"
    if request["has_other_torch"] and "torch" in map(name_requirement,
                                                     package.requirements):
        return "it is compiled for another build of PyTorch"
    if request["glibc"] < get_glibc() and wheel.needs_glibc_after(
            request["glibc"]):
        return NEWER_GLIBC
    return None


def _tell_of_ignored(name: str, wheel: Wheel) -> None:
    for files, fate in ((wheel.built, "are sent, as its build has made them"),
                        (wheel.withheld, "stay here")):
        if files:
            user.note(f"git ignores these files of {name}, which {fate}: "
                      + user.list_some(sorted(x.name for x in files)))


def _answer(packages: dict[str, Package], request: dict[str, Any],
            room: int) -> int:
    """Returns the bytes of the packages that it has sent."""
    if request["names"] == ["pip"] and not (
            "pip" in packages and packages["pip"].read("RECORD")):
        _write_line({"size": 0, "fits": True})
        _write_bundled_pip()
        return 0
    wheels = {x: Wheel(packages[x]) for x in request["names"]}
    obstacles = {name: _find_obstacle(packages[name], x, request)
                 for name, x in wheels.items()}
    size = sum(file.stat().st_size for name, x in wheels.items()
               if not obstacles[name] for file in x.files.values())
    _write_line({"size": size, "fits": size <= room})
    if size > room:
        return 0
    for name, wheel in wheels.items():
        if obstacles[name]:
            _write_line({"why": obstacles[name]})
            continue
        _tell_of_ignored(name, wheel)
        with tempfile.TemporaryFile() as file:
            wheel.write(file)
            _write_file(wheel.name, file)
    return size


def main(limit: str) -> None:
    """Sends at most `limit` bytes of packages."""
    packages, room = list_packages(sys.path), int(limit)
    torch = packages.get("torch")
    if upgrade := _versions.name_upgrade(torch.version if torch else None):
        sys.exit(upgrade)
    # If the taker or ssh has ended, that one says why.
    with contextlib.suppress(BrokenPipeError):
        _write_line(describe(packages))
        for line in sys.stdin.buffer:
            room -= _answer(packages, json.loads(line), room)
    os._exit(0)  # Python would complain of what is left for a broken pipe
