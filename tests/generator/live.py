# SPDX-License-Identifier: Apache-2.0
"""Runs a script under ebsp, and causes its fault while the workers are held.

tests/bats/hold.bash explains holds, scripted shares and scripted times.
"""
from __future__ import annotations

import json
import os
import random
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable

from recipes import Recipe
from results import Result, read_result

_STARTUP = Path(__file__).resolve().parents[1] / "tools/startup.py"
_LIMIT_SECONDS = 90 * int(os.environ.get("EBSP_TEST_PATIENCE", "1"))


@dataclass
class Ending:
    result: Result
    status: int | None  # None if the run hangs
    output: str  # what its last session has printed
    workers: int  # how many have computed samples
    had_fault: bool
    has_new_lead: bool = False  # or one that the run has started again


def _heed_interrupts() -> None:
    """A shell lets its background jobs ignore them."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


class _Run:
    def __init__(self, recipe: Recipe, folder: Path, build: Path) -> None:
        self._fill, self._folder = recipe.template.fill, folder
        self._build, self._hold = build, folder / "hold"
        self._hold.mkdir(parents=True)
        self._environment = dict(
            os.environ, EBSP_LIBRARY=str(build / "libebsp.so.1"),
            EBSP_TEST_HOLD=str(self._hold), EBSP_TEST_STRICT="1",
            EBSP_TEST_STARTUP=str(_STARTUP),
            EBSP_TEST_LOCKSTEP_TIMES="0+0.01 0+0.02")
        if shares := self._fill("$shares"):
            self._environment["EBSP_TEST_SHARES"] = shares
        self._seed, self._had_fault = recipe.seed, False

    def complete(self, fault_step: int) -> Ending:
        fault = self._fill("$fault")
        if fault:
            (self._hold / "from.all").symlink_to(str(fault_step))
            (self._hold / "on").touch()
        policy = self._fill("${policy}").format(
            restless=self._build / "tests/tools/restless.so")
        self._start("-r", "run", "-p", policy, "-s", str(self._seed),
                    *self._fill("-n ${workers}\n$options").split(),
                    "--", sys.executable, "../train.py")
        try:
            if fault:
                self._cause(fault)
            status = self._process.wait(_LIMIT_SECONDS)
        except subprocess.TimeoutExpired:
            status = None
        finally:
            self._process.kill()  # the workers end with their coordinator
            self._process.wait()
        pushes = self._list_events("push")
        ranks = {x["rank"] for x in pushes if x["samples"]}
        leads = {x["rank"] for x in pushes if x.get("leads")}
        lost = {x["rank"] for x in self._list_events("lost")}
        output = self._read("output")
        result = read_result(self._folder, self._read("output.first") + output)
        has_new_lead = bool(len(leads) > 1 or leads & lost
                            or "the run goes back by" in output)
        return Ending(result, status, output, len(ranks), self._had_fault,
                      has_new_lead)

    # ---- the actions that a fault consists of ----

    def kill(self, rank: str) -> None:
        """Does nothing if the run has sent that worker away already, or
        all the others: a run that drops its last worker has to fail."""
        workers = self._list_workers()
        for worker in workers if len(workers) > 1 else ():
            if worker["rank"] == int(rank) and worker["pid"] > 0:
                losses = len(self._list_events("lost"))
                os.kill(worker["pid"], signal.SIGKILL)
                self._await(lambda: len(self._list_events("lost")) > losses)

    def add_worker(self) -> None:
        self._control("add-worker", "local")

    def await_newcomer(self) -> None:
        """The run may also decline to start one, or send it away."""
        self._await(lambda: all(
            f"rank={x['rank']} waits to enter" in self._read("run/log")
            for x in self._list_workers()
            if x["state"] in ("starting", "reading")))

    def stop(self, name: str) -> None:
        self._process.send_signal(signal.Signals[name])
        self._process.wait(_LIMIT_SECONDS)

    def resume(self) -> None:
        self._release()
        (self._folder / "output").rename(self._folder / "output.first")
        self._start("--resume", "run")

    # ---- the process and its files ----

    def _start(self, *arguments: str) -> None:
        with open(self._folder / "output", "w") as output:
            self._process = subprocess.Popen(
                [self._build / "ebsp", "run", *arguments], cwd=self._folder,
                env=self._environment, stdin=subprocess.DEVNULL,
                stdout=output, stderr=output, preexec_fn=_heed_interrupts)

    def _cause(self, fault: str) -> None:
        self._await(lambda: any(self._hold.glob("held.*")))
        if self._process.poll() is None:
            self._had_fault = True
            for action, *arguments in map(str.split, fault.split(",")):
                getattr(self, action)(*arguments)
        self._release()

    def _release(self) -> None:
        (self._hold / "on").unlink(missing_ok=True)

    def _await(self, condition: Callable[[], bool]) -> None:
        """Also returns when the run has ended."""
        deadline = time.monotonic() + _LIMIT_SECONDS
        while self._process.poll() is None and not condition():
            if time.monotonic() > deadline:
                raise subprocess.TimeoutExpired("ebsp run", _LIMIT_SECONDS)
            time.sleep(0.25)

    def _control(self, *arguments: str) -> bytes:
        return subprocess.run(
            [self._build / "ebsp", "ctl", "--json", "run", *arguments],
            cwd=self._folder, capture_output=True,
            timeout=_LIMIT_SECONDS).stdout

    def _list_workers(self) -> list[Any]:
        status = json.loads(self._control("status") or "{}")
        return [x for x in status.get("workers", ())
                if x["state"] not in ("absent", "leaving")]

    def _read(self, name: str) -> str:
        path = self._folder / name
        return path.read_text(errors="replace") if path.exists() else ""

    def _list_events(self, kind: str) -> list[Any]:
        *whole_lines, _ = self._read("run/events.jsonl").split("\n")
        return [json.loads(x) for x in whole_lines if f'"event":"{kind}"' in x]


def run_live(recipe: Recipe, folder: Path, build: Path, steps: int) -> Ending:
    """The folder has the script. The fault comes in its first training, which
    has so many steps, because a hold counts the steps of each one anew."""
    fault_step = random.Random(recipe.seed).randint(2, max(2, steps - 3))
    return _Run(recipe, folder / "live", build).complete(fault_step)
