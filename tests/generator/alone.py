# SPDX-License-Identifier: Apache-2.0
"""Runs a script without ebsp, and measures how far rounding moves its files.

Each run is a fork of this process, so the libraries are imported only once.
"""
from __future__ import annotations

import multiprocessing
import os
import runpy
import sys
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import Any, Iterable

from lines import STEP, measure_rounding
from recipes import Recipe
from results import Result, read_result
from template import list_imports

_STEP = "the first optimizer steps"


class BrokenScript(Exception):
    """The script fails without ebsp, which is the fault of its idioms."""


@dataclass
class Reference:
    result: Result
    rounding: dict[str, float]  # the gap that rounding makes in each file
    steps: int  # in its first training
    # The gap that rounding makes in each kind of line.
    line_rounding: dict[str, float] = field(default_factory=dict)


def import_libraries(recipes: Iterable[Recipe]) -> None:
    import_module("ebsp.torch")  # which does nothing outside of a run
    for recipe in recipes:
        exec("\n".join(list_imports(recipe.template.write_script())), {})


def _execute(folder: Path, error: float) -> None:
    """Every gradient gets a random relative error of about this size."""
    torch: Any = import_module("torch")
    optimizers: Any = import_module("torch.optim.optimizer")
    generator = torch.Generator().manual_seed(0)
    disturbed, stepped = set(), []

    def disturb(grad: Any) -> Any:
        noise = torch.randn(grad.shape, generator=generator)
        return grad + error * noise * grad.square().mean().sqrt()

    def before_step(optimizer: Any, *_: Any) -> None:
        stepped.append(optimizer)
        print(STEP)
        if optimizer is stepped[0]:
            print(_STEP)
        for group in optimizer.param_groups if error else ():
            for x in group["params"]:
                if x.requires_grad and x not in disturbed:
                    disturbed.add(x)
                    x.register_hook(disturb)

    optimizers.register_optimizer_step_pre_hook(before_step)
    os.chdir(folder)
    with open("output", "w") as output:
        os.dup2(output.fileno(), 1)
        os.dup2(output.fileno(), 2)
    del sys.argv[1:]
    runpy.run_path("../train.py", run_name="__main__")


def _run(folder: Path, error: float) -> tuple[Result, int]:
    folder.mkdir()
    process = multiprocessing.get_context("fork").Process(
        target=_execute, args=(folder, error))
    process.start()
    process.join()
    output = (folder / "output").read_text()
    result = read_result(folder, output)
    if process.exitcode or not result.files or not all(result.files.values()):
        raise BrokenScript(output.strip().rpartition("\n")[2])
    return result, output.count(_STEP)


def run_alone(recipe: Recipe, folder: Path) -> Reference:
    """The folder has the script, as train.py."""
    result, steps = _run(folder / "alone", 0)
    if recipe.has("noise"):
        if not result.visits:
            raise BrokenScript("it names no samples")
        return Reference(result, {}, steps)
    error = 2.0 ** -int(recipe.template.fill("${bits}"))
    rounded, _ = _run(folder / "rounded", error)
    gaps = {name: result.measure_gap(rounded, name) for name in result.files}
    return Reference(result, gaps, steps,
                     measure_rounding(result.lines, rounded.lines))
