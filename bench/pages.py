# SPDX-License-Identifier: Apache-2.0
"""Makes tables in Markdown, and writes them into the pages that show them.

A place in a page is a regular expression. Its first group is the text that a
program has made, and may replace.
"""
from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

Row = Iterable[object]


class Place(NamedTuple):
    name: str  # for the error if a page lacks it
    pattern: str


def table_under(heading: str, n_before: int = 0) -> Place:
    """A table of a section, which has `n_before` others before it."""
    text, rows = r"(?:[^#|\n].*\n|\n)*", r"(?:\|.*\n)*\|.*(?=\n(?!\|))"
    return Place(f'table under "{heading}"',
                 rf"^#+ {re.escape(heading)}\n"
                 rf"(?:{text}{rows}\n){{{n_before}}}{text}({rows})")


def section(title: str) -> Place:
    """A section of the second level, with its heading and its subsections."""
    return Place(f'section "{title}"',
                 rf"^(## {re.escape(title)}\n[\s\S]*?)\s*(?=^## |\Z)")


def block(comment: str) -> Place:
    """What stands between this comment and the comment "end"."""
    return Place(f'comment "{comment}"',
                 rf"<!-- {re.escape(comment)} -->\n([\s\S]*?)<!-- end -->")


def table_lines(head: Sequence[str], rows: Iterable[Row]) -> Iterator[str]:
    """Yields the lines of a table, each row as soon as it is there."""
    def line(cells: Row) -> str:
        return "| " + " | ".join(map(str, cells)) + " |"

    yield line(head)
    yield "|---" * len(head) + "|"
    yield from map(line, rows)


def table(head: Sequence[str], rows: Iterable[Row]) -> str:
    return "\n".join(table_lines(head, rows))


def read(page: Path, place: Place) -> str | None:
    """Returns the text at a place, or None if the page lacks the place."""
    found = re.search(place.pattern, page.read_text(), re.MULTILINE)
    return found[1] if found else None


def write(page: Path, place: Place, new: str) -> None:
    """Replaces the text at a place. Ends the program if the page lacks it."""
    text = page.read_text()
    found = re.search(place.pattern, text, re.MULTILINE)
    if not found:
        raise SystemExit(f"{page} has no {place.name}")
    page.write_text(text[:found.start(1)] + new + text[found.end(1):])
