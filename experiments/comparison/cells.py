# SPDX-License-Identifier: Apache-2.0
"""Measures cells. A cell is one program, run in one way with one seed."""
from __future__ import annotations

import argparse
import json
import shlex
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Sequence

import environment
import trial
from catalog import DAY, HERE as TESTS, Row

from .plan import N_SAVES, Program, Way

Json = dict[str, Any]

HERE = Path(__file__).resolve().parent
DOWNLOAD = ("import huggingface_hub, sys; print(huggingface_hub."
            "snapshot_download(sys.argv[1], allow_patterns=['config.json', "
            "'model.safetensors', 'tokenizer.json']))")


def name_cell(program: str, way: str, seed: int) -> str:
    return f"{program}/{way}/{seed}"


class Bench:
    """A program with its inputs."""

    def __init__(self, program: Program, options: argparse.Namespace) -> None:
        self.program, self.options = program, options
        self.folder = options.work / program.name
        self.model = program.hub_model and environment.ask(
            environment.find_python(program.packages.split(), DAY), "-c",
            DOWNLOAD, program.hub_model)
        n_samples = program.n_passes * program.batch // program.n_epochs
        self.row = Row(
            program.name, "", program.packages, "", "",
            f"{program.name} {n_samples}", 1, variables={
                "COMPARISON_DATA": str(options.data),
                "COMPARISON_MODEL": self.model,
                "ACCELERATE_USE_CPU": "true"},
            maker=HERE / "models.py",
            source=options.sources / program.source if program.source
            else HERE if program.hub_model else None)
        self.inputs = trial.prepare(self.row, self.folder)

    def evaluate(self, paths: Sequence[str]) -> Json:
        judge = trial.Trial(self.row, self.folder / "evaluation")
        judge.begin(self.inputs)
        file = judge.folder / "losses.json"
        file.write_text(json.dumps(dict.fromkeys(paths)))
        judge.execute(
            ["python", str(self.row.maker), self.program.name, str(file)],
            {"PYTHONPATH": f"{TESTS / 'probe'}:{TESTS}"})
        judge.cache()
        return dict(json.loads(file.read_text()))


class Cell:
    def __init__(self, bench: Bench, way: Way, seed: int,
                 host_seconds: float) -> None:
        """host_seconds is what a step of the program alone needs outside of
        its pass. A slow device also makes up for that, so that the whole
        worker has its speed."""
        self.program = program = bench.program
        self.name = name_cell(program.name, way.name, seed)
        self.trial = trial.Trial(bench.row,
                                 bench.folder / f"{way.name}-{seed}")
        self.trial.begin(bench.inputs)
        self._seconds = [(program.pass_seconds + host_seconds) / speed
                         - host_seconds for speed in way.speeds]
        accumulation, n_ranks, launcher = way.accumulation, 1, []
        if way.policy:
            launcher = [str(bench.options.ebsp), "run", "-p", way.policy,
                        f"-n{len(way.speeds)}", f"--run-dir={self.trial.run}",
                        *shlex.split(bench.options.options), "--"]
        elif way.name == "ddp" and program.has_ddp:
            n_ranks = 2
            launcher = ["torchrun", "--nproc_per_node=2", "--no-python",
                        f"--master_port={environment.find_port()}"]
        elif way.name == "ddp":
            # One process computes the passes of both ranks in the time of the
            # slow one. That is DDP's model, with an exchange that is free.
            accumulation, self._seconds = 2, [max(self._seconds) / 2]
        self._command = launcher + shlex.split(program.command.format(
            seed=seed, accumulation=accumulation,
            samples=accumulation * program.batch,
            save=program.n_passes // (N_SAVES * accumulation * n_ranks),
            model=shlex.quote(bench.model)))

    def run(self, gate: Path) -> None:
        self.trial.execute(self._command, gate=str(gate), paced=[
            x / self.program.batch for x in self._seconds])

    def is_ready(self) -> bool:
        records = (self.trial.folder / "records").read_text()
        return records.count("is_ready") >= max(len(self._seconds) - 1, 1)

    def has_failed(self) -> bool:
        return bool(self.trial.status
                    or not (self.trial.work / self.program.last_save).exists())

    def list_saves(self) -> list[Path]:
        work = self.trial.work
        return [*sorted(work.glob(self.program.saves),
                        key=lambda x: x.stat().st_mtime),
                work / self.program.last_save]

    def summarize(self, losses: Json) -> Json:
        passes = [x for x in trial.read_lines(self.trial.folder / "records")
                  if "start" in x]
        ranks = [[x for x in passes if x["rank"] == rank]
                 for rank in range(len(self._seconds))]
        # The clock starts when all workers have begun, but no later than one
        # fast pass before any of them begins its second one.
        start = min(max(x[0]["start"] for x in ranks if x),
                    *(x[1]["start"] - self.program.pass_seconds
                      for x in ranks if len(x) > 1))
        curve = [[0, losses[""]]] + [
            [round(x.stat().st_mtime - start, 3), losses[str(x)]]
            for x in self.list_saves()]
        return {
            "seconds": curve[-1][0], "curve": curve,
            "samples": [sum(x["samples"] for x in rank) for rank in ranks],
            # In its first pass a worker also waits for the others to start.
            "overrun_seconds": round(sum(
                x["overrun"] for rank in ranks for x in rank[1:]), 3),
            "host_seconds": round(statistics.median(
                b["start"] - a["end"] for rank in ranks
                for a, b in zip(rank, rank[1:])), 4)}


def run_together(bench: Bench, cells: Sequence[Cell]) -> Json:
    """Returns the results of the cells that have not failed. All processes
    start before any of them trains, and all end before the evaluation."""
    gates = [x.trial.folder / "gate" for x in cells]
    with ThreadPoolExecutor(len(cells)) as pool:
        runs = [pool.submit(x.run, gate) for x, gate in zip(cells, gates)]
        try:
            while not all(run.done() or x.is_ready()
                          for x, run in zip(cells, runs)):
                time.sleep(0.2)
        finally:
            for gate in gates:
                gate.touch()
                # So the cells do not all compute at the same moments.
                time.sleep(bench.program.pass_seconds / len(cells))
        for run in runs:
            run.result()
    for cell in filter(Cell.has_failed, cells):
        print(*cell.trial.read_output()[-15:], f"{cell.trial.folder} has "
              f"failed, with the status {cell.trial.status}.", sep="\n")
    if not (good := [x for x in cells if not x.has_failed()]):
        return {}
    losses = bench.evaluate(
        ["", *(str(path) for x in good for path in x.list_saves())])
    return {x.name: x.summarize(losses) for x in good}
