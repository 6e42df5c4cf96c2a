# SPDX-License-Identifier: Apache-2.0
"""The file reproduction.md, which need not exist yet."""
import re
from pathlib import Path

import pages

from .plan import Options

SUMMARY = "In short"  # the title of the section that no program writes
BALANCE = "Mini-batches that fit the machines"


def locate(o: Options) -> Path:
    """Returns its path, and makes an empty page if there is none."""
    path = Path(o.out, "reproduction.md")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
    return path


def read_section(o: Options, title: str) -> str:
    return pages.read(locate(o), pages.section(title)) or ""


def write(o: Options, text: str) -> None:
    locate(o).write_text(re.sub(r"\n{3,}", "\n\n", text).strip() + "\n")


def write_section(o: Options, title: str, text: str) -> None:
    """Replaces the section, or appends it."""
    if read_section(o, title):
        pages.write(locate(o), pages.section(title), text)
    else:
        write(o, f"{locate(o).read_text()}\n{text}")
