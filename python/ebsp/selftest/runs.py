# SPDX-License-Identifier: Apache-2.0
"""Starts the self-test's scripts, alone and under `ebsp run`, and jobs."""
from __future__ import annotations

import array
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Iterator, NamedTuple, Sequence

from .scene import JOB, Scene, Worker

_SCRIPT = sys.executable, "-m", "ebsp.selftest.script"
_PATIENCE_S = 900


class Failure(Exception):
    """A check has failed, and the text says how."""


class Outcome(NamedTuple):
    workers: list[dict[str, Any]]  # what the script has seen, by rank
    summary: dict[str, Any]  # of the run
    output: str


def _find_reason(output: str) -> str:
    """The last exception, or else the last line."""
    errors = re.findall(r"\b\w*Error: .*", output)
    return str((errors or output.strip().splitlines() or ["no output"])[-1])


class Runs:
    def __init__(self, program: str, folder: Path) -> None:
        """`program` is the command ebsp. Each run gets a part of `folder`."""
        self._program, self._folder = program, folder
        self._alone: dict[tuple[Scene, Worker], dict[str, Any]] = {}
        self.purpose = "machine"  # begins the names of the next runs' folders

    def describe_machine(self) -> dict[str, Any]:
        script, program = (self._call(self.make_folder(), *command)
                           for command in (_SCRIPT,
                                           (self._program, "--version")))
        line = next(x for x in script.splitlines() if x.startswith("{"))
        return {**json.loads(line), "ebsp": program.splitlines()[0]}

    def train_alone(self, scene: Scene, worker: Worker) -> dict[str, Any]:
        if (scene, worker) not in self._alone:
            folder = self.make_folder()
            self._call(folder, *_SCRIPT, json.dumps([scene, [worker], ""]))
            self._alone[scene, worker] = _read(folder / "result-0.json")
        return self._alone[scene, worker]

    def launch(self, n_workers: int, may_rest: bool, replaces: bool = False,
               options: Sequence[str] = ()) -> list[str]:
        """The words before a command. A run that names no hosts would take
        those of a Slurm allocation."""
        return [self._program, "run", "-r", "run",
                "--hosts", f"local:{n_workers}",
                "-p", "balance" if may_rest else "balance:leave_out=0",
                "--on-worker-loss", "replace" if replaces else "abort",
                *options, "--"]

    def race(self, plan: dict[str, Any], ranks: Sequence[dict[str, str]],
             launcher: Sequence[str] = ()) -> dict[str, Any]:
        """Starts racer.py once with each of these sets of variables. Returns
        what the first has seen, and its output."""
        folder = self.make_folder()
        shutil.copy(Path(__file__).with_name("racer.py"), folder)
        command = *launcher, sys.executable, "racer.py", json.dumps(plan)
        with contextlib.ExitStack() as stack:
            for rank, variables in reversed(list(enumerate(ranks))):
                stack.enter_context(_running(folder, command, variables,
                                             f"output{rank or ''}"))
        output = (folder / "output").read_text(errors="replace")
        if not (seen := re.search(r"seen: ({.*})", output)):
            raise Failure("the program has printed no result")
        return {**json.loads(seen[1]), "output": output}

    def train(self, scene: Scene, workers: Sequence[Worker], fault: str = "",
              may_rest: bool = False, options: Sequence[str] = ()) -> Outcome:
        """With the fault "kill" rank 1 is replaced, and with "pause" the run
        is stopped and resumed."""
        folder = self.make_folder()
        command = [*self.launch(len(workers), may_rest, fault == "kill",
                                options),
                   *_SCRIPT, json.dumps([scene, workers, fault])]
        if fault == "pause":
            self._stop_at_pause(folder, command)
            command = [self._program, "run", "--resume", "run"]
        output = self._call(folder, *command)
        return Outcome([_read(folder / f"result-{rank}.json")
                        for rank in range(len(workers))],
                       _read(folder / "run" / "summary.json"), output)

    def train_job(self, device: str, rate: float) -> Sequence[float]:
        """Returns the parameters after four steps of `ebsp train`."""
        folder = self.make_folder()
        (folder / "job.json").write_text(json.dumps(
            {**JOB, "optimizer": {"type": "sgd", "lr": rate}}))
        self._call(folder, self._program, "train", "job.json", "-r", "run",
                   "--hosts", "local:1", "--device", device, "--tune", "off")
        checkpoint = _read(folder / "run" / "summary.json")["checkpoint"]
        data = (folder / checkpoint / "model.safetensors").read_bytes()
        return array.array("f", data[8 + int.from_bytes(data[:8], "little"):])

    def _stop_at_pause(self, folder: Path, command: Sequence[str]) -> None:
        deadline = time.monotonic() + _PATIENCE_S
        with _running(folder, command) as process:
            while process.poll() is None and not (folder / "paused").exists():
                if time.monotonic() > deadline:
                    raise subprocess.TimeoutExpired(command, _PATIENCE_S)
                time.sleep(0.05)
            if process.poll() is None:
                self._call(folder / "run", self._program, "ctl", ".", "stop")
            (folder / "go").touch()
        for result in folder.glob("result-*"):
            result.unlink()

    def make_folder(self) -> Path:
        return Path(tempfile.mkdtemp("", f"{self.purpose}-", self._folder))

    def _call(self, folder: Path, *command: str) -> str:
        with _running(folder, command):
            pass
        return (folder / "output").read_text(errors="replace")


@contextlib.contextmanager
def _running(folder: Path, command: Sequence[str],
             variables: dict[str, str] | None = None,
             log: str = "output") -> Iterator[subprocess.Popen[bytes]]:
    """At its end the context waits for the process, which must succeed."""
    # Python runs in another folder, and has to find the same packages there.
    paths = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    # `ebsp train` takes the first python3 in PATH.
    programs = os.path.dirname(sys.executable), *os.get_exec_path()
    environment = {**os.environ, "PATH": os.pathsep.join(programs),
                   "PYTHONPATH": os.pathsep.join(map(os.path.abspath, paths)),
                   **(variables or {})}
    with open(folder / log, "wb") as output, subprocess.Popen(
            command, cwd=folder, env=environment, stdin=subprocess.DEVNULL,
            stdout=output, stderr=output) as process:
        try:
            yield process
            process.wait(_PATIENCE_S)
        except subprocess.TimeoutExpired:
            raise Failure(f"no end after {_PATIENCE_S} s") from None
        finally:
            process.kill()  # if it still runs; its workers end with it
    if process.returncode:
        reason = _find_reason((folder / log).read_text(errors="replace"))
        raise Failure(f"exit status {process.returncode}: {reason}")


def _read(path: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(path.read_text()))
    except (OSError, ValueError):
        raise Failure(f"the run has left no {path.name}") from None
