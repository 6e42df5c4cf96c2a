#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A PyTorch script through a kill and outages: ebsp against torchft.

  bench/race_faults.py [options]    as root in a build folder, after `make`

Four hosts (network namespaces) at one switch train a tiny model on devices
that are emulated by sleeping. The last host meets one fault after the other:

  kill        its script gets SIGKILL
  outage-8, outage-30     its cable is pulled for so many seconds

Contenders, which run side by side:

  ebsp        the plain script under `ebsp run -p balance`, over real sshds
  torchft     its DDP with a lighthouse, and a torchrun on each host

Steps and samples count from the fault until 20 seconds after its end. The
pause is the longest time without a step. The last figure is the time from the
end of the fault until that host has trained again. It needs the PyTorch of
tests/newest-python, and torchft in that Python or in PYTHONPATH.

  --quick             the kill, once
  --scenes NAME,...   default all
  --contenders NAME,...   default both
  --rounds N          default 3
  --ebsp PROGRAM      default ./ebsp, with libebsp.so.1 beside it
  --json FILE         the medians, and every single figure, as JSON
"""
from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

from own import HERE
from race import names_of
from race_job import Failure, Job
from script import busy, find_python, positive

HOSTS, SIZE, SAMPLE_SECONDS = 4, 8, 0.025  # SIZE is a host's part of a step
VICTIM = HOSTS - 1
OUTAGES = {"kill": 0, "outage-8": 8, "outage-30": 30}  # seconds
AFTER_SECONDS = 20  # are counted behind the end of a fault
CALM_STEPS = 15     # of every host, before a fault
SCRIPTS = {"ebsp": "race_plain.py", "torchft": "race_torchft.py"}
MEDIANS = ["steps", "samples", "pause", "back", "busy"]

Figures = dict[str, Any]


def read_options() -> argparse.Namespace:
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--scenes", type=names_of(OUTAGES), default=list(OUTAGES))
    p.add_argument("--contenders", type=names_of(SCRIPTS),
                   default=list(SCRIPTS))
    p.add_argument("--rounds", type=positive(int), default=3)
    p.add_argument("--ebsp", type=Path, default="./ebsp")
    p.add_argument("--json", type=Path)
    if p.parse_args().quick:
        p.set_defaults(scenes=["kill"], rounds=1)
    o = p.parse_args()
    o.ebsp, o.python = o.ebsp.resolve(), find_python()
    return o


def start(o: argparse.Namespace, who: str, folder: Path) -> Job:
    batch = HOSTS * SIZE
    (folder / "plan.json").write_text(json.dumps({
        "net": "tiny", "batch": batch, "steps": 10000, "epochs": 1,
        "sizes": [batch] if who == "ebsp" else [SIZE] * HOSTS,
        "speeds": [[1] * HOSTS], "phase_seconds": 1, "pass_seconds": 0,
        "sample_seconds": SAMPLE_SECONDS, "processors": None}))
    (folder / "go").touch()
    command = ["bash", HERE / "race_faults.bash", who,
               *([o.ebsp] if who == "ebsp" else []),
               o.python, HERE / "pytorch" / SCRIPTS[who]]
    path = [str(HERE.parent / "python"), os.environ.get("PYTHONPATH")]
    return Job([str(word) for word in command],
               {**os.environ, "TMPDIR": str(folder), "OMP_NUM_THREADS": "1",
                "PYTHONPATH": ":".join(filter(None, path)),
                "EBSP_LIBRARY": str(o.ebsp.with_name("libebsp.so.1"))}, folder)


def set_cable(job: Job, state: str) -> None:
    switch = (job.folder / "switch").read_text().strip()
    subprocess.run(["nsenter", f"--net={switch}", "ip", "link", "set",
                    f"port{VICTIM + 1}", state], check=True)


def times_after(job: Job, host: int, moment: float) -> list[float]:
    return [step.time for step in job.steps(host) if step.time > moment]


def play(job: Job, scene: str) -> Figures:
    calm = time.monotonic()
    job.wait_for(lambda: all(len(times_after(job, host, calm)) >= CALM_STEPS
                             for host in range(HOSTS)))
    began, worked = time.monotonic(), busy()
    if OUTAGES[scene]:
        set_cable(job, "down")
        job.sleep_until(began + OUTAGES[scene])
        set_cable(job, "up")
    else:
        job.kill_worker(VICTIM)
    mended, ended = time.monotonic(), began + OUTAGES[scene] + AFTER_SECONDS
    job.sleep_until(ended)
    load = (busy() - worked) / (ended - began)
    job.wait_for(lambda: times_after(job, VICTIM, ended))
    times = [began, *(t for t in times_after(job, 0, began) if t <= ended)]
    return {"steps": len(times) - 1, "busy": load,
            "samples": sum(step.samples for host in range(HOSTS)
                           for step in job.steps(host)
                           if began < step.time <= ended),
            "pause": max(b - a for a, b in zip(times, [*times[1:], ended])),
            "back": times_after(job, VICTIM, mended)[0] - mended}


def run_round(o: argparse.Namespace, who: str) -> dict[str, Figures]:
    """It needs a process of its own, because it ends all its descendants."""
    with tempfile.TemporaryDirectory(prefix=f"ebsp-race-{who}-") as folder:
        job = start(o, who, Path(folder))
        try:
            figures = {scene: play(job, scene) for scene in o.scenes}
        finally:
            job.end()
    print(who, json.dumps(figures), file=sys.stderr, flush=True)
    return figures


def race(o: argparse.Namespace) -> list[Figures]:
    with ProcessPoolExecutor(len(o.contenders)) as pool:
        rounds = [list(pool.map(partial(run_round, o), o.contenders))
                  for _ in range(o.rounds)]
    return [{"scene": scene, "contender": who,
             "seconds": OUTAGES[scene] + AFTER_SECONDS,
             **{key: median(r[i][scene][key] for r in rounds)
                for key in MEDIANS}, "runs": [r[i][scene] for r in rounds]}
            for scene in o.scenes for i, who in enumerate(o.contenders)]


def main() -> None:
    o = read_options()
    if not o.python:
        sys.exit("race_faults.py: tests/newest-python has not installed "
                 "PyTorch")
    try:
        rows = race(o)
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        sys.exit(f"race_faults.py: {failure}")
    for row in rows:
        print("{scene:10}{contender:8}{steps:5.0f} steps{samples:6.0f} "
              "samples, pause {pause:.1f} s, back after {back:.1f} s"
              .format(**row))
    if o.json:
        o.json.write_text(json.dumps(
            {"benchmark": "race_faults", "rounds": o.rounds, "rows": rows},
            indent=2) + "\n")


if __name__ == "__main__":
    main()
