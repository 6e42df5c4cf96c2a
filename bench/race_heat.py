# SPDX-License-Identifier: Apache-2.0
"""Starts and times the runs of bench/race.py.

A heat is one run, or several that run side by side because they mostly sleep
or take turns. Their loops begin when all of their processes have started.
"""
from __future__ import annotations

import json
import os
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Callable, NamedTuple

from own import HERE, TUNED
from race_job import Job, descendants, samples_until
from race_scenes import CONTENDERS, LENGTHS, Scene, make_plan
from race_turns import Turns, alternating

WARM_UP_SECONDS, WARM_UP_STEPS = 2, 3  # before a part of a loop is timed
ALONE_SECONDS = 2  # of that are enough for one emulated device
# Starts $0 ranks. torchrun itself takes as long to start as one of them.
RANKS = 'for i in $(seq 0 $(($0 - 1))); do RANK=$i "$@" & done; wait'
# Ranks that share torchrun's store fail to connect after a restart.
TORCHRUN = ("env TORCH_DISABLE_SHARE_RDZV_TCP_STORE=1 {python} -m "
            "torch.distributed.run --standalone --local-addr 127.0.0.1 "
            "--nproc-per-node {n} --max-restarts {restarts} --no-python")
EBSP_RUN = "{ebsp} run -q -r run -n {n} --max-restarts {restarts}"

Figures = dict[str, Any]


class Programs(NamedTuple):
    ebsp: Path
    python: str


def find_free_port() -> int:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return int(s.getsockname()[1])


class Run:
    """One contender in one scene."""

    def __init__(self, programs: Programs, scene: Scene, who: str,
                 folder: Path) -> None:
        self.scene, self.contender = scene, CONTENDERS[who]
        self.plan = make_plan(scene, self.contender)
        self.workers = len(self.plan["sizes"])
        processors = sorted(os.sched_getaffinity(0))[:self.workers]
        self.plan["processors"] = processors if scene.is_pinned else None
        (folder / "plan.json").write_text(json.dumps(self.plan))
        self.job = Job(self._make_command(programs),
                       self._make_environment(programs, folder), folder)
        self._busy_loops: list[int] = []
        # Converts a moment to the seconds that count for this run.
        self._clock: Callable[[float], float] = float

    def _make_command(self, programs: Programs) -> list[str]:
        scene, launcher = self.scene, self.contender.launcher
        script = self.contender.find_script(scene)
        assert script
        python = programs.python
        command = [python, str(HERE / "pytorch" / script)]
        if launcher == "alone":
            return command
        if launcher == "ranks" and not scene.has_kills:
            if script != LENGTHS:
                command = ["sh", "-c", RANKS, str(self.workers), *command]
            return ["env", f"WORLD_SIZE={self.workers}",
                    "MASTER_ADDR=127.0.0.1", f"MASTER_PORT={find_free_port()}",
                    *command]
        words = (TORCHRUN if launcher == "ranks"
                 else f"{EBSP_RUN} {launcher} {scene.options} --")
        return [*(word.format(python=python, ebsp=programs.ebsp,
                              n=self.workers, restarts=len(scene.kill_times),
                              policy=scene.policy)
                  for word in words.split()), *command]

    def _make_environment(self, programs: Programs,
                          folder: Path) -> dict[str, str]:
        return {**os.environ, **TUNED, "TMPDIR": str(folder),
                "OMP_NUM_THREADS": "1", "CUDA_VISIBLE_DEVICES": "",
                "PYTHONPATH": str(HERE.parent / "python"),
                "EBSP_LIBRARY": str(programs.ebsp.with_name("libebsp.so.1"))}

    def wait_until_ready(self) -> None:
        """A loop without an end is timed from a later moment anyway."""
        if not self.scene.seconds:
            self.job.wait_for(lambda: len(self.job.find("ready-*"))
                              == self.workers)

    def start_busy_loop(self) -> None:
        if self.scene.has_busy_loop and self.workers > 1:
            loop = subprocess.Popen(["sh", "-c", "while :; do :; done"])
            os.sched_setaffinity(loop.pid, self.plan["processors"][-1:])
            self._busy_loops.append(loop.pid)

    def ask_for_turns(self, n_runs: int) -> Turns:
        """From now on only the time of its turns counts."""
        self.job.patience *= n_runs
        first = self.job.launcher.pid
        turns = Turns([first, *descendants(first), *self._busy_loops])
        self._clock = turns.count_seconds
        return turns

    def begin(self) -> None:
        (self.job.folder / "go").touch()

    def time(self, is_alone: bool) -> Figures:
        """The memory of a run says little while others share its libraries."""
        figures = (self._time_part() if self.scene.seconds
                   else self._time_loop(is_alone))
        about = json.loads((self.job.folder / "about.json").read_text())
        return {**figures, **about, "peak_mb": self.job.peak_mb or None,
                "launcher_mb": self.job.launcher_mb or None,
                **self._read_estimate()}

    def _time_loop(self, measures_memory: bool) -> Figures:
        """From the moment at which the last rank begins its loop, until the
        rank that evaluates has ended its own."""
        job, scene, fastest = self.job, self.scene, self.plan["fastest"]
        if measures_memory:
            first = min(WARM_UP_STEPS, scene.steps)
            job.wait_for(lambda: len(job.steps(fastest)) >= first)
            job.measure_memory()
        job.wait_for_end()
        began = max(json.loads(path.read_text())
                    for path in job.find("began-*"))
        told = json.loads((job.folder / "ended").read_text())
        seconds = self._clock(told.pop("time")) - self._clock(began)
        samples = scene.epochs * scene.steps * scene.window * scene.batch
        times = [self._clock(began),
                 *(self._clock(step.time) for step in job.steps(fastest))]
        return {"rate": samples / seconds, "seconds": seconds, **told,
                "pause": max(b - a for a, b in zip(times, times[1:]))}

    def _time_part(self) -> Figures:
        job, workers = self.job, self.workers
        seconds, kills = self.scene.seconds, self.scene.kill_times
        if workers == 1:
            seconds, kills = ALONE_SECONDS, []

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
        return {"rate": samples / seconds, "seconds": seconds,
                "pause": max(b - a for a, b in zip(times, times[1:])
                             if b > began and a < ended)}

    def _read_estimate(self) -> Figures:
        """What a run of ebsp has last said that it gained."""
        gains = [line for path in self.job.find("run/events.jsonl")
                 for line in path.read_text().splitlines()
                 if '"event":"gain"' in line and line.endswith("}")]
        if not gains:
            return {}
        gain = json.loads(gains[-1])
        return {"estimate": gain["times"], "gain": gain}


def run_heat(programs: Programs, scenes: dict[str, Scene],
             entries: list[tuple[str, str]]) -> list[Figures]:
    """`entries` are names of a scene and a contender."""
    with ExitStack() as stack:
        runs = []
        for name, who in entries:
            folder = stack.enter_context(tempfile.TemporaryDirectory(
                prefix=f"ebsp-race-{name}-{who}-"))
            runs.append(Run(programs, scenes[name], who, Path(folder)))
            stack.callback(runs[-1].job.end)
        for run in runs:
            run.wait_until_ready()
        for run in runs:
            run.start_busy_loop()
        if len(runs) > 1 and runs[0].scene.takes_turns:
            stack.enter_context(
                alternating([run.ask_for_turns(len(runs)) for run in runs]))
        for run in runs:
            run.begin()
        figures = [run.time(is_alone=len(runs) == 1) for run in runs]
    return figures
