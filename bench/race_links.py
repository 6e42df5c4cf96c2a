#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A PyTorch script on slow links: -p auto against DDP and torchft.

  bench/race_links.py [options]     as root in a build folder, after `make`

Four hosts (network namespaces, tc tbf) at one switch train a GPT of 0.1 M
parameters on a text, with 32 windows in a step and a constant learning rate
after the warm-up. A device is emulated: besides computing, it sleeps 2.5 ms
for each window. The race is to the test loss that one machine alone has after
1500 steps. A loss is the mean of three evaluations, which are 100 steps apart.

Contenders:

  alone        the plain script on one machine
  auto         the same under `ebsp run -p auto`
  plain, fp16  DDP, and DDP with its hook for half precision
  powersgd:4   DDP with PowerSGD of this rank
  local:4, local:20   DDP with post-local SGD that averages every so many steps
  torchft:20, torchft:50   DiLoCo of torchft with this period, if the Python
               has that package

auto runs the whole race at each rate, from the call of ebsp.join on. The
others learn the same on any link, so their time is their steps to the loss,
from one run at full speed, times their measured seconds per step at the rate.
Plain DDP computes what the machine alone does, and counts with its steps.
Evaluations are not timed. It needs the PyTorch of race.py.

  --quick             auto and fp16 at 1000 Mbit/s, for 60 steps
  --text FILE         default: input.txt of the data set tiny-shakespeare
  --rates MBIT,...    default 1000,100,20,5
  --contenders NAME,...   default all
  --steps N           of the machine alone; a multiple of 15, default 1500
  --seed N            of model and mini-batches; default 1
  --ebsp PROGRAM      default ./ebsp, with libebsp.so.1 beside it
  --json FILE         the figures, the losses and auto's decisions, as JSON

  bench/race_links.py --scenes NAME,...|all [options] [-- OPTION OF EBSP...]

This form times exact steps on several networks instead, and counts the bytes
on each cable; see "Exact steps over real links" in bench/README.md. The scenes
with DDP are four, pairs, bfloat16, laptop, tunnel, poor-kept and poor. Those
without are near, far, crowd-8 and crowd-32. Besides --ebsp and --json it
takes:

  --contenders NAME,...   default ebsp,ddp
  --repeats N         runs of each contender; default 3, with --quick 1
  --warm-up N         steps of ebsp that are not timed; default 3 to 12
  --buckets MIB,...   the rising sizes that DDP tries; default 0.25,1,2,4,25
"""
from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
from pathlib import Path
from statistics import mean
from typing import Any, ContextManager, Iterator, NamedTuple

import race_routes
from own import HERE, TUNED
from race import names_of
from race_job import Failure, Job, temporary_job
from race_networks import SCENES
from script import find_python, positive

SAMPLE_SECONDS = 0.0025
EPOCHS_ALONE = 15
SMOOTHING = 3       # evaluations in a loss
MOST_EPOCHS = 45    # a contender that needs more has not arrived
TIMED_SECONDS = 4   # at least, for the time of a step
FULL_MBIT = 100000
OPPONENTS = ["plain", "fp16", "powersgd:4", "local:4", "local:20",
             "torchft:20", "torchft:50"]


class Point(NamedTuple):
    steps: float
    seconds: float
    loss: float


def read_numbers(text: str) -> list[float]:
    return [positive(float)(word) for word in text.split(",")]


def read_scenes(text: str) -> list[str]:
    return list(SCENES) if text == "all" else names_of(SCENES)(text)


def add_scene_options(p: argparse.ArgumentParser, is_quick: bool) -> None:
    everybody = race_routes.CONTENDERS
    p.add_argument("--contenders", type=names_of(everybody), default=everybody)
    p.add_argument("--repeats", type=positive(int),
                   default=1 if is_quick else 3)
    p.add_argument("--warm-up", type=positive(int))
    p.add_argument("--buckets", type=read_numbers,
                   default=race_routes.BUCKETS_MIB)
    p.add_argument("options", nargs="*")
    p.set_defaults(benchmark="race_routes", race=race_routes.race)


def add_text_options(p: argparse.ArgumentParser, is_quick: bool) -> None:
    everybody = ["auto", *OPPONENTS]
    p.add_argument("--text", type=Path)
    p.add_argument("--rates", type=read_numbers, default=[1000, 100, 20, 5])
    p.add_argument("--contenders", type=names_of(everybody), default=everybody)
    p.add_argument("--steps", type=positive(int), default=1500)
    p.add_argument("--seed", type=int, default=1)
    p.set_defaults(benchmark="race_links", race=race)
    if is_quick:
        p.set_defaults(rates=[1000], contenders=["auto", "fp16"], steps=60,
                       text=HERE.parent / "HACKING.md")


def read_options() -> argparse.Namespace:
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--scenes", type=read_scenes)
    p.add_argument("--ebsp", type=Path, default="./ebsp")
    p.add_argument("--json", type=Path)
    o = p.parse_known_args()[0]
    add_options = add_scene_options if o.scenes else add_text_options
    add_options(p, o.quick)
    o = p.parse_args()
    if not o.scenes and o.steps % EPOCHS_ALONE:
        p.error(f"--steps: expected a multiple of {EPOCHS_ALONE}")
    o.ebsp, o.python = o.ebsp.resolve(), find_python()
    return o


def find_obstacle(o: argparse.Namespace) -> str:
    """Why the race cannot be run here, or ""."""
    if subprocess.run("unshare -n tc qdisc", shell=True,
                      capture_output=True).returncode != 0:
        return "network namespaces and tc need root"
    if not o.python:
        return "tests/newest-python has not installed PyTorch"
    if not o.scenes and not o.text:
        folder = subprocess.run([o.ebsp, "data", "where", "tiny-shakespeare"],
                                text=True, capture_output=True).stdout.strip()
        o.text = Path(folder, "input.txt")
        if not o.text.exists():
            return "needs --text, or `ebsp data fetch tiny-shakespeare`"
    return ""


def can_import(o: argparse.Namespace, module: str) -> bool:
    return subprocess.run([o.python, "-c", f"import {module}"],
                          capture_output=True).returncode == 0


# ---- runs ----

def shape(mbit: float) -> str:
    """The rate, and a burst of 2 ms, but of some packets at least."""
    return f"{mbit:g}mbit {max(8, round(mbit / 4))}kb"


def running(o: argparse.Namespace, words: list[Any],
            sample_seconds: float = SAMPLE_SECONDS) -> ContextManager[Job]:
    plan = {"text": str(o.text.resolve()), "seed": o.seed,
            "epoch_steps": o.steps // EPOCHS_ALONE, "speeds": [[1] * 4],
            "phase_seconds": 1, "sample_seconds": sample_seconds,
            "pass_seconds": 0, "processors": None}
    env = {**TUNED, "PYTHONPATH": str(HERE.parent / "python"),
           "EBSP_LIBRARY": str(o.ebsp.with_name("libebsp.so.1"))}
    return temporary_job(words, env, {"plan.json": json.dumps(plan)})


def on_hosts(mbit: float) -> list[Any]:
    return ["bash", HERE / "race_hosts.bash", shape(mbit)]


def script(o: argparse.Namespace, name: str) -> list[Any]:
    return [o.python, HERE / "pytorch" / f"race_text_{name}.py"]


def read_curve(job: Job) -> list[Point]:
    """The evaluations so far, each with the mean of the last losses."""
    path = job.folder / "losses"
    text = path.read_text() if path.exists() else ""
    points = [Point(*map(float, words))
              for words in re.findall(r"(\S+) (\S+) (\S+)\n", text)]
    return [p._replace(loss=mean(q.loss for q in points[i - SMOOTHING:i]))
            for i, p in enumerate(points, 1) if i >= SMOOTHING]


def arrival(curve: list[Point], target: float) -> Point | None:
    """Where the curve first crosses the target."""
    for a, b in zip([*curve[:1], *curve], curve):
        if b.loss <= target:
            part = (a.loss - target) / (a.loss - b.loss) if a != b else 0
            return Point(*(x + part * (y - x) for x, y in zip(a, b)))
    return None


def learn(job: Job, target: float, epochs: int = MOST_EPOCHS) -> list[Point]:
    """Lets the job run until it has the target, or has done these epochs."""
    curve: list[Point] = []
    while len(curve) + SMOOTHING <= epochs and not arrival(curve, target):
        job.wait_for(lambda: len(read_curve(job)) > len(curve))
        curve = read_curve(job)
    return curve


def time_step(job: Job, period: int) -> float:
    """The mean over whole periods, from the next step on."""
    first = len(job.steps(0)) + 1

    def get_steps() -> list[float]:
        times = [step.time for step in job.steps(0)[first:]]
        return times[:len(times) - (len(times) - 1) % period]

    def is_enough() -> bool:
        times = get_steps()
        return len(times) > 2 and times[-1] - times[0] >= TIMED_SECONDS

    job.wait_for(is_enough)
    times = get_steps()
    return (times[-1] - times[0]) / (len(times) - 1)


def set_rate(job: Job, mbit: float) -> None:
    (job.folder / "rates").write_text(shape(mbit) + "\n")
    job.wait_for((job.folder / f"at-{mbit:g}mbit").exists)


# ---- contenders ----

def run_alone(o: argparse.Namespace) -> dict[str, Any]:
    with running(o, script(o, "plain"), sample_seconds=0) as job:
        curve = learn(job, 0, EPOCHS_ALONE)[:EPOCHS_ALONE - SMOOTHING + 1]
        about = json.loads((job.folder / "about.json").read_text())
    with running(o, script(o, "plain")) as job:
        job.wait_for(lambda: len(job.steps(0)) > 3)
        seconds = o.steps * time_step(job, 1)
    return {**about, "target": curve[-1].loss, "alone_seconds": seconds}


def run_auto(o: argparse.Namespace, target: float) -> Iterator[dict[str, Any]]:
    for mbit in o.rates:
        with running(o, [*on_hosts(mbit), "ebsp", o.ebsp, "-p", "auto", "--",
                         *script(o, "plain")]) as job:
            curve = learn(job, target)
            said = (job.folder / "output").read_text(errors="replace")
        end = arrival(curve, target)
        yield {"mbit": mbit, "steps": end and end.steps,
               "seconds": end and end.seconds, "curve": curve,
               "decisions": re.findall(r"note: (.*so auto uses.*)", said)}


def run_opponent(o: argparse.Namespace, who: str,
                 target: float) -> Iterator[dict[str, Any]]:
    how, _, number = who.partition(":")
    period = int(number) if how in ("local", "torchft") else 1
    program = script(o, "torchft" if how == "torchft" else "ddp")
    step_seconds, curve = {}, []
    steps: float | None = o.steps
    with running(o, [*on_hosts(FULL_MBIT), "ranks", *program, who]) as job:
        job.wait_for(lambda: len(job.steps(0)) > 5)
        for mbit in o.rates:
            set_rate(job, mbit)
            step_seconds[mbit] = time_step(job, period)
        if who != "plain":
            set_rate(job, 2 * FULL_MBIT)
            (job.folder / "hurry").touch()
            curve = learn(job, target)
            end = arrival(curve, target)
            steps = end and end.steps
    for mbit, seconds in step_seconds.items():
        yield {"mbit": mbit, "steps": steps, "step_seconds": seconds,
               "seconds": steps and steps * seconds,
               "losses": [point.loss for point in curve]}


def show(row: dict[str, Any]) -> None:
    end = "not reached" if row["seconds"] is None else \
        "{seconds:7.1f} s {steps:6.0f} steps".format(**row)
    print("{contender:11}{mbit:6g} Mbit/s ".format(**row) + end,
          *(f"\n    {line}" for line in row.get("decisions", [])), flush=True)


def race(o: argparse.Namespace, result: dict[str, Any]) -> None:
    result.update(run_alone(o), steps=o.steps, seed=o.seed, rows=[])
    print("{parameters:,} parameters, PyTorch {torch}: alone has the loss "
          "{target:.3f} after {alone_seconds:.1f} s".format(**result),
          flush=True)
    for who in o.contenders:
        if who.startswith("torchft") and not can_import(o, "torchft"):
            print(f"{who}: skipped, because {o.python} has no torchft")
            continue
        rows = run_auto(o, result["target"]) if who == "auto" else \
            run_opponent(o, who, result["target"])
        for row in rows:
            result["rows"].append({"contender": who, **row})
            show(result["rows"][-1])


def main() -> None:
    o = read_options()
    result: dict[str, Any] = {"benchmark": o.benchmark}
    try:
        if obstacle := find_obstacle(o):
            result["skipped"] = obstacle
            print("skipped:", obstacle)
        else:
            o.race(o, result)
    except (Failure, OSError) as failure:
        sys.exit(f"race_links.py: {failure}")
    if o.json:
        o.json.write_text(json.dumps(result, indent=2) + "\n")


if __name__ == "__main__":
    main()
