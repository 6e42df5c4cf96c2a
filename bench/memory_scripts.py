# SPDX-License-Identifier: Apache-2.0
"""The main memory that two workers add to two scripts alone, in each phase of
a run, and the longest pause. This is the part --scripts of memory.py.

Memory is the private pages of all processes, and what the machine's shared
memory has grown by. So nothing else may run meanwhile.
"""
from __future__ import annotations

import contextlib
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator, NamedTuple

from script import HERE, OPPONENT, PYTHON

WORKERS = 2
STEPS = 6  # that end each phase
LIMIT_SECONDS = 600  # of each wait


class Phase(NamedTuple):
    peak: int  # bytes
    steps: list[float]  # the seconds of those of rank 0


def read_bytes(path: str, key: str) -> int:
    """0 if the process has ended."""
    with contextlib.suppress(OSError):
        text = Path(path).read_text()
        if found := re.search(rf"^{key}:\s+(\d+)", text, re.M):
            return 1024 * int(found[1])
    return 0


def list_family(pid: int) -> Iterator[int]:
    yield pid
    with contextlib.suppress(OSError):
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            for child in children.read_text().split():
                yield from list_family(int(child))


class Training:
    """A command that is watched until the `with` ends, and is killed then."""

    def __init__(self, folder: Path, command: list[str]) -> None:
        self._folder = folder
        for old in folder.glob("steps.*"):
            old.unlink()
        self._shared_before = read_bytes("/proc/meminfo", "Shmem")
        self._peak = self._n_seen = 0
        self._process = self.start(command)

    def start(self, command: list[str]) -> subprocess.Popen[bytes]:
        with open(self._folder / "log", "a") as log:
            return subprocess.Popen(command, cwd=self._folder, stdout=log,
                                    stderr=log)

    def __enter__(self) -> Training:
        return self

    def __exit__(self, *_: object) -> None:
        family = list(list_family(self._process.pid))
        for pid in family:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self._process.wait()
        while any(Path(f"/proc/{pid}").exists() for pid in family):
            time.sleep(0.05)

    def read_steps(self, rank: int) -> list[float]:
        file = self._folder / f"steps.{rank}"
        text = file.read_text() if file.exists() else ""
        return list(map(float, text.split()))

    def watch(self, is_done: Callable[[], object]) -> None:
        end = time.monotonic() + LIMIT_SECONDS
        while not is_done():
            if self._process.poll() is not None or time.monotonic() > end:
                sys.exit("memory.py: the run does not get there:\n"
                         + (self._folder / "log").read_text())
            private = sum(read_bytes(f"/proc/{pid}/status", "RssAnon")
                          for pid in list_family(self._process.pid))
            shared = read_bytes("/proc/meminfo", "Shmem") - self._shared_before
            self._peak = max(self._peak, private + shared)
            time.sleep(0.02)

    def call(self, command: list[str]) -> None:
        process = self.start(command)
        self.watch(lambda: process.poll() is not None)
        if process.returncode:
            raise subprocess.CalledProcessError(process.returncode, command)

    def end_phase(self, rank: int = 0) -> Phase:
        """Waits for some steps of that rank first."""
        wanted = len(self.read_steps(rank)) + STEPS
        self.watch(lambda: len(self.read_steps(rank)) >= wanted)
        ends = self.read_steps(0)[self._n_seen:]
        phase = Phase(self._peak, [b - a for a, b in zip(ends, ends[1:])])
        self._peak, self._n_seen = 0, self._n_seen + len(phase.steps)
        return phase


def measure_ddp(folder: Path, script: list[str]) -> dict[str, Phase]:
    """A shell starts the ranks, so the memory of torchrun does not count."""
    ranks = "".join(f'RANK={rank} WORLD_SIZE={WORKERS} "$@" & '
                    for rank in range(WORKERS))
    command = ["sh", "-c", f"rm -f store; {ranks} wait", "sh", PYTHON, *script]
    with Training(folder, command) as t:
        phases = {"start": t.end_phase(), "training": t.end_phase()}
        (folder / "save").touch()
        t.watch(lambda: not (folder / "save").exists())
        phases.update(checkpoint=t.end_phase(), afterwards=t.end_phase())
    with Training(folder, command) as t:
        return {**phases, "resume": t.end_phase()}


def measure_ebsp(folder: Path, script: list[str], ebsp: str,
                 transport: str) -> dict[str, Phase]:
    """The newcomer takes the place of worker 1."""
    run, ctl = [ebsp, "run", "--transport", transport], [ebsp, "ctl", "run"]
    with Training(folder, [*run, "-r", "run", "-n", str(WORKERS), "-p",
                           "balance:leave_out=0", "--checkpoint-minutes", "0",
                           "--", PYTHON, *script]) as t:
        phases = {"start": t.end_phase(), "training": t.end_phase()}
        t.call([*ctl, "checkpoint"])
        phases["checkpoint"] = t.end_phase()
        t.call([*ctl, "remove-worker", "1"])
        t.end_phase()
        t.call([*ctl, "add-worker", "local"])
        phases.update(newcomer=t.end_phase(1), afterwards=t.end_phase())
    with Training(folder, [*run, "--resume", "run"]) as t:
        return {**phases, "resume": t.end_phase(1)}


def measure(ebsp: str, millions: float,
            dtype: str) -> Iterator[dict[str, Any]]:
    os.environ.setdefault("PYTHONPATH", f"{HERE}/../python")
    os.environ.update(OMP_NUM_THREADS="1",
                      EBSP_LIBRARY=str(Path(ebsp).with_name("libebsp.so.1")))
    script = [f"{OPPONENT}/wide.py", str(millions), dtype]
    ways: dict[str, Callable[[Path], dict[str, Phase]]] = {
        "DDP": lambda to: measure_ddp(to, script),
        "ebsp": lambda to: measure_ebsp(to, script, ebsp, "auto"),
        "ebsp over TCP": lambda to: measure_ebsp(to, script, ebsp, "tcp")}
    with tempfile.TemporaryDirectory(dir=".") as folder:
        with Training(Path(folder), [PYTHON, *script]) as t:
            alone = t.end_phase().peak
    for way, measure_in in ways.items():
        with tempfile.TemporaryDirectory(dir=".") as folder:
            phases = measure_in(Path(folder))
        step = statistics.median(phases["training"].steps)
        yield {"millions": millions, "type": dtype, "way": way, "step": step,
               "alone": alone / millions / 1e6,
               "bytes": {name: (x.peak - WORKERS * alone) / millions / 1e6
                         for name, x in phases.items()},
               "pause": {name: max(max(phases[name].steps) - step, 0)
                         for name in ("checkpoint", "newcomer")
                         if name in phases}}


def describe(row: dict[str, Any]) -> str:
    return (f"{row['millions']:g} million of {row['type']}, {row['way']}\n"
            "  bytes for each parameter: "
            + ", ".join(f"{k} {v:.1f}" for k, v in row["bytes"].items())
            + f"\n  a step takes {row['step']:.2f} s; the longest pause: "
            + ", ".join(f"{k} {v:.2f} s" for k, v in row["pause"].items()))
