# SPDX-License-Identifier: Apache-2.0
"""Generates training scripts, runs each alone and under ebsp, and checks that
the verdict of the run is true. tests/README.md explains the output."""
from __future__ import annotations

import argparse
import multiprocessing
import os
import shutil
import sys
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

from alone import BrokenScript, import_libraries, run_alone
from judge import FAILURES, Judgement, Outcome, judge, summarize
from live import run_live
from recipes import (COVERING_SEEDS, IDIOMS, PLAINEST, Choice, Recipe,
                     make_recipe)

TOP = Path(__file__).resolve().parents[2]


def seeds(text: str) -> range:
    first, _, last = text.partition("-")
    if numbers := range(int(first), int(last or first) + 1):
        return numbers
    raise ValueError(text)


def idioms(text: str) -> list[Choice]:
    known = {"=".join(choice): choice for choice in IDIOMS}
    if not set(text.split()) <= set(known):
        raise ValueError(text)
    return [known[word] for word in text.split()]


def parse_arguments() -> tuple[list[Recipe], argparse.Namespace]:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("seeds", nargs="*", type=seeds, default=[range(COVERING_SEEDS)],
        help="such as 7 or 10-19; the default covers all pairs of idioms")
    add("--set", type=idioms, default=[], metavar="'DIMENSION=IDIOM ...'",
        help="take these idioms in place of the seed's")
    add("--plain", action="store_true",
        help="take the plainest idiom wherever --set names none")
    add("--print", action="store_true", help="only print the scripts")
    add("--build", type=Path, default=TOP / "build",
        help="the folder with ebsp and tests/tools/restless.so")
    add("--keep", type=Path, metavar="FOLDER",
        help="where failed seeds stay; the default is BUILD/generated")
    add("--keep-all", action="store_true", help="keep the other seeds, too")
    add("--jobs", type=int, default=len(os.sched_getaffinity(0)),
        help="how many scripts run at a time")
    options = parser.parse_args()
    options.build = options.build.resolve()
    options.keep = (options.keep or options.build / "generated").resolve()
    recipes = []
    for seed in sorted(set().union(*options.seeds)):
        names = PLAINEST if options.plain else make_recipe(seed).names
        recipes.append(Recipe(seed, {**names, **dict(options.set)}))
        if not recipes[-1].is_valid():
            parser.error(f"these idioms do not go together: {recipes[-1]}")
    return recipes, options


def try_recipe(options: argparse.Namespace, recipe: Recipe) -> Judgement:
    folder = options.keep / f"seed-{recipe.seed}"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    (folder / "train.py").write_text(recipe.template.write_script())
    try:
        alone = run_alone(recipe, folder)
    except BrokenScript as error:
        return Judgement(Outcome.BROKEN, str(error))
    run = run_live(recipe, folder, options.build, alone.steps)
    judgement = judge(recipe, alone, run)
    if judgement.outcome not in FAILURES and not options.keep_all:
        shutil.rmtree(folder)
    return judgement


def show(recipe: Recipe, judgement: Judgement) -> None:
    print(f"seed {recipe.seed}: {judgement.outcome.value}: "
          f"{judgement.evidence}; workers: {judgement.workers}")
    if judgement.outcome is not Outcome.RIGHT:
        print(f"    {recipe}\n    result: {judgement.verdict or 'none'}")
    sys.stdout.flush()


def main() -> int:
    recipes, options = parse_arguments()
    if options.print:
        for recipe in recipes:
            print(f"# {recipe}\n{recipe.template.write_script()}")
        return 0
    sys.path.append(str(TOP / "python"))
    os.environ.update(PYTHONPATH=str(TOP / "python"), OMP_NUM_THREADS="1",
                      HF_HUB_OFFLINE="1", CUDA_VISIBLE_DEVICES="")
    import_libraries(recipes)
    judgements = []
    with ProcessPoolExecutor(options.jobs,
                             multiprocessing.get_context("fork")) as pool:
        tried = pool.map(partial(try_recipe, options), recipes)
        for recipe, judgement in zip(recipes, tried):
            show(recipe, judgement)
            judgements.append(judgement)
    print(f"\n{summarize(judgements)}")
    if any(x.outcome in FAILURES for x in judgements):
        print(f"The failed seeds are in {options.keep}.")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
