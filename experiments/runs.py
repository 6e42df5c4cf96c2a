# SPDX-License-Identifier: Apache-2.0
"""What an experiment is, and how it runs ebsp and sums up its seeds."""
import argparse
import hashlib
import json
import statistics
import subprocess
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from mnist import PACE_MS, Experiment, Json, Variant, make_job

TOP = Path(__file__).resolve().parents[1]
QUICK_DATA = {"limit_train": 1024, "limit_test": 128}
# Student's t for 95 %, by the number of seeds
T95 = {2: 12.71, 3: 4.30, 4: 3.18, 5: 2.78, 6: 2.57, 7: 2.45, 8: 2.36}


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
        self.text: Path | None = args.text
        self.seeds = range(1, args.seeds + 1)
        folder.mkdir(parents=True, exist_ok=True)

    def bench(self, e: Experiment, v: Variant) -> list[Json]:
        """Trains in virtual time; returns a cell of bench.json for each seed.

        A variant that is in the folder already is not computed again.
        """
        v = self._shortened(e, v)
        folder = self._place(e, v)
        folder.mkdir(exist_ok=True)
        job, scenario = folder / "job.json", folder / "scenario.json"
        job.write_text(json.dumps(make_job(e, v)))
        scenario.write_text(json.dumps({
            "name": "machines", "pace": PACE_MS, "slow": v.slow or e.slow,
            **e.scenario}))
        target = [f"--target-accuracy={e.target}"] if e.target else []
        cells: list[Json] = json.loads(self.ebsp_with_data(
            "bench", job, "--virtual", "--quiet", "--json",
            f"--policy={v.policy}", f"--scenario={scenario}",
            f"--seeds={len(self.seeds)}", f"--jobs={self._args.jobs}",
            f"--output={folder / 'bench'}", *target))["cells"]
        return cells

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

    def find_mnist(self) -> Path:
        """Returns the folder of its files."""
        if self._args.data_dir:
            return Path(self._args.data_dir, "mnist")
        return Path(self.ebsp("data", "where", "mnist").strip())

    def program(self, name: str, options: Iterable[object],
                arguments: Iterable[object]) -> str:
        """Returns the output of `ebsp run OPTIONS examples/NAME ARGUMENTS`."""
        return self.ebsp("run", "--quiet", *options, "--", sys.executable,
                         TOP / "examples" / name, *arguments)

    def interval(self, values: Iterable[float], digits: int = 0) -> str:
        """Returns the mean and the 95 % interval of a figure of each seed.

        If some seeds lack the figure, it returns the mean of the others.
        """
        figures, n = list(values), len(self.seeds)
        if not figures:
            return "never"
        mean = f"{statistics.mean(figures):.{digits}f}"
        if len(figures) < n:
            return f"{mean} ({len(figures)} of {n})"
        half = T95[n] * statistics.stdev(figures) / n ** 0.5
        return f"{mean} ± {half:.{digits}f}"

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
    n_before: int = 0  # tables that its section has before it
