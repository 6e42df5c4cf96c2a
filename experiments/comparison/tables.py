# SPDX-License-Identifier: Apache-2.0
"""Makes the tables of the cells that have been measured."""
from __future__ import annotations

import statistics
from typing import Iterator, Sequence

import pages
from runs import T95

from .cells import Json, name_cell
from .plan import PROGRAMS, SEEDS, WAYS, Program

HEAD = ("way", "seeds", "samples in a second", "fall of the loss, %",
        "speed to 90 %, against alone", "against DDP")
# A cell is named if its processors have delayed it by more than this share.
DISTURBED = 0.03


def find_fall(cell: Json) -> float:
    return float(cell["curve"][0][1] - cell["curve"][-1][1])


def find_time(cell: Json, alone: Json) -> float | None:
    """Returns when the loss has first fallen by 90 % of its fall alone. The
    loss between two saves is taken to be a straight line."""
    curve = cell["curve"]
    aim = curve[0][1] - 0.9 * find_fall(alone)
    for (start, before), (end, after) in zip(curve, curve[1:]):
        if after <= aim < before:
            share = (before - aim) / (before - after)
            return float(start + share * (end - start))
    return None


def interval(values: Sequence[float | None], digits: int) -> str:
    """Returns the mean with its 95 % interval. None stands for a seed that has
    not reached the aim."""
    known = [x for x in values if x is not None]
    if not known:
        return "never" if values else ""
    mean = f"{statistics.mean(known):.{digits}f}"
    if len(known) < len(values):
        return f"{mean} ({len(known)} of {len(values)})"
    if len(known) == 1:
        return mean
    half = T95[len(known)] * statistics.stdev(known) / len(known) ** 0.5
    return f"{mean} ± {half:.{digits}f}"


def find_cells(results: Json, program: Program, way: str) -> dict[int, Json]:
    return {seed: results[name] for seed in SEEDS
            if (name := name_cell(program.name, way, seed)) in results}


def compare_times(cells: dict[int, Json], others: dict[int, Json],
                  alone: dict[int, Json]) -> str:
    pairs = [(find_time(cells[x], alone[x]), find_time(others[x], alone[x]))
             for x in cells if x in others]
    if pairs and not any(other for _, other in pairs):
        return "DDP never gets there"
    return interval([other / own if own and other else None
                     for own, other in pairs], 2)


def list_rows(results: Json, program: Program) -> Iterator[list[object]]:
    alone, ddp = (find_cells(results, program, x) for x in ("alone", "ddp"))
    for way in WAYS.values():
        if way.name == "alone" or not (
                cells := find_cells(results, program, way.name)):
            continue
        pairs = [(cell, alone[seed]) for seed, cell in cells.items()]
        yield [way.title, len(cells),
               interval([b["seconds"] / a["seconds"] for a, b in pairs], 2),
               interval([100 * find_fall(a) / find_fall(b)
                         for a, b in pairs], 0),
               compare_times(cells, alone, alone),
               "" if way.name == "ddp" else compare_times(cells, ddp, alone)]


def print_tables(results: Json) -> None:
    for program in PROGRAMS.values():
        if not (alone := [*find_cells(results, program, "alone").values()]):
            continue
        print(f"### {program.title}\nAlone, {program.n_passes} steps take "
              f"{interval([x['seconds'] for x in alone], 1)} s. The held-out "
              f"loss falls from {alone[0]['curve'][0][1]:.3f} by "
              f"{interval([find_fall(x) for x in alone], 3)},\nand by 90 % of "
              f"that in {interval([find_time(x, x) for x in alone], 1)} s.\n")
        print(pages.table(HEAD, list_rows(results, program)), end="\n\n")
    if late := [name for name, x in results.items()
                if x["overrun_seconds"] > DISTURBED * x["seconds"]]:
        print("The processors were too slow for the emulated devices in "
              f"{', '.join(late)}.")
