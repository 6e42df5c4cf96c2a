#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A PyTorch script on unequal machines: ebsp against torchrun.

  bench/race.py [options]         in a build folder, after `make`

Scenes. In the first three a device is emulated by sleeping in proportion to
the samples, and the model is tiny. In the others two workers really compute.

  unequal     four machines of the speeds 1, 1, 0.4 and 0.4
  changing    the same, but the second alternates with 0.4 every 10 seconds
  kills       the same as unequal, with a kill -9 of the last every 30 seconds
  half        a CNN; the second worker shares its processor with a busy loop
  cnn, resnet18, gpt, large       equal workers; large has 126 M parameters

Contenders:

  alone       the plain script on the fastest machine
  ddp         the DDP script under torchrun, which restarts it after a fault
  by-hand     the same, with sizes that fit the lowest speed of each machine
  ebsp        the plain script under `ebsp run -p balance`
  ebsp-ddp    the DDP script under `ebsp run --ddp -p balance`
  bsp, elasticbsp                 the plain script under these policies

The contenders of a scene run in turn, and start-up is not timed. It needs
PyTorch 2.4 or later: that of EBSP_TORCH_PYTHON if this is set, or else the one
that tests/newest-python has installed.

bench/race_links.py has the scenes of slow links.

  --quick             the scene unequal, for 2 seconds
  --scenes NAME,...   default all
  --contenders NAME,...   default: those that matter in each scene
  --rounds N          default 3 to 5, but 1 for emulated devices and for large
  --seconds S         of each run; default 3 to 30, by the scene
  --ebsp PROGRAM      default ./ebsp, with libebsp.so.1 beside it
  --json FILE         the same figures, and every single one, as JSON
"""
from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import mean, median
from typing import Any, Callable, Iterable, NamedTuple

from own import HERE, TUNED
from race_job import Failure, Job, samples_until
from script import find_python, positive

SAMPLE_SECONDS = 0.002  # of an emulated device of speed 1
PHASE_SECONDS = 10
FIRST_KILL, KILL_SECONDS = 2, 30
WARM_UP_SECONDS, WARM_UP_STEPS = 2, 3
ALONE_SECONDS = 2  # are enough for one emulated device


class Scene(NamedTuple):
    net: str                   # a key of WORK in race_work.py
    batch: int                 # samples in a step of all workers together
    speeds: list[list[float]]  # of each machine, in phases that alternate
    rounds: int
    seconds: float
    contenders: str
    has_kills: bool = False
    has_busy_loop: bool = False  # on the processor of the last worker

    @property
    def workers(self) -> int:
        return len(self.speeds[0])

    @property
    def is_emulated(self) -> bool:
        return self.net == "tiny"


UNEQUAL, EQUAL = [1, 1, 0.4, 0.4], [1.0, 1.0]
ALL = "alone,ddp,by-hand,ebsp,ebsp-ddp"
SCENES = {
    "unequal": Scene("tiny", 128, [UNEQUAL], 1, 5, ALL),
    "changing": Scene("tiny", 128, [UNEQUAL, [1, 0.4, 0.4, 0.4]], 1, 20,
                      "alone,ddp,by-hand,ebsp"),
    "kills": Scene("tiny", 128, [UNEQUAL], 1, 30, "alone,by-hand,ebsp",
                   has_kills=True),
    "half": Scene("cnn", 128, [[1, 0.5]], 3, 3, "alone,ddp,by-hand,ebsp",
                  has_busy_loop=True),
    "cnn": Scene("cnn", 128, [EQUAL], 3, 3, "ddp,ebsp"),
    "resnet18": Scene("resnet18", 128, [EQUAL], 3, 3, "ddp,ebsp"),
    "gpt": Scene("gpt", 24, [EQUAL], 5, 4, "ddp,ebsp"),
    "large": Scene("large", 4, [EQUAL], 1, 5, "ddp,ebsp"),
}


def whole(scene: Scene) -> list[int]:
    return [scene.batch]


def equal(scene: Scene) -> list[int]:
    return [scene.batch // scene.workers] * scene.workers


def by_speed(scene: Scene) -> list[int]:
    """A step lasts as long as its slowest part, so the lowest speed counts."""
    lowest = [min(speeds) for speeds in zip(*scene.speeds)]
    sizes = [0] * scene.workers
    for _ in range(scene.batch):  # each sample goes where it is done first
        ends = [(n + 1) / speed for n, speed in zip(sizes, lowest)]
        sizes[ends.index(min(ends))] += 1
    return sizes


class Contender(NamedTuple):
    launcher: str  # the words before the script; empty for a single process
    script: str
    sizes: Callable[[Scene], list[int]]  # of the mini-batches in the script


# Ranks that share torchrun's store fail to connect after a restart.
TORCHRUN = ("env TORCH_DISABLE_SHARE_RDZV_TCP_STORE=1 {python} -m "
            "torch.distributed.run --standalone --local-addr 127.0.0.1 "
            "--nproc-per-node {n} --max-restarts {restarts} --no-python")
EBSP_RUN = "{ebsp} run -q -n {n} --max-restarts {restarts}"
PLAIN, DDP = "race_plain.py", "race_ddp.py"
CONTENDERS = {
    "alone": Contender("", PLAIN, whole),
    "ddp": Contender(TORCHRUN, DDP, equal),
    "by-hand": Contender(TORCHRUN, DDP, by_speed),
    "ebsp": Contender(f"{EBSP_RUN} -p balance --", PLAIN, whole),
    "ebsp-ddp": Contender(f"{EBSP_RUN} --ddp -p balance --", DDP, equal),
    "bsp": Contender(f"{EBSP_RUN} -p bsp --", PLAIN, equal),
    "elasticbsp": Contender(f"{EBSP_RUN} -p elasticbsp --", PLAIN, equal),
}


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
    p.add_argument("--rounds", type=positive(int))
    p.add_argument("--seconds", type=positive(float))
    p.add_argument("--ebsp", type=Path, default="./ebsp")
    p.add_argument("--json", type=Path)
    if p.parse_args().quick:
        p.set_defaults(scenes=["unequal"], rounds=1, seconds=2)
    o = p.parse_args()
    if "half" in o.scenes and len(os.sched_getaffinity(0)) < 2:
        p.error("the scene half needs two processors")
    o.python = find_python()
    return o


def kill_times(scene: Scene, seconds: float) -> list[int]:
    times = range(FIRST_KILL, int(seconds), KILL_SECONDS)
    return list(times) if scene.has_kills else []


def start(o: argparse.Namespace, scene: Scene, contender: Contender,
          kills: int, folder: Path) -> Job:
    processors = sorted(os.sched_getaffinity(0))[:scene.workers]
    (folder / "plan.json").write_text(json.dumps({
        "net": scene.net, "sizes": contender.sizes(scene),
        "speeds": scene.speeds, "phase_seconds": PHASE_SECONDS,
        "sample_seconds": SAMPLE_SECONDS if scene.is_emulated else 0,
        "processors": processors if scene.has_busy_loop else None}))
    ebsp = o.ebsp.resolve()
    words = [word.format(python=o.python, ebsp=ebsp, n=scene.workers,
                         restarts=kills)
             for word in contender.launcher.split()]
    job = Job([*words, o.python, str(HERE / "pytorch" / contender.script)],
              {**os.environ, **TUNED, "TMPDIR": str(folder),
               "PYTHONPATH": str(HERE.parent / "python"),
               "EBSP_LIBRARY": str(ebsp.with_name("libebsp.so.1"))}, folder)
    if scene.has_busy_loop and contender.launcher:
        loop = subprocess.Popen(["sh", "-c", "while :; do :; done"])
        os.sched_setaffinity(loop.pid, processors[-1:])
    return job


def time_job(job: Job, workers: int, seconds: float,
             kills: list[int]) -> dict[str, float]:
    def steps_after(moment: float) -> int:
        return sum(step.time > moment for step in job.steps(0))

    job.watch_memory_until(lambda: all(map(job.steps, range(workers))))
    joined = time.monotonic()
    job.watch_memory_until(lambda: steps_after(joined) >= WARM_UP_STEPS and
                           time.monotonic() > joined + WARM_UP_SECONDS)
    (job.folder / "start").touch()
    began = time.monotonic()
    for moment in kills:
        job.sleep_until(began + moment)
        job.kill_worker(workers - 1)
    ended = began + seconds
    job.sleep_until(ended)
    # Then the others have finished the step that was under way, too.
    job.wait_for(lambda: steps_after(ended) >= 2)

    samples = sum(samples_until(steps, ended) - samples_until(steps, began)
                  for steps in map(job.steps, range(workers)))
    times = [step.time for step in job.steps(0)]
    return {"rate": samples / seconds, "peak_mb": job.peak_mb,
            "launcher_mb": job.launcher_mb,
            "pause": max(b - a for a, b in zip(times, times[1:])
                         if b > began and a < ended)}


def run_once(o: argparse.Namespace, scene: Scene,
             contender: Contender) -> tuple[dict[str, float], Any]:
    """Returns the figures, and what the script says about itself."""
    workers, seconds = scene.workers, scene.seconds
    kills = kill_times(scene, seconds)
    if not contender.launcher:
        workers, kills = 1, []
        seconds = ALONE_SECONDS if scene.is_emulated else seconds
    with tempfile.TemporaryDirectory(prefix="ebsp-race-") as folder:
        job = start(o, scene, contender, len(kills), Path(folder))
        try:
            figures = time_job(job, workers, seconds, kills)
        finally:
            job.end()
        return figures, json.loads(Path(folder, "about.json").read_text())


def bound(scene: Scene) -> float:
    """The mean sum of the speeds, of which the fastest machine has 1."""
    moments = (scene.seconds * (i + 0.5) / 1000 for i in range(1000))
    phases = (1 + int(moment / PHASE_SECONDS) for moment in moments)
    return mean(sum(scene.speeds[phase % len(scene.speeds)])
                for phase in phases)


def race(o: argparse.Namespace, name: str) -> dict[str, Any]:
    scene = SCENES[name]._replace(seconds=o.seconds or SCENES[name].seconds)
    rounds = o.rounds or scene.rounds
    runs: dict[str, list[dict[str, float]]] = {
        who: [] for who in o.contenders or scene.contenders.split(",")}
    for who in list(runs) * rounds:
        try:
            figures, about = run_once(o, scene, CONTENDERS[who])
        except (Failure, OSError) as failure:
            sys.exit(f"race.py: {name}, {who}: {failure}")
        runs[who].append(figures)

    def against(who: str, other: str) -> float | None:
        if other not in runs:
            return None
        return median(a["rate"] / b["rate"]
                      for a, b in zip(runs[who], runs[other]))

    def row(who: str) -> dict[str, Any]:
        of_alone = against(who, "alone")
        return {"contender": who,
                **{key: median(run[key] for run in runs[who])
                   for key in figures},
                "of_alone": of_alone, "of_ddp": against(who, "ddp"),
                "of_bound": of_alone and of_alone / bound(scene),
                "runs": runs[who]}

    return {"scene": name, "workers": scene.workers, "batch": scene.batch,
            "seconds": scene.seconds, "rounds": rounds, "bound": bound(scene),
            **about, "rows": [row(who) for who in runs]}


def show(result: dict[str, Any]) -> None:
    print("\n{scene}: bound {bound:.2f}, {parameters:,} parameters, "
          "{rounds} x {seconds:g} s, PyTorch {torch}".format(**result))
    print(f"{'':10} samples/s  of alone  of bound    of DDP  pause, s"
          "  peak, MB")
    for row in result["rows"]:
        cells = ("-" if row[key] is None else f"{row[key]:.{digits}f}"
                 for key, digits in [("rate", 1), ("of_alone", 2),
                                     ("of_bound", 2), ("of_ddp", 2),
                                     ("pause", 2), ("peak_mb", 0)])
        print(f"{row['contender']:10}", *(f"{cell:>9}" for cell in cells),
              flush=True)


def main() -> None:
    o = read_options()
    result: dict[str, Any] = {"benchmark": "race"}

    def save() -> None:
        if o.json:
            o.json.write_text(json.dumps(result, indent=2) + "\n")

    if not o.python:
        result["skipped"] = "tests/newest-python has not installed PyTorch"
        print("skipped:", result["skipped"])
        save()
        return
    for name in o.scenes:
        result.setdefault("scenes", []).append(race(o, name))
        show(result["scenes"][-1])
        save()  # a later scene may fail


if __name__ == "__main__":
    main()
