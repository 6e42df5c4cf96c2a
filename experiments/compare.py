#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the policies, DDP and accumulation on four real programs.

  experiments/compare.py run --data DIR --sources DIR [PROGRAM[/WAY]...]
  experiments/compare.py tables

"run" measures the most important cells first, and enters each into the file
of results. Interrupted, the same command goes on where it was. "tables"
prints what that file has, as ratios to the program alone with the same seed.

Every way trains on the same samples at the same rate. The programs are
installed and run as in tests/programs, whose probe turns off dropout and
random crops. comparison/plan.py has their commands, and comparison/models.py
their models and data.

The devices are emulated. A forward and backward pass that is really computed
takes a fixed time, and sleeps for what the processor leaves of it. That of a
slow worker is so long that the program alone would have 0.4 of its speed.
A validation, which only yolo has, sleeps a third as long for each sample.
Everything else takes its real time: loading, frozen encoders, optimizers,
saves, skipped steps, exchanges and barriers. Only what ebsp does between the
first trained layer and the last gradient is hidden, as behind a GPU.

The clock runs from the first pass until the trained model is saved. After the
run the saved models are evaluated, and their files tell their times. Up to
three seeds run side by side, so the two processors should have no other work.
"""
from __future__ import annotations

import argparse
import json
import shutil
import sys
import time
from pathlib import Path

TOP = Path(__file__).resolve().parents[1]
sys.path += [str(TOP / x) for x in ("bench", "tests/programs",
                                    "tests/torch/tools")]
sys.dont_write_bytecode = True
import trial  # noqa: E402
from comparison import cells, plan, tables  # noqa: E402


def resolve(name: str) -> Path:
    return Path(name).resolve()


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("action", choices=["run", "tables"])
    add("names", nargs="*", metavar="PROGRAM[/WAY]", help="only these; the "
        f"programs are {', '.join(plan.PROGRAMS)} and all, and the ways "
        f"{', '.join(plan.WAYS)}")
    add("--data", type=resolve, help="a folder with mnist/, "
        "cifar-10-binary.tar.gz and tiny-shakespeare.txt")
    add("--sources", type=resolve, help="a folder with the repositories "
        "sd-scripts/ (commit 48d368f) and diffusers/ (58eb52c)")
    add("--ebsp", type=resolve, default=shutil.which("ebsp"))
    add("--options", default="", help="more for ebsp run")
    add("--work", type=resolve, default="comparison", help="where the inputs "
        "and the runs are kept; default ./comparison")
    add("--results", type=resolve, help="default experiments/results/"
        "comparison.json", default=TOP / "experiments/results/comparison.json")
    add("--seeds", type=int, choices=plan.SEEDS, default=len(plan.SEEDS))
    add("--minutes", type=float, default=float("inf"),
        help="begin no further cell after this time")
    options = parser.parse_intermixed_args()
    if options.action == "run" and not (options.data and options.sources
                                        and options.ebsp):
        parser.error("run needs --data, --sources, and ebsp")
    for name in options.names:
        if not any(is_named(name, *x) for x in plan.ORDER):
            parser.error(f"there is no cell {name}")
    return options


def is_named(name: str, program: plan.Program, way: plan.Way) -> bool:
    return name in (program.name, f"{program.name}/{way.name}",
                    f"all/{way.name}", "all")


def measure(program: plan.Program, way: plan.Way, seeds: list[int],
            results: cells.Json, options: argparse.Namespace) -> None:
    began, bench = time.monotonic(), cells.Bench(program, options)
    alone = tables.find_cells(results, program, "alone")
    found = cells.run_together(bench, [
        cells.Cell(bench, way, x, alone.get(x, {}).get("host_seconds", 0))
        for x in seeds])
    results.update(found)
    fresh = options.results.with_suffix(".new")
    fresh.write_text("{\n" + ",\n".join(
        f' "{name}": {json.dumps(x)}' for name, x in sorted(results.items()))
        + "\n}\n")
    fresh.replace(options.results)
    for name, x in found.items():
        print(f"{name}: {x['seconds']:.1f} s, samples {x['samples']}, loss "
              f"{x['curve'][0][1]:.3f} to {x['curve'][-1][1]:.3f}, overrun "
              f"{x['overrun_seconds']:.1f} s")
    print(f"  That took {time.monotonic() - began:.0f} s.", flush=True)


def run(results: cells.Json, options: argparse.Namespace) -> None:
    end, seeds = time.monotonic() + 60 * options.minutes, {
        *plan.SEEDS[:options.seeds]}
    chosen = [x for x in plan.ORDER
              if any(is_named(name, *x) for name in options.names or ["all"])]
    # Each way needs the times of its program alone.
    needed = {program for program, _ in chosen}
    n_lacking = 0
    for program, way in plan.ORDER:
        if (program, way) not in chosen and not (
                way.name == "alone" and program in needed):
            continue
        lacking = seeds - {*tables.find_cells(results, program, way.name)}
        possible = sorted(lacking if way.name == "alone" else lacking & {
            *tables.find_cells(results, program, "alone")})
        n = max(program.most_processes // way.count_processes(program), 1)
        for i in range(0, len(possible), n):
            if time.monotonic() > end:
                return
            try:
                measure(program, way, possible[i:i + n], results, options)
            except trial.Failure as failure:
                print(failure)
        n_lacking += len(
            seeds - {*tables.find_cells(results, program, way.name)})
    if n_lacking:
        sys.exit(f"{n_lacking} of the cells have failed")


def main() -> None:
    options = read_options()
    file = options.results
    results = json.loads(file.read_text()) if file.exists() else {}
    if options.action == "run":
        run(results, options)
    else:
        tables.print_tables(results)


if __name__ == "__main__":
    main()
