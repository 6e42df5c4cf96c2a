# SPDX-License-Identifier: Apache-2.0
"""Runs a program, alone or under ebsp, and reads what that leaves behind."""
from __future__ import annotations

import base64
import json
import os
import re
import shlex
import shutil
import subprocess
from array import array
from pathlib import Path
from statistics import median
from typing import Any, Sequence

import environment
from catalog import DAY, HERE, Row

FAULTY_STEP = 8
SECONDS = 900
TWO_HOSTS = "--hosts local,gpu-box --send-ebsp --send ."
# A timed step also waits so long for an emulated device. Otherwise its time
# would mostly show how busy the machine's processors are.
DEVICE_SECONDS = 1
SLOWNESS = 2  # of worker 1 in a timed run
NO_TELEMETRY = {
    "DO_NOT_TRACK": "1", "AXOLOTL_DO_NOT_TRACK": "1", "WANDB_MODE": "disabled",
    "UNSLOTH_DISABLE_STATISTICS": "1", "YOLO_AUTOINSTALL": "false"}
START_WITH_ALL = {"EBSP_TEST_START_WITH_ALL": "1"}
OTHER_ROUNDING = {"ATEN_CPU_CAPABILITY": "default", "MKL_CBWR": "COMPATIBLE",
                  "ONEDNN_MAX_CPU_ISA": "SSE41"}
# The parts of a file's name that come from the clock or from a hash.
VARYING = re.compile(r"(?<=tfevents).*|\d{8}-\d{6}|[0-9a-f]{16,}|\d{10}\.\d+"
                     r"|\d{4}-\d\d-\d\d|(\w{3}\d\d_)?\d\d-\d\d-\d\d"
                     r"|\d{4}(_\d+){2}[-_]\d+(_\d+){2}")


class Failure(Exception):
    """A row cannot be measured."""


def read_lines(path: Path) -> list[Any]:
    return [json.loads(x) for x in path.read_text().splitlines()]


def find_python(row: Row) -> Path:
    return Path(environment.find_python(row.packages.split(), DAY, row.torch))


class Trial:
    """A folder with the program's files in work/, what it has printed in
    output, the records of the probe, and the directory run/ of ebsp."""

    def __init__(self, row: Row, folder: Path) -> None:
        self.row, self.folder, self.status = row, folder, 0
        self.work, self.run = folder / "work", folder / "run"

    def begin(self, inputs: Path | None = None) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)
        for name in "work", "home":
            if inputs:
                shutil.copytree(inputs / name, self.folder / name)
            else:
                (self.folder / name).mkdir(parents=True)
        (self.folder / "records").touch()

    def execute(self, command: Sequence[str],
                more: dict[str, str] | None = None, **probe: Any) -> None:
        python = find_python(self.row)
        probe["records"] = str(self.folder / "records")
        variables = {
            **environment.OFFLINE, **environment.ONE_PROCESSOR, **NO_TELEMETRY,
            "PATH": f"{python.parent}:{os.environ['PATH']}", "LANG": "C.UTF-8",
            "HOME": str(self.folder / "home"),
            "MPLCONFIGDIR": str(python.parents[1] / "matplotlib"),
            "PYTHONPATH": str(HERE / "probe"),
            "PROGRAMS_PROBE": json.dumps(probe),
            **self.row.variables, **(more or {})}
        line = ["env", "-i", "-C", str(self.work / self.row.folder),
                *map("=".join, variables.items()), *command]
        (self.folder / "command").write_text(shlex.join(line) + "\n")
        with open(self.folder / "output", "a") as output:
            self.status = subprocess.call(
                ["timeout", "--foreground", "-k", "20", str(SECONDS), *line],
                stdout=output, stderr=output, stdin=subprocess.DEVNULL)

    def is_cached(self) -> bool:
        mark = self.folder / "complete"
        return mark.exists() and mark.read_text() == self.row.fingerprint()

    def cache(self) -> None:
        if self.status:
            raise Failure("\n".join([*self.read_output()[-20:],
                                     f"{self.folder}: status {self.status}"]))
        (self.folder / "complete").write_text(self.row.fingerprint())

    def read_output(self) -> list[str]:
        text = (self.folder / "output").read_text(errors="replace")
        return re.sub(r"\x1b\[[\d;]*\w", "", text).splitlines()

    def read_events(self, kind: str) -> list[Any]:
        path = self.run / "events.jsonl"
        return [x for x in (read_lines(path) if path.exists() else ())
                if x["event"] == kind]

    def was_interrupted(self) -> bool:
        return "interrupted" in (x.get("why") for x in self.read_events("end"))

    def read_records(self, which: int = -1) -> list[Any]:
        """Those of the first lead (0), or of the last one (-1)."""
        leads = [x["rank"] for x in self.read_events("push") if x.get("leads")]
        found = [x for x in read_lines(self.folder / "records")
                 if x["rank"] == (leads or [0])[which]]
        pids = [x["pid"] for x in found if "parameters" in x]
        return [x for x in found if pids and x["pid"] == pids[which]]

    def read_steps(self, which: int = -1) -> list[Any]:
        """A lead's records of the model, from before its first step on."""
        return [{**x, **{key: array("f", base64.b64decode(x[key]))
                         for key in ("parameters", "statistics")}}
                for x in self.read_records(which) if "parameters" in x]

    def time_step(self) -> float:
        """The median leaves out the steps after a validation."""
        times = [x["time"] for x in self.read_steps()]
        return float(median(b - a for a, b in zip(times, times[1:])))

    def list_files(self) -> list[str]:
        return [VARYING.sub("*", str(x.relative_to(self.work)))
                for x in self.work.rglob("*")]


def prepare(row: Row, folder: Path) -> Path:
    """Returns the folder of which each trial gets a copy."""
    trial = Trial(row, folder / "inputs")
    if not trial.is_cached():
        trial.begin()
        if row.source:
            shutil.copytree(row.source, trial.work, dirs_exist_ok=True)
        for path in row.find_files():
            shutil.copy(path, trial.work)
        trial.execute(["python", str(row.maker), *row.inputs.split()],
                      {"PYTHONPATH": f"{HERE / 'probe'}:{HERE}"})
        trial.cache()
    return trial.folder


def time_product(row: Row, folder: Path) -> float:
    """Returns the seconds of a product on the fast device."""
    counts = [x["products"] for x in run_alone(row, folder).read_steps()]
    # The median leaves out the validations. It is taken over pairs of steps,
    # because the two optimizers of a GAN take turns.
    each_step = median(b - a for a, b in zip(counts, counts[2:])) / 2
    return float(DEVICE_SECONDS / each_step)


def run_timed(row: Row, folder: Path) -> Trial:
    return run_alone(row, folder, "timed",
                     each_product=[time_product(row, folder)])


def emulate_devices(row: Row, folder: Path) -> dict[str, Any]:
    """Returns the probe's settings for a timed run. The processors are equally
    fast, so the slow device also makes up for their part of a step."""
    fast, step = time_product(row, folder), run_timed(row, folder).time_step()
    return {"each_product": [
        fast, fast * (1 + (SLOWNESS - 1) * step / DEVICE_SECONDS)]}


def run_alone(row: Row, folder: Path, name: str = "alone",
              variables: dict[str, str] | None = None, **probe: Any) -> Trial:
    trial = Trial(row, folder / name)
    if not trial.is_cached():
        trial.begin(prepare(row, folder))
        # A device that takes no time still counts products.
        probe.setdefault("each_product", [0])
        trial.execute(row.words(), variables, **probe)
        trial.cache()
    return trial


def run_shared(row: Row, folder: Path, ebsp: Path, scene: str,
               options: Sequence[str]) -> Trial:
    trial = Trial(row, folder / scene)
    trial.begin(prepare(row, folder))
    faults: dict[str, dict[str, Any]] = {
        "kill": {"fault_at": [1, FAULTY_STEP], "hold_at": [0, FAULTY_STEP + 2],
                 "log": str(trial.run / "log")},
        "kill-lead": {"fault_at": [0, FAULTY_STEP]},
        "resume": {"fault_at": [0, FAULTY_STEP],
                   "interrupt": str(trial.run / "coordinator.json")}}
    probe = (emulate_devices(row, folder) if scene == "speed"
             else faults.get(scene, {}))
    workers = TWO_HOSTS if scene == "hosts" else "-n 2"
    # On a busy machine a short training may be over before worker 1 has come.
    # A timed run and the README's line begin as they do for users.
    more = {} if scene == "speed" or row.full_step else START_WITH_ALL
    trial.execute([str(ebsp), "run", *workers.split(),
                   f"--run-dir={trial.run}", *options, "--", *row.words()],
                  more, **probe)
    if scene == "resume":
        trial.execute([str(ebsp), "run", f"--resume={trial.run}"], more)
    was_hit = trial.read_events("lost") or trial.was_interrupted()
    if scene in faults and not (was_hit or trial.status):
        raise Failure(f"{trial.folder}: the run has ended before its fault")
    return trial
