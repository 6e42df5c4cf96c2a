# SPDX-License-Identifier: Apache-2.0
"""Keeps the results in results.json, and makes the table of ebsp-tools(7)."""
from __future__ import annotations

import json
import re
import textwrap
from typing import Any

from catalog import HERE, Row
from judgement import Result
from table import MANUAL, TOLERANCE, replace_table

RESULTS = HERE / "results.json"
_LINE = " {:26} {:5} {:5} {:19} {}"


def format_gap(gap: float | None) -> str:
    return "-" if gap is None else format(gap, ".0e" if 0 < gap < 0.001
                                          else "g")


def list_notes(result: Result, timed: Result) -> list[str]:
    rounding = result.get("rounding", {}).get("end") or 0
    notes = {f"other rounding alone: {rounding:g}": rounding > TOLERANCE,
             "one worker computes all": not all(result["samples"]),
             "timed from the second epoch on": timed.get("from_second_epoch"),
             "other files": result["missing_files"] + result["further_files"]}
    return [note for note, applies in notes.items() if applies]


def format_entry(entry: dict[str, Any]) -> str:
    timed = entry.get("speed", {})
    result = entry.get("plain", timed)
    verdict = re.split(",| from ", result["verdict"])[0]
    notes = "; ".join(list_notes(result, timed))
    return "\n".join([
        _LINE.format(entry["title"], format_gap(result["gaps"]["early"]),
                     format_gap(result["gaps"]["end"]),
                     "stops" if result["status"] else verdict,
                     "{gain:.2f} of {best_gain:.2f}".format(**timed)
                     if "gain" in timed else "-"),
        *textwrap.wrap(entry["command"], 72, initial_indent=" " * 5,
                       subsequent_indent=" " * 9, break_on_hyphens=False),
        *[f"     ({notes})"] * bool(notes)]) + "\n"


def enter_table(page: str, entries: dict[str, Any]) -> str:
    head = _LINE.format("program", "early", "end", "verdict", "speed") + "\n"
    shown = sorted((x for x in entries.values()
                    if x.keys() & {"plain", "speed"}),
                   key=lambda x: (x["title"].lower(), x["command"]))
    return replace_table(page, "measure.py",
                         head + "".join(map(format_entry, shown)))


def write(row: Row, scene: str, result: Result) -> None:
    entries = json.loads(RESULTS.read_text())
    entries.setdefault(row.name, {}).update({
        "title": row.title + " *" * bool(row.source), "command": row.command,
        scene: result})
    # A line for each scene keeps the file short.
    RESULTS.write_text(re.sub(r"\n {3,}|\n  (?=})", " ",
                              json.dumps(entries, indent=1)) + "\n")
    MANUAL.write_text(enter_table(MANUAL.read_text(), entries))
