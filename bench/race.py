#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A PyTorch script on unequal machines: ebsp against one machine and DDP.

  bench/race.py [options]         in a build folder, after `make`

Scenes with a tiny model, on devices that are emulated by sleeping:

  unequal     four machines of the speeds 1, 1, 0.4 and 0.4, for 100 steps
  changing    the same, but the second alternates with 0.4 every 10 seconds
  kills       the same as unequal, with a kill -9 of the last every 30 seconds
  trainer-1, trainer-4    the Hugging Face Trainer with 14 mini-batches of 1 or
              of 4 in a step; a pass takes 0.1 and 0.25 s whatever its size
  whole-skipped   an unchanged loop on the speeds 1 and 0.4; it
              accumulates 7 mini-batches, and validates after each of 5 epochs
  whole-split     the same with one mini-batch of 28 in a step
  whole-dealt     the same with one of 4, under elasticbsp
  whole-prepared  whole-skipped after a preparation as long as an epoch
  useless-1   a mini-batch of 2; worker 1 takes 2.7 times as long for a sample
  useless-0   a pass has a fixed cost, which is 2.7 times as high for worker 0

Scenes in which two workers really compute:

  half        a CNN; the second worker shares its processor with a busy loop
  lora        the same for LoRA on distilbert/distilgpt2, which it downloads,
              with 6 mini-batches of 1 in a step
  cost        processor time that ebsp adds to a step with 300 small tensors
  cnn, resnet18, gpt, large       equal workers; large has 126 M parameters

Scenes in which the passes of a step differ in their times:

  texts       the unchanged Trainer on four equal emulated GPUs,
              with 16 texts of lognormal lengths in a step
  texts-unequal       the same on three GPUs of the speeds 1, 0.5 and 0.25
  texts-lora  the same script with LoRA on distilgpt2 and 8 paragraphs of the
              GPL in a step; two equal processors really compute
  random      four equal devices, and 16 passes whose times cannot be foreseen
  random-far  the same with a delay of 20 ms on ebsp's links
  steady      the same as random, but all passes take 0.1 s

Contenders:

  alone       the plain script on the fastest machine
  ddp         the DDP script, with equal sizes or equal counts of passes
  by-hand     the same, with those that fit the lowest speed of each machine
  apart       the same without any exchange: what these machines can reach
  rebalance, grouped      in the scenes of texts: DDP with the Trainer's
              batch_rebalance or group_by_length
  ebsp        the plain script under `ebsp run -p balance`
  ebsp-ddp    the DDP script under `ebsp run --ddp -p balance`
  bsp, elasticbsp                 the plain script under these policies

The whole loop is timed, with its evaluations and without start-up; of changing
and kills only a part. Each round runs every contender once. It needs the
PyTorch that tests/newest-python installs, or that of EBSP_TORCH_PYTHON.

bench/race_links.py has the scenes of slow links.

  --quick             the scene unequal, once and for 20 steps
  --scenes NAME,...   default all
  --contenders NAME,...   default: those that matter in each scene
  --rounds N          default 3
  --steps N           in an epoch; default by the scene
  --seconds S         of changing and kills; default 20 and 30
  --apart             one run at a time; by default most of those on sleeping
                      devices run side by side, and those of half, lora and
                      texts-lora take turns
  --ebsp PROGRAM      default ./ebsp, with libebsp.so.1 beside it
  --json FILE         the same figures, and every single one, as JSON
  --update            keep what FILE has of other scenes and contenders
"""
from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from statistics import median
from typing import Any, Callable, Iterable

from race_heat import Figures, Programs, run_heat
from race_job import Failure
from race_scenes import CONTENDERS, SCENES, Scene
from script import NO_TORCH, PYTHON, positive

Result = dict[str, Any]  # of a scene
MEDIANS = ["rate", "seconds", "pause", "peak_mb", "launcher_mb", "estimate",
           "added_ms", "plain_ms", "mini_batch"]
COLUMNS = [("samples/s", "rate", 1), ("of alone", "of_alone", 2),
           ("estimated", "estimate", 2), ("of bound", "of_bound", 2),
           ("of DDP", "of_ddp", 2), ("pause, s", "pause", 2),
           ("peak, MB", "peak_mb", 0), ("added, ms", "added_ms", 2)]


def names_of(known: Iterable[str]) -> Callable[[str], list[str]]:
    """A type for argparse: a list with commas."""
    def read(text: str) -> list[str]:
        for name in text.split(","):
            if name not in known:
                raise argparse.ArgumentTypeError(
                    f'"{name}": expected one of {" ".join(known)}')
        return text.split(",")
    return read


def read_options() -> argparse.Namespace:
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--scenes", type=names_of(SCENES), default=list(SCENES))
    p.add_argument("--contenders", type=names_of(CONTENDERS))
    p.add_argument("--rounds", type=positive(int), default=3)
    p.add_argument("--steps", type=positive(int))
    p.add_argument("--seconds", type=positive(float))
    p.add_argument("--apart", action="store_true")
    p.add_argument("--ebsp", type=Path, default="./ebsp")
    p.add_argument("--json", type=Path)
    p.add_argument("--update", action="store_true")
    if p.parse_args().quick:
        p.set_defaults(scenes=["unequal"], rounds=1, steps=20)
    o = p.parse_args()
    for name in o.scenes:
        if SCENES[name].is_pinned and len(os.sched_getaffinity(0)) < 2:
            p.error(f"the scene {name} needs two processors")
        for who in o.contenders or []:
            if not CONTENDERS[who].find_script(SCENES[name]):
                p.error(f"the scene {name} has no contender {who}")
    if o.update and not (o.json and o.json.exists()):
        p.error("--update: expected --json with a file of results")
    return o


def adapt(scene: Scene, o: argparse.Namespace) -> Scene:
    return scene._replace(
        steps=o.steps or scene.steps,
        seconds=scene.seconds and (o.seconds or scene.seconds),
        contenders=",".join(o.contenders or [scene.contenders]),
        heat="" if o.apart else scene.heat)


def summarize(runs: dict[str, list[Figures]], bound: float) -> list[Figures]:
    """Returns a row for each contender. The speed of a machine changes, so a
    ratio is the median of the rounds' ratios."""
    def against(who: str, other: str) -> float | None:
        if other not in runs:
            return None
        return float(median(a["rate"] / b["rate"]
                            for a, b in zip(runs[who], runs[other])))

    def row(who: str) -> Figures:
        own, of_alone = runs[who], against(who, "alone")
        if not of_alone and own[0].get("alone_seconds"):
            of_alone = median(x["alone_seconds"] / x["seconds"] for x in own)
        found = {key: [run[key] for run in own if run.get(key) is not None]
                 for key in MEDIANS}
        return {"contender": who,
                **{key: median(x) if x else None for key, x in found.items()},
                "at_most": any(run["gain"]["at_most"]
                               for run in own if "gain" in run),
                "of_alone": of_alone, "of_ddp": against(who, "ddp"),
                "of_bound": of_alone and of_alone / bound, "runs": own}

    return [row(who) for who in CONTENDERS if who in runs]


def race(programs: Programs, scenes: dict[str, Scene], rounds: int,
         results: dict[str, Result]) -> None:
    """Runs one scene, or all of one heat. Their new results keep the other
    contenders of the old ones, if those had the same loop."""
    entries = [(name, who) for name, scene in scenes.items()
               for who in scene.contenders.split(",")]
    is_together = all(scene.heat for scene in scenes.values())
    runs: dict[str, dict[str, list[Figures]]] = {name: {} for name in scenes}
    heats = [entries] if is_together else [[entry] for entry in entries]
    for heat in heats * rounds:
        for (name, who), figures in zip(heat,
                                        run_heat(programs, scenes, heat)):
            runs[name].setdefault(who, []).append(figures)
    for name, scene in scenes.items():
        loop = {"workers": scene.workers, "batch": scene.batch,
                "steps": scene.epochs * scene.steps, "seconds": scene.seconds}
        old = results.get(name, {})
        kept = {row["contender"]: row["runs"] for row in old.get("rows", [])
                if loop.items() <= old.items()}
        rows = summarize({**kept, **runs[name]}, scene.bound)
        new = [own[0] for own in runs[name].values()]
        results[name] = {"scene": name, **loop, "rounds": rounds,
                         "bound": scene.bound,
                         "parameters": new[0]["parameters"],
                         "torch": ", ".join(sorted({x["torch"] for x in new})),
                         # The last row is not that of one device alone.
                         "calculated": rows[-1]["runs"][0].get("calculated"),
                         "rows": rows}


def show(result: Result) -> None:
    def cell(row: Figures, key: str, digits: int) -> str:
        if row[key] is None:
            return "-"
        sign = "<= " if key == "estimate" and row["at_most"] else ""
        return f"{sign}{row[key]:.{digits}f}"

    print("\n{scene}: bound {bound:.2f}, {parameters:,} parameters, "
          "rounds {rounds}, PyTorch {torch}".format(**result))
    for schedule, speed in (result["calculated"] or {}).items():
        print(f"calculated for {schedule.replace('_', ' ')}: {speed:.2f}")
    print(f"{'':10}", *(f"{title:>9}" for title, _, _ in COLUMNS))
    for row in result["rows"]:
        print(f"{row['contender']:10}",
              *(f"{cell(row, key, digits):>9}" for _, key, digits in COLUMNS),
              flush=True)


def main() -> None:
    o = read_options()
    # An exit ends the runs, of which some may be stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("race.py: terminated"))
    programs = Programs(o.ebsp.resolve(), PYTHON)
    old = json.loads(o.json.read_text()) if o.update else {}
    results = {scene["scene"]: scene for scene in old.get("scenes", [])}

    def save(**fields: object) -> None:
        if o.json:
            o.json.write_text(json.dumps({"benchmark": "race", **fields},
                                         indent=2) + "\n")

    if not programs.python:
        print("skipped:", NO_TORCH)
        if not o.update:
            save(skipped=NO_TORCH)
        return
    groups: dict[str, dict[str, Scene]] = {}
    for name in o.scenes:
        scene = adapt(SCENES[name], o)
        groups.setdefault(scene.heat or name, {})[name] = scene
    for scenes in groups.values():
        try:
            race(programs, scenes, o.rounds, results)
        except (Failure, OSError, subprocess.CalledProcessError) as failure:
            sys.exit(f"race.py: {', '.join(scenes)}: {failure}")
        for name in scenes:
            show(results[name])
        # A later scene may fail.
        save(scenes=[results[name] for name in SCENES if name in results])


if __name__ == "__main__":
    main()
