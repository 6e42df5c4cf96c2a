# SPDX-License-Identifier: Apache-2.0
"""What docs/few-sync, gossip and papers share: MNIST runs in virtual time."""
import argparse
import json
import re
import statistics
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Json = dict[str, Any]

PACE_MS = 100  # a step of the fastest worker
# Student's t for 95 %, by the number of seeds
T95 = {2: 12.71, 3: 4.30, 4: 3.18, 5: 2.78, 6: 2.57, 7: 2.45, 8: 2.36}


@dataclass
class Variant:
    policy: str
    epochs: int
    note: str = ""
    job: Json = field(default_factory=dict)
    slow: str = ""  # instead of the experiment's

    def label(self) -> str:
        return f"`{self.policy}` {self.note}".strip()


@dataclass
class Experiment:
    heading: str  # of its section in the page
    variants: list[Variant]
    target: float = 0  # accuracy; 0: only the end counts
    workers: int = 16
    alpha: float = 0.1  # 0: iid
    lr: float = 0.1
    slow: str = "all:1"
    scenario: Json = field(default_factory=dict)  # further keys


def each(epochs: int, *policies: str) -> list[Variant]:
    return [Variant(policy, epochs) for policy in policies]


def ramp(workers: int, slowest: float) -> str:
    """Step times in equal distances from 1 to `slowest`."""
    return ";".join(f"{i}:{1 + (slowest - 1) * i / (workers - 1):.3f}"
                    for i in range(workers))


def make_job(e: Experiment, v: Variant) -> Json:
    shards: Json = ({"type": "dirichlet", "alpha": e.alpha} if e.alpha
                    else {"type": "iid"})
    return {
        "name": "mnist-mlp",
        "input": [1, 28, 28],
        "layers": [{"type": "flatten"}, {"type": "dense", "units": 128},
                   {"type": "relu"}, {"type": "dense", "units": 10},
                   {"type": "softmax_cross_entropy"}],
        "data": {"type": "idx"},
        "assignment": {**shards, "repeat": True},
        "optimizer": {"lr": e.lr},
        "batch": 32,
        "workers": e.workers,
        "epochs": v.epochs,
        "eval_every": 0.125 if e.target else 0,
        **v.job,
    }


def bench(args: argparse.Namespace, folder: Path, e: Experiment,
          v: Variant) -> list[Json]:
    """The cells of a variant, one for each seed."""
    job, scenario = folder / "job.json", folder / "scenario.json"
    folder.mkdir(parents=True, exist_ok=True)
    job.write_text(json.dumps(make_job(e, v)))
    scenario.write_text(json.dumps({"name": "machines", "pace": PACE_MS,
                                    "slow": v.slow or e.slow, **e.scenario}))
    command = [args.ebsp, "bench", str(job), "--virtual", "--quiet", "--json",
               f"--policy={v.policy}", f"--scenario={scenario}",
               f"--seeds={args.seeds}", f"--jobs={args.jobs}",
               f"--output={folder / 'bench'}"]
    if e.target:
        command.append(f"--target-accuracy={e.target}")
    if args.data_dir:
        command.append(f"--data-dir={args.data_dir}")
    done = subprocess.run(command, stdout=subprocess.PIPE)
    if done.returncode:  # ebsp has said why
        raise SystemExit(done.returncode)
    cells: list[Json] = json.loads(done.stdout)["cells"]
    return cells


def interval(values: list[float], seeds: int, digits: int = 0) -> str:
    """Mean and half of the 95 % interval; of some seeds only the mean."""
    if not values:
        return "never"
    mean = f"{statistics.mean(values):.{digits}f}"
    if len(values) < seeds:
        return f"{mean} ({len(values)} of {seeds})"
    half = T95[seeds] * statistics.stdev(values) / seeds ** 0.5
    return f"{mean} ± {half:.{digits}f}"


def print_row(cells: Iterable[str]) -> str:
    line = "| " + " | ".join(cells) + " |"
    print(line, flush=True)
    return line


def replace_table(page: Path, heading: str, table: str) -> None:
    """Replaces the table of the section that has this heading."""
    text = page.read_text()
    found = re.search(rf"^#+ {re.escape(heading)}\n(?:[^#|\n].*\n|\n)*"
                      r"((?:\|.*\n)+)", text, re.MULTILINE)
    if not found:
        raise SystemExit(f'{page} has no table under "{heading}"')
    page.write_text(text[:found.start(1)] + table + text[found.end(1):])


def print_table(heading: str, head: list[str], rows: Iterable[list[str]],
                page: Path | None) -> None:
    """Prints the rows as they come, and at the end enters them in `page`."""
    print(f"### {heading}")
    rule = "|---" * len(head) + "|"
    lines = [print_row(head), rule]
    print(rule)
    lines += map(print_row, rows)
    print()
    if page:
        replace_table(page, heading, "\n".join(lines) + "\n")


def make_parser(name: str, description: str,
                listed: list[str]) -> argparse.ArgumentParser:
    """The options of every script; `listed` has a line for each experiment."""
    parser = argparse.ArgumentParser(
        description=description, epilog="\n".join(["experiments:", *listed]),
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ebsp", default="ebsp", help="the program")
    parser.add_argument("--data-dir", help="the folder that has mnist/")
    parser.add_argument("--output", type=Path, default=Path(f"{name}-results"))
    parser.add_argument("--page", type=Path, help="update its tables, too")
    parser.add_argument("--seeds", type=int, choices=T95, default=3)
    parser.add_argument("--jobs", type=int, default=1, help="runs at a time")
    return parser


def read_arguments(name: str, description: str,
                   experiments: dict[int, Experiment]) -> argparse.Namespace:
    parser = make_parser(name, description, [
        f"  {number:2}  {e.heading}" for number, e in experiments.items()])
    parser.add_argument("numbers", nargs="*", type=int,
                        help="the experiments to run; default: all")
    args = parser.parse_args()
    if not set(args.numbers) <= set(experiments):
        parser.error(f"the experiments are {list(experiments)}")
    args.numbers = args.numbers or list(experiments)
    return args
