# SPDX-License-Identifier: Apache-2.0
"""The page and the file of its raw tables, which need not exist yet."""
import os
import re
from pathlib import Path

import pages

from .plan import Options

_NAME = "reproduction.md"  # of both, in different folders
SUMMARY = "In short"  # the title of the section that no program writes
BALANCE = "Mini-batches that fit the machines"


def locate(o: Options) -> Path:
    """Returns its path, and makes an empty page if there is none."""
    path = Path(o.out, _NAME)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
    return path


def read_section(o: Options, title: str) -> str:
    return pages.read(locate(o), pages.section(title)) or ""


def link(source: Path, target: Path) -> str:
    """Returns the path by which one folder's page links to the other's."""
    return os.path.relpath(Path(target, _NAME), source)


def write(folder: Path, text: str) -> None:
    os.makedirs(folder, exist_ok=True)
    Path(folder, _NAME).write_text(
        re.sub(r"\n{3,}", "\n\n", text).strip() + "\n")


def write_section(o: Options, title: str, text: str) -> None:
    """Replaces the section, or appends it."""
    if read_section(o, title):
        pages.write(locate(o), pages.section(title), text)
    else:
        write(o.out, f"{locate(o).read_text()}\n{text}")
