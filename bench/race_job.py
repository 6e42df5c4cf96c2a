# SPDX-License-Identifier: Apache-2.0
"""The processes of one training in bench/race.py: their steps and memory."""
from __future__ import annotations

import ctypes
import os
import re
import signal
import subprocess
import tempfile
import time
from bisect import bisect
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Callable, Iterable, Iterator, NamedTuple

PR_SET_CHILD_SUBREAPER = 36
PATIENCE = 300  # seconds


class Failure(Exception):
    """A job has ended or hangs."""


class Step(NamedTuple):
    time: float  # when it ended
    samples: int
    pid: int


def samples_until(steps: list[Step], moment: float) -> float:
    """The step that is under way at `moment` counts in part."""
    n = bisect([step.time for step in steps], moment)
    total = sum(step.samples for step in steps[:n])
    if not 0 < n < len(steps):
        return total
    began, step = steps[n - 1].time, steps[n]
    return total + step.samples * (moment - began) / (step.time - began)


def descendants(ancestor: int) -> list[int]:
    """Parents come first."""
    children: dict[int, list[int]] = {}
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            parent = (path / "stat").read_bytes().rpartition(b")")[2].split()
            children.setdefault(int(parent[1]), []).append(int(path.name))
    found = [ancestor]
    for pid in found:
        found += children.get(pid, [])
    return found[1:]


def megabytes(pid: int) -> float:
    """The proportional set size: a shared page counts in part."""
    with suppress(OSError):
        text = Path(f"/proc/{pid}/smaps_rollup").read_text()
        if found := re.search(r"^Pss: +(\d+)", text, re.M):
            return int(found[1]) * 1024 / 1e6
    return 0


class Job:
    """A command, and the folder in which it runs."""

    def __init__(self, command: list[str], env: dict[str, str],
                 folder: Path) -> None:
        # Processes whose parent has died stay descendants.
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        self.folder, self.patience = folder, PATIENCE
        self.peak_mb = self.launcher_mb = 0.0  # all, and the launcher's part
        with open(folder / "output", "w") as output:
            self.launcher = subprocess.Popen(
                command, env=env, cwd=folder, stdin=subprocess.DEVNULL,
                stdout=output, stderr=output)

    def steps(self, rank: int) -> list[Step]:
        path = self.folder / f"steps-{rank}"
        text = path.read_text() if path.exists() else ""
        return [Step(float(end), int(samples), int(pid)) for end, samples, pid
                in re.findall(r"(\S+) (\d+) (\d+)\n", text)]

    def find(self, pattern: str) -> list[Path]:
        return list(self.folder.glob(pattern))

    def fail(self, what: str) -> None:
        output = (self.folder / "output").read_text(errors="replace")
        raise Failure(f"{self.folder.name}: {what}\n{output[-2000:]}")

    def sleep_until(self, moment: float) -> None:
        with suppress(subprocess.TimeoutExpired):
            status = self.launcher.wait(max(0, moment - time.monotonic()))
            self.fail(f"ended early, with exit status {status}")

    def wait_for(self, condition: Callable[[], object]) -> None:
        limit = time.monotonic() + self.patience
        while True:
            status = self.launcher.poll()
            if condition():
                return
            if status is not None:
                self.fail(f"ended early, with exit status {status}")
            if time.monotonic() > limit:
                self.fail(f"no progress in {self.patience} s")
            time.sleep(0.2)

    def wait_for_end(self) -> None:
        self.wait_for(lambda: self.launcher.poll() == 0 and self.find("ended"))

    def measure_memory(self) -> None:
        first = self.launcher.pid
        used = {pid: megabytes(pid) for pid in [first, *descendants(first)]}
        if sum(used.values()) > self.peak_mb:
            self.peak_mb, self.launcher_mb = sum(used.values()), used[first]

    def watch_memory_until(self, condition: Callable[[], object]) -> None:
        """Reading the memory slows a job down: do not time it meanwhile."""
        def watch() -> object:
            self.measure_memory()
            return condition()

        self.wait_for(watch)

    def kill_worker(self, rank: int) -> None:
        try:
            os.kill(self.steps(rank)[-1].pid, signal.SIGKILL)
        except ProcessLookupError:
            self.fail(f"rank {rank} has not come back since the last kill")

    def end(self) -> None:
        """Ends all descendants of this process, and so all other jobs."""
        while pids := descendants(os.getpid()):
            for pid in pids:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            self.launcher.wait()
            with suppress(ChildProcessError):
                while os.waitpid(-1, os.WNOHANG)[0]:
                    pass


@contextmanager
def temporary_job(words: Iterable[object], env: dict[str, str],
                  files: dict[str, str]) -> Iterator[Job]:
    """A job with these further variables, in a new folder with these files."""
    with tempfile.TemporaryDirectory(prefix="ebsp-race-") as folder:
        for name, text in files.items():
            Path(folder, name).write_text(text)
        job = Job([str(word) for word in words],
                  {**os.environ, **env, "TMPDIR": folder}, Path(folder))
        try:
            yield job
        finally:
            job.end()
