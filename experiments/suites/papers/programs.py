# SPDX-License-Identifier: Apache-2.0
"""The programs of examples/papers, as live runs."""
import shutil
from collections.abc import Iterator

from runs import Runs, Table

Output = dict[str, str]  # the lines "name: value" of a program


def run(runs: Runs, name: str, *arguments: str, workers: int = 2,
        policy: str = "bsp") -> list[Output]:
    """Returns what the program prints with each seed."""
    folder = runs.folder / "run"
    outputs = []
    for seed in runs.seeds:
        shutil.rmtree(folder, ignore_errors=True)
        text = runs.program(
            f"papers/{name}", ["-n", workers, "-p", policy, "-r", folder],
            [*arguments, f"--seed={seed}"])
        outputs.append(dict(line.partition(": ")[::2]
                            for line in text.splitlines()))
    return outputs


def figure(runs: Runs, outputs: list[Output], name: str, digits: int,
           factor: float = 1) -> str:
    return runs.interval((factor * float(o[name]) for o in outputs), digits)


def cocoa(runs: Runs) -> Iterator[list[str]]:
    for first in [50] if runs.quick else [10, 25, 40, 50, 60, 75]:
        outputs = run(runs, "cocoa.py", f"--first={first}")
        training = max(float(o["training error"]) for o in outputs)
        yield [str(first), figure(runs, outputs, "error on new data", 2),
               f"{training:.0e}"]


def own_rates(runs: Runs) -> Iterator[list[str]]:
    one = run(runs, "own_rates.py", "--switch=inf")
    own = run(runs, "own_rates.py")
    for seed, a, b in zip(runs.seeds, one, own):
        yield [str(seed), a["steps"], b["steps"],
               f"{int(a['steps']) / int(b['steps']):.1f}"]


def codistill(runs: Runs) -> Iterator[list[str]]:
    for label, weight in ("alone", 0), ("with the table", 1):
        outputs = run(runs, "codistill.py", f"--weight={weight}",
                      f"--steps={10 if runs.quick else 1000}", workers=4)
        yield [label, figure(runs, outputs, "mean accuracy", 1, 100)]


def reinforce(runs: Runs) -> Iterator[list[str]]:
    filters: dict[str, list[str]] = {"no": ["--no-filter"], "yes": []}
    for reuse in [4] if runs.quick else [1, 4]:
        for label, arguments in filters.items():
            outputs = run(runs, "reinforce.py", f"--reuse={reuse}", *arguments)
            yield [str(reuse), label,
                   figure(runs, outputs, "expected reward", 1, 100),
                   figure(runs, outputs, "groups of equal rewards", 1, 100)]


def dynamics(runs: Runs) -> Iterator[list[str]]:
    moves = 2000 if runs.quick else 6000
    for label, alpha in ("every 150 moves", 0), ("by the trigger", 0.2):
        outputs = run(runs, "dynamics.py", f"--alpha={alpha}",
                      f"--moves={moves}", policy="asp")
        fits = [list(map(int, o["fits at moves"].split())) for o in outputs]
        before = [[move for move in f if move <= moves / 2] for f in fits]
        after = [[move for move in f if move > moves / 2] for f in fits]
        yield [label, runs.interval(map(len, fits)),
               runs.interval(f[-1] - f[-2] for f in before),
               runs.interval(f[1] - f[0] for f in after),
               figure(runs, outputs, "mean error", 4)]


TABLES = [
    Table("cocoa", "Workers that own columns",
          ["columns of the first worker", "error on new data",
           "training error, at most"], cocoa),
    Table("own-rates", "A rate for each worker",
          ["seed", "steps with one rate", "with own rates", "ratio"],
          own_rates),
    Table("codistill", "Sharing outputs",
          ["the workers learn", "mean accuracy, %"], codistill),
    Table("reinforce", "Filtering prompts and reusing answers",
          ["steps on the same answers", "filter", "expected reward, %",
           "groups of equal rewards, %"], reinforce),
    Table("dynamics", "Fitting a model when it is due",
          ["fits", "their number", "moves between the last two before the "
           "change", "between the first two after it", "mean error"],
          dynamics),
]
