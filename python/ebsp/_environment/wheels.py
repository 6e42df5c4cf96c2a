# SPDX-License-Identifier: Apache-2.0
"""Packs an installed package as a wheel, for a host whose index lacks it."""
from __future__ import annotations

import csv
import io
import os
import re
import sys
import zipfile
from pathlib import Path
from typing import IO

from .ignored import Unknown, find_ignored
from .packages import Package

# The giver decides whether compiled files fit the host, so any tag will do.
_TAG = "py3-none-any"
_WHEEL = f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {_TAG}\n"
_COMPILED = re.compile(r"\.so(\.|$)")
_GLIBC = re.compile(rb"\0GLIBC_2\.(\d+)(?=[.\0])")
# What a build writes into a package, which cannot be imported without it.
_BUILT = re.compile(r".*\.so(\.[\d.]+)?|_*version_*\.py")


class Wheel:
    def __init__(self, package: Package) -> None:
        self._package = package
        self._stem = "-".join(x.replace("-", "_")
                              for x in (package.name, package.version))
        self.name = f"{self._stem}-{_TAG}.whl"
        self._texts: dict[str, str] = {}
        # Files of an editable package that git ignores.
        self.built: set[Path] = set()
        self.withheld: set[Path] = set()
        self.obstacle: str | None = None  # why it cannot be made
        try:
            self.files = (self._place_sources() if package.is_editable
                          else self._place_installed())
        except Unknown as error:
            self.files, self.obstacle = {}, str(error)

    @property
    def is_compiled(self) -> bool:
        return any(map(_COMPILED.search, self.files))

    def needs_glibc_after(self, minor: int) -> bool:
        """A library has the versions of its symbols as texts."""
        return any(int(x) > minor for name, file in self.files.items()
                   if _COMPILED.search(name)
                   for x in _GLIBC.findall(file.read_bytes()))

    def _place_sources(self) -> dict[str, Path]:
        """They lie outside of site-packages on the host, too, so all workers
        take them for the user's own code. Each keeps its whole path, from
        which _host/editables.py finds the project."""
        folder = f"editable/{self._package.name}"
        sources = self._package.list_sources()
        self._texts[f"{self._stem}.pth"] = "".join(
            f"../../../{folder}{x}\n" for x in sorted(set(sources.values())))
        installed = {(self._package.site / x).resolve()
                     for x in self._package.list_installed()}
        for x in find_ignored(sources.keys() - installed,
                              {self._package.project, *sources.values()}):
            (self.built if _BUILT.fullmatch(x.name) else self.withheld).add(x)
        return {f"{self._stem}.data/data/{folder}{x}": x for x in sources
                if x not in self.withheld}

    def _place_installed(self) -> dict[str, Path]:
        """The installer writes the commands and the metadata anew."""
        files, commands = {}, self._package.list_commands()
        for name in self._package.list_installed():
            file = Path(os.path.normpath(self._package.site / name))
            if not name.startswith(".."):
                if not name.partition("/")[0].endswith(".dist-info"):
                    files[name] = file
            elif file.parent.name == "bin":
                if file.name not in commands:
                    files[f"{self._stem}.data/scripts/{file.name}"] = file
            elif Path(sys.prefix) in file.parents:
                inside = file.relative_to(sys.prefix)
                files[f"{self._stem}.data/data/{inside}"] = file
        return files

    def _list_texts(self) -> dict[str, str]:
        info, read = f"{self._stem}.dist-info", self._package.read
        texts = {**self._texts, f"{info}/WHEEL": _WHEEL,
                 f"{info}/METADATA": read("METADATA") or read("PKG-INFO"),
                 **{f"{info}/{x}": read(x)
                    for x in ("entry_points.txt", "top_level.txt") if read(x)}}
        record = io.StringIO()
        csv.writer(record).writerows(
            (x, "", "") for x in (*self.files, *texts, f"{info}/RECORD"))
        return {**texts, f"{info}/RECORD": record.getvalue()}

    def write(self, to: IO[bytes]) -> None:
        """Nothing is compressed, because ssh does that."""
        with zipfile.ZipFile(to, "w", strict_timestamps=False) as wheel:
            for name, file in self.files.items():
                if ".data/scripts/" in name:
                    wheel.writestr(zipfile.ZipInfo.from_file(
                        file, name, strict_timestamps=False),
                        point_script(file.read_bytes(), "python"))
                else:
                    wheel.write(file, name)
            for name, text in self._list_texts().items():
                wheel.writestr(name, text)


def point_script(script: bytes, python: str) -> bytes:
    """Makes a script for any Python one for this interpreter."""
    first, _, rest = script.partition(b"\n")
    if first.startswith(b"#!") and b"python" in first:
        return b"#!%s\n%s" % (os.fsencode(python), rest)
    return script
