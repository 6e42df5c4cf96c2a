#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of catalog.py alone and on two workers, and compares them.

The exit status is 1 if a run does not share its work, or does not give the
model and the files of the program alone. Without names it runs all rows that
have the locked PyTorch.
"""
from __future__ import annotations

import argparse
import json
import runpy
import shlex
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "torch" / "tools"))

import judgement  # noqa: E402
import manual  # noqa: E402
import trial  # noqa: E402
from catalog import ROWS, Row  # noqa: E402

SCENES = {"plain": "run undisturbed, which is the default",
          "speed": "time the run with the emulated speeds 1 and 0.5",
          "kill": f"kill worker 1 after step {trial.FAULTY_STEP}",
          "kill-lead": "kill worker 0 there",
          "resume": "interrupt the run there, and resume it",
          "hosts": "run the second worker where `ssh gpu-box` leads"}


def measure(row: Row, folder: Path, scene: str,
            options: argparse.Namespace) -> judgement.Result:
    alone = (trial.run_timed(row, folder) if scene == "speed"
             else trial.run_alone(row, folder))
    shared = trial.run_shared(row, folder, options.ebsp, scene,
                              shlex.split(options.options))
    result = judgement.compare(alone, shared)
    if shared.status:
        print(*shared.read_output()[-20:], sep="\n")
    elif not (row.is_noisy or judgement.has_same_model(result)):
        result["rounding"] = judgement.measure_gaps(alone, trial.run_alone(
            row, folder, "rounding", trial.OTHER_ROUNDING),
            result["early_step"])
    if scene == "speed" and not shared.status:
        result.update(judgement.measure_speed(alone, shared))
    steps, others = alone.read_steps(), shared.read_steps(0)
    print("  gap after each step:", *(judgement.measure_gap(steps, others, i)
                                      for i in range(1, len(others))))
    faults = judgement.find_faults(row, result)
    if row.full_step and scene in ("plain", "hosts"):
        print("  samples of each all-reduce:", *(
            f"{a}+{b}" for a, b in judgement.list_shares(shared)))
        faults += judgement.find_sharing_faults(row, shared, result)
    return {**result, "faults": faults}


def holds(row: Row, folder: Path, scene: str,
          options: argparse.Namespace) -> bool:
    print(f"{row.name}, {scene}:", flush=True)
    try:
        if scene == "alone":
            alone = trial.run_alone(row, folder)
            print(f"  {len(alone.read_steps()) - 1} steps of "
                  f"{alone.time_step():.2f} s")
            return True
        result = measure(row, folder, scene, options)
    except trial.Failure as failure:
        print(failure)
        return False
    for key, value in result.items():
        if value:
            print(f"  {key}: {json.dumps(value)}")
    if options.write and row.title:
        manual.write(row, scene, result)
    return not result["faults"]


def resolve(name: str) -> Path:
    return Path(name).resolve()


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="ROW")
    parser.add_argument("--ebsp", type=resolve, help="the program in a build "
                        "folder; without it the rows only run alone")
    either = parser.add_mutually_exclusive_group()
    either.add_argument("--options", default="", help="more for ebsp run")
    either.add_argument("--write", action="store_true",
                        help="update results.json and the manual")
    parser.add_argument("--folder", type=resolve, help="keep all runs there, "
                        "and reuse the inputs and the runs alone")
    parser.add_argument("--rows", help="a Python file with further ROWS")
    parser.add_argument("--python", action="store_true",
                        help="only install the rows, and print their Pythons")
    for scene, what in SCENES.items():
        parser.add_argument(f"--{scene}", action="append_const", const=scene,
                            dest="scenes", help=what)
    return parser


def main() -> None:
    parser = make_parser()
    options = parser.parse_args()
    more = runpy.run_path(options.rows)["ROWS"] if options.rows else []
    rows = {row.name: row for row in ROWS + more}
    if unknown := set(options.names) - set(rows):
        parser.error(f"no row {min(unknown)}; there are {', '.join(rows)}")
    names = options.names or [x for x in rows if not rows[x].torch]
    if options.python:
        for name in names:
            print(trial.find_python(rows[name]))
        return
    scenes = (options.scenes or ["plain"]) if options.ebsp else ["alone"]
    with tempfile.TemporaryDirectory() as scratch:
        top = options.folder or Path(scratch)
        failed = [f"{name} ({scene})" for name in names for scene in scenes
                  if not holds(rows[name], top / name, scene, options)]
    sys.exit(f"these rows fail: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
