# SPDX-License-Identifier: Apache-2.0
"""Times steady steps and counts their bytes, for `race_links.py --scenes`."""
from __future__ import annotations

import argparse
import json
import re
from operator import itemgetter
from pathlib import Path
from statistics import mean, median
from typing import Any, ContextManager, NamedTuple

from own import HERE, TUNED
from race_job import Job, temporary_job
from race_networks import SCENES, Scene, Setting, find_best_seconds

CONTENDERS = ["ebsp", "ddp"]
TIMED_STEPS = 6
MOST_EXTRA_STEPS = 30  # while workers come and go, or hosts measure
DDP_WARM_UP, DDP_TIMED_STEPS = 2, 3  # DDP makes its buckets in the second step
BUCKETS_MIB = [0.25, 1, 2, 4, 25]    # With the first, each tensor is a bucket.
HOPELESS = 1.1  # times as slow as the best size: larger ones are not tried
TUNING = [f"{name}={value}" for name, value in TUNED.items()
          if not name.startswith("GLOO")]

Run = dict[str, Any]


class StepEnd(NamedTuple):
    time: float
    host: int
    counters: list[list[int]]  # the bytes that each host has sent and received


class Window:
    """The last steps of a job, as its workers have noted them."""

    def __init__(self, job: Job, series: object, steps: int) -> None:
        logs = [[StepEnd(*json.loads(line))
                 for line in path.read_text().split("\n")[:-1]]
                for path in job.find(f"log-{series}-*")]
        self.steps_so_far = max(map(len, logs), default=0)
        # A worker that rests notes nothing, so the newest window counts.
        windows = [log[-steps - 1:] for log in logs if len(log) > steps]
        self.ends: list[StepEnd] = max(windows, default=[])
        self.logs = logs

    def find_workers(self, first: int, last: int) -> list[int]:
        """The host of each worker that ended a step between these two."""
        begin, end = self.ends[first].time, self.ends[last].time
        return [log[0].host for log in self.logs
                if any(begin <= step.time <= end for step in log)]

    def is_steady(self) -> bool:
        return self.find_workers(0, 2) == self.find_workers(-3, -1)

    def measure(self, s: Setting) -> Run:
        times = [b.time - a.time for a, b in zip(self.ends, self.ends[1:])]
        cables = list(zip(self.ends[0].counters, self.ends[-1].counters))
        sent, received = ([(b[way] - a[way]) / len(times) / 1e6
                           for a, b in cables] for way in (0, 1))
        workers = self.find_workers(0, -1)
        return {"seconds": median(times), "mean_seconds": mean(times),
                "is_steady": self.is_steady(), "working": len(workers),
                "sent_mb": sent, "received_mb": received,
                "cable_seconds": max(8 * max(up, down) / mbit for up, down,
                                     mbit in zip(sent, received, s.mbit)),
                "best_seconds": find_best_seconds(s, set(workers))}


# ---- runs ----

def running(o: argparse.Namespace, s: Setting, launcher: list[Any],
            *arguments: object) -> ContextManager[Job]:
    return temporary_job(
        ["bash", HERE / "race_routes.bash", " ".join(map(str, s.workers)),
         " ".join(f"{mbit}mbit" for mbit in s.mbit),
         "" if s.delay_ms is None else s.delay_ms, *launcher,
         o.python, HERE / "pytorch" / s.script, s.parameters, s.dtype,
         s.seconds, *arguments], {}, {})


def read_coordinator_mb(job: Job) -> float:
    """The peak of its resident memory, shared pages included."""
    pid = json.loads((job.folder / "run/coordinator.json").read_text())["pid"]
    status = Path(f"/proc/{pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) * 1024 / 1e6


def count_measurements(job: Job) -> int:
    """Those of the links, which put bytes of their own on the cables."""
    return sum(len(re.findall(rb"links: (?:path|measuring)", log.read_bytes()))
               for log in job.find("run/log"))


def run_ebsp(o: argparse.Namespace, scene: Scene) -> Run:
    steps = (o.warm_up or scene.warm_up) + TIMED_STEPS
    env = [*TUNING, f"PYTHONPATH={o.ebsp.with_name('python')}",
           f"EBSP_LIBRARY={o.ebsp.with_name('libebsp.so.1')}"]
    first_steps: dict[int, int] = {}  # with each count of measurements

    def is_steady(window: Window) -> bool:
        now = window.steps_so_far
        since = first_steps.setdefault(count_measurements(job), now)
        return now > since + TIMED_STEPS + 1 and window.is_steady()

    def is_enough() -> bool:
        window = Window(job, "ebsp", TIMED_STEPS)
        extra = window.steps_so_far - steps
        return is_steady(window) and extra >= 0 or extra >= MOST_EXTRA_STEPS

    with running(o, scene.setting,
                 [scene.start, o.ebsp, "-p", scene.policy,
                  *(f"--env={pair}" for pair in env),
                  *o.options, "--"]) as job:
        job.wait_for(is_enough)
        said = (job.folder / "output").read_text(errors="replace")
        window = Window(job, "ebsp", TIMED_STEPS)
        return {**window.measure(scene.setting),
                "is_steady": is_steady(window),
                "coordinator_mb": read_coordinator_mb(job),
                "said": re.findall(r"(?:note|warning): (.*)", said)}


def run_ddp(o: argparse.Namespace, s: Setting, sizes: list[float]) -> Run:
    """Returns the figures of the best of these sizes of buckets."""
    steps = DDP_WARM_UP + DDP_TIMED_STEPS
    runs: dict[float, Run] = {}
    with running(o, s, ["ranks", "env", *TUNING], steps, *sizes) as job:
        for size in sizes:
            job.wait_for(lambda: Window(job, size, 1).steps_so_far == steps)
            runs[size] = Window(job, size, DDP_TIMED_STEPS).measure(s)
            best = min(runs, key=lambda mib: float(runs[mib]["seconds"]))
            if runs[size]["seconds"] > HOPELESS * runs[best]["seconds"]:
                break
        return {**runs[best], "bucket_mib": best,
                "tried": {mib: run["seconds"] for mib, run in runs.items()},
                "torch": (job.folder / "torch-release").read_text()}


# ---- results ----

def show(name: str, who: str, run: Run) -> None:
    cables = " ".join(f"{up:.1f}/{down:.1f}" for up, down
                      in zip(run["sent_mb"], run["received_mb"]))
    own = "buckets of {bucket_mib:g} MiB" if who == "ddp" else \
        "coordinator {coordinator_mb:.0f} MB"
    figures = ("{seconds:.3f} s (mean {mean_seconds:.3f}), {working} working, "
               "busiest cable {cable_seconds:.3f} s (best {best_seconds:.3f}),"
               " " + own).format(**run)
    doubt = "" if run["is_steady"] else ", not steady"
    print(f"{name:10}{who:5}{figures}{doubt}",
          f"MB sent/received: {cables}", *run.get("said", []),
          sep="\n    ", flush=True)


def take_median(runs: list[Run]) -> Run:
    """The run with the median time, so that its figures belong together."""
    middle = sorted(runs, key=itemgetter("seconds"))[len(runs) // 2]
    return {**middle, "runs": [run["seconds"] for run in runs]}


def make_row(name: str, ours: list[Run], theirs: list[Run]) -> dict[str, Any]:
    row: dict[str, Any] = {"scene": name, **SCENES[name].setting._asdict()}
    if ours:
        row["ebsp"] = take_median(ours)
    if theirs:
        row["ddp"] = {**take_median(theirs), "tried": theirs[0]["tried"]}
    if ours and theirs:
        row["ratio"] = row["ddp"]["seconds"] / row["ebsp"]["seconds"]
        print("{scene:10}{ratio:.2f} times as fast as DDP".format(**row))
    return row


def race(o: argparse.Namespace, result: dict[str, Any]) -> None:
    ours: dict[str, list[Run]] = {name: [] for name in o.scenes}
    theirs: dict[Setting, list[Run]] = {}
    for repeat in range(o.repeats):
        for name in ours:
            scene = SCENES[name]
            runs = theirs.setdefault(scene.setting, [])
            if "ddp" in o.contenders and scene.has_ddp and len(runs) == repeat:
                sizes = [runs[0]["bucket_mib"]] if runs else o.buckets
                runs.append(run_ddp(o, scene.setting, sizes))
                show(name, "ddp", runs[-1])
            if "ebsp" in o.contenders:
                ours[name].append(run_ebsp(o, scene))
                show(name, "ebsp", ours[name][-1])
    result.update(repeats=o.repeats, options=o.options, rows=[
        make_row(name, runs, theirs[SCENES[name].setting])
        for name, runs in ours.items()])
