# SPDX-License-Identifier: Apache-2.0
"""The experiments of docs/papers.md, one module for each mechanism.

A module lists its experiments in `TABLES`, and docs/papers finds it by itself:

    def rows(runs: Runs) -> Iterator[list[str]]:
        for v in MNIST.variants:
            cells = runs.bench(MNIST, v)
            yield [v.label(), runs.accuracy(cells)]

    TABLES = [Table("short-name", "Its heading in the page",
                    ["policy", "accuracy, %"], rows)]
"""
import argparse
import hashlib
import json
import subprocess
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from experiments import Experiment, Json, Variant, bench, interval, make_job

EXAMPLES = Path(__file__).resolve().parents[2] / "examples"
QUICK_DATA = {"limit_train": 1024, "limit_test": 128}


def output_of(command: list[str]) -> str:
    """Runs a command; if it fails, it has said why, and the script ends."""
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        raise SystemExit(done.returncode)
    return done.stdout


class Runs:
    """Makes the runs of one experiment, in a folder of its own."""

    def __init__(self, args: argparse.Namespace, folder: Path) -> None:
        self._args = args
        self.folder = folder
        self.quick: bool = args.quick
        self.seeds = range(1, args.seeds + 1)
        folder.mkdir(parents=True, exist_ok=True)

    def bench(self, e: Experiment, v: Variant) -> list[Json]:
        """Trains in virtual time; returns a cell of bench.json for each seed.

        A variant that is in the folder already is not computed again.
        """
        v = self._shortened(e, v)
        return bench(self._args, self._place(e, v), e, v)

    def job_file(self, e: Experiment, v: Variant) -> Path:
        """Writes the variant's job, for commands other than `ebsp bench`."""
        v = self._shortened(e, v)
        path = self._place(e, v).with_suffix(".json")
        path.write_text(json.dumps({**make_job(e, v), "policy": v.policy}))
        return path

    def ebsp(self, *arguments: object) -> str:
        """Returns the output of `ebsp ARGUMENTS`."""
        return output_of([self._args.ebsp, *map(str, arguments)])

    def ebsp_with_data(self, *arguments: object) -> str:
        """Like `ebsp`, for a subcommand that has to find MNIST."""
        folder = self._args.data_dir
        options = [f"--data-dir={folder}"] if folder else []
        return self.ebsp(*arguments, *options)

    def program(self, name: str, options: Iterable[object],
                arguments: Iterable[object]) -> str:
        """Returns the output of `ebsp run OPTIONS examples/NAME ARGUMENTS`."""
        return self.ebsp("run", "--quiet", *options, "--", sys.executable,
                         EXAMPLES / name, *arguments)

    def interval(self, values: Iterable[float], digits: int = 0) -> str:
        """Returns the mean and the 95 % interval of a figure of each seed."""
        return interval(list(values), len(self.seeds), digits)

    def accuracy(self, cells: list[Json]) -> str:
        """Returns the interval of the cells' last accuracy, in %."""
        values = [100 * cell["final_accuracy"] for cell in cells
                  if cell["status"] == "done"]
        return self.interval(values, 1) if values else "diverges"

    def _shortened(self, e: Experiment, v: Variant) -> Variant:
        if not self.quick:
            return v
        data = {**QUICK_DATA, **make_job(e, v)["data"]}
        return replace(v, epochs=1, job={**v.job, "data": data})

    def _place(self, e: Experiment, v: Variant) -> Path:
        """Returns a path that changes with everything that decides a run."""
        run = [make_job(e, v), v.policy, v.slow or e.slow, e.scenario,
               e.target]
        digest = hashlib.sha256(json.dumps(run).encode()).hexdigest()
        return self.folder / digest[:12]


@dataclass
class Table:
    """An experiment, whose result is a table of the page."""
    name: str  # selects it on the command line
    heading: str  # of its section in the page
    head: list[str]
    rows: Callable[[Runs], Iterable[list[str]]]
