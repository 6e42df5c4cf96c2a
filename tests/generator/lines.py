# SPDX-License-Identifier: Apache-2.0
"""Holds the lines that a run shows against those of the script alone."""
from __future__ import annotations

import re
from collections import defaultdict
from dataclasses import dataclass
from itertools import takewhile, zip_longest
from typing import Iterable

STEP = "an optimizer steps"  # a run alone prints this

_FRACTION = re.compile(r"-?\d+\.(\d+)(?:e([-+]\d+))?")


@dataclass
class Line:
    text: str
    step: int  # how many came before it; only known of a run alone

    @property
    def words(self) -> str:
        """These include whole numbers, which no rounding excuses."""
        return "".join(_FRACTION.sub("#", self.text).split())

    @property
    def kind(self) -> str:
        return re.sub(r"\d", "", self.words)

    def measure_gap(self, other: Line) -> float:
        """Returns the largest distance of two fractions, beyond one unit of
        the last digit."""
        pairs = zip(*(_FRACTION.finditer(x.text) for x in (self, other)))
        return max([0.0, *(abs(float(a[0]) - float(b[0]))
                           - 10.0 ** (int(a[2] or 0) - len(a[1]))
                           for a, b in pairs)])


def read_lines(output: str) -> list[Line]:
    return [Line(text, step) for step, part in enumerate(output.split(STEP))
            for text in re.findall(r"(?m)^> .*", part)]


def measure_rounding(exact: list[Line],
                     rounded: list[Line]) -> dict[str, float]:
    """Returns the largest gap in each kind of line. A single line may have a
    small one by chance."""
    gaps: dict[str, float] = defaultdict(float)
    for a, b in zip(exact, rounded):
        if a.words == b.words:
            gaps[a.kind] = max(gaps[a.kind], a.measure_gap(b))
    return dict(gaps)


def find_difference(alone: list[Line], shown: list[Line],
                    tolerances: dict[str, float], least: float,
                    has_break: bool) -> str | None:
    """With a break, one process has printed the first lines and another one
    the last. The second may repeat lines. It may also be ahead of the first,
    and then the lines between two steps are shown by neither."""
    def count_same(pairs: Iterable[tuple[Line, Line]]) -> int:
        return len(list(takewhile(bool, (
            a.words == b.words
            and a.measure_gap(b) <= max(tolerances.get(a.kind, 0), least)
            for a, b in pairs))))

    first = count_same(zip(alone, shown))
    if first == len(alone) == len(shown):
        return None
    if has_break:
        last = count_same(zip(reversed(alone), reversed(shown)))
        unshown = alone[first:len(alone) - last]
        if (first + last >= len(shown) and (last or not shown)
                and len({x.step for x in unshown}) <= 1):
            return None
    ours, theirs = (f'"{x.text}"' if x else "nothing" for x in next(
        zip_longest(shown[first:], alone[first:])))
    return f"line {first + 1} is {ours}, alone {theirs}"
