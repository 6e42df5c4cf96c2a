# SPDX-License-Identifier: Apache-2.0
"""What is installed in an environment, and which files belong to it."""
from __future__ import annotations

import csv
import importlib.util
import json
import os
import re
from importlib import metadata
from pathlib import Path
from typing import Any, Callable, Iterable, Iterator
from urllib.parse import unquote, urlparse

# These must come from one build.
TORCHES = ("torch", "torchvision", "torchaudio")
# Why the giver may not send a package.
OTHER_PYTHON = "it is for another Python"
NEWER_GLIBC = "it needs a newer glibc"
_PROJECT_FILES = "pyproject.toml", "setup.py", "setup.cfg"
# Each build of PyTorch requires its own choice of these.
_LIBRARY = re.compile(r"(nvidia|cuda|rocm|intel|onemkl|oneccl|dpcpp)(-.*)?|"
                      r"impi-rt|mkl|tbb|tcmlib|umf|.*triton.*")


def normalize(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def name_requirement(text: str) -> str:
    """The package in a requirement such as "numpy>=2"."""
    return normalize(re.split(r"[^\w.-]", text, maxsplit=1)[0])


def is_library(name: str) -> bool:
    return bool(_LIBRARY.fullmatch(name))


class Package:
    def __init__(self, distribution: metadata.Distribution) -> None:
        self._distribution, fields = distribution, distribution.metadata
        self.name = normalize((fields.get_all("Name") or [""])[0])
        self.version: str = (fields.get_all("Version") or [""])[0]
        self.requirements: list[str] = fields.get_all("Requires-Dist") or []
        self.pythons = (fields.get_all("Requires-Python") or [""])[0]
        self.site = Path(str(distribution.locate_file("")))

    def read(self, name: str) -> str:
        """A file of its metadata, which is empty if it does not exist."""
        return self._distribution.read_text(name) or ""

    @property
    def is_of_conda(self) -> bool:
        return self.read("INSTALLER").strip() == "conda"

    @property
    def _origin(self) -> Any:
        """See PEP 610. conda leaves the folder in which it has built it."""
        text = not self.is_of_conda and self.read("direct_url.json")
        return json.loads(text or "{}")

    @property
    def is_editable(self) -> bool:
        """`setup.py develop` leaves the metadata beside the source."""
        return (bool(self._origin.get("dir_info", {}).get("editable"))
                or not self.site.name.endswith("-packages"))

    @property
    def is_of_index(self) -> bool:
        return not (self._origin or self.is_editable)

    @property
    def is_built_for_torch(self) -> bool:
        return ".so," in self.read("RECORD") and "torch" in map(
            name_requirement, self.requirements)

    @property
    def project(self) -> Path:
        """The folder from which an editable package was installed."""
        path = unquote(urlparse(self._origin.get("url", "")).path)
        folder = Path(path or self.site).resolve()
        return next((x for x in (folder, *folder.parents) if any(
            (x / name).exists() for name in _PROJECT_FILES)), folder)

    def list_commands(self) -> set[str]:
        return {x.name for x in self._distribution.entry_points
                if x.group in ("console_scripts", "gui_scripts")}

    def list_installed(self) -> list[str]:
        """The files that its installer has written, relative to `site`."""
        rows = csv.reader(self.read("RECORD").splitlines())
        # `setup.py install` lists them relative to the folder of the metadata.
        names = [x[0] for x in rows if x] + [
            os.path.normpath(f"metadata/{x}")
            for x in self.read("installed-files.txt").splitlines()]
        return [x for x in names
                if "__pycache__" not in x and (self.site / x).is_file()]

    def _list_modules(self) -> set[str]:
        """The names by which an editable package can be imported."""
        names = {*self.read("top_level.txt").split(),
                 self.name.replace("-", "_")}
        for file in self.list_installed():
            if file.endswith(".pth"):
                for line in (self.site / file).read_text().splitlines():
                    if line.startswith("/"):
                        names.update(_list_importable(Path(line)))
        return set(filter(str.isidentifier, names))

    def list_sources(self) -> dict[Path, Path]:
        """The files of an editable package. Each has the folder from which it
        is imported."""
        files: dict[Path, Path] = {}
        for name in sorted(self._list_modules()):
            spec = importlib.util.find_spec(name)
            if spec and spec.submodule_search_locations:
                for location in spec.submodule_search_locations:
                    top = Path(location).resolve()
                    files.update((x, top.parent) for x in _walk(top))
            elif spec and spec.origin and os.path.isfile(spec.origin):
                files[Path(spec.origin)] = Path(spec.origin).parent
        return files


def _list_importable(folder: Path) -> Iterator[str]:
    yield from (x.stem for x in folder.glob("*.py"))
    yield from (x.parent.name for x in folder.glob("*/__init__.py"))


def _walk(top: Path) -> Iterator[Path]:
    for folder, below, names in os.walk(top):
        below[:] = [x for x in below if not x.startswith((".", "__pycache__"))]
        paths = (Path(folder, x) for x in names if not x.startswith("."))
        yield from filter(Path.is_file, paths)


def list_packages(folders: Iterable[str]) -> dict[str, Package]:
    """By their names. As in an import, an earlier folder hides a later one."""
    found: dict[str, Package] = {}
    for x in map(Package, metadata.distributions(path=list(folders))):
        if x.name and x.version:
            found.setdefault(x.name, x)
    return found


def list_required(packages: dict[str, Package], names: list[str],
                  is_wanted: Callable[[str], bool]) -> list[str]:
    """These packages, and the wanted ones that they require in turn."""
    names = [x for x in names if x in packages]
    for name in names:
        required = {name_requirement(x) for x in packages[name].requirements
                    if "extra" not in x or is_library(name)}
        names += sorted(x for x in required.intersection(packages)
                        if is_wanted(x) and x not in names)
    return names


def list_build(packages: dict[str, Package]) -> list[str]:
    """PyTorch, its companions, and the libraries that its build requires."""
    return (list_required(packages, list(TORCHES), is_library)
            if "torch" in packages else [])


def get_glibc() -> int:
    """The minor version."""
    return int((os.confstr("CS_GNU_LIBC_VERSION") or "").split(".")[1])


def name_build(torch: Package) -> str:
    """Such as "cu126" or "cpu", also where the version does not end in it."""
    if "+" in torch.version:
        return torch.version.partition("+")[2]
    file = torch.site / "torch" / "version.py"
    cuda = file.is_file() and re.search(r"^cuda\b.*'(\d+)\.(\d+)",
                                        file.read_text(), re.MULTILINE)
    return f"cu{cuda[1]}{cuda[2]}" if cuda else "cpu"
