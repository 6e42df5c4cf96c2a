# SPDX-License-Identifier: Apache-2.0
"""The choices and the judge of tests/generator."""
import importlib
import math
import os
import re
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

FOLDER = Path(__file__).parents[1] / "generator"
SAME, WATCHED = "result: as the script alone", "result: no difference found"
DIFFERENT = "result: different from the script alone, because of X"
MODEL, NEAR, FAR = [3.0, 4.0], [3.0, 4.00003], [3.0, 4.00005]


@pytest.fixture
def load(monkeypatch):
    monkeypatch.syspath_prepend(FOLDER)
    return importlib.import_module


def test_the_first_seeds_have_all_pairs_that_some_loop_allows(load):
    recipes = load("recipes")
    lacking = recipes.list_pairs(recipes.IDIOMS)
    for recipe in map(recipes.make_recipe, range(300)):
        assert recipe.is_valid()
        compile(recipe.template.write_script(), str(recipe), "exec")
        lacking -= recipes.list_covered(list(recipe.names.items()))
    for a, b in lacking:
        for loop in recipes.DIMENSIONS["loop"] if a[0] != b[0] else ():
            names = {**recipes.PLAINEST, "loop": loop, **dict([a, b])}
            assert not recipes.Recipe(0, names).is_valid(), (a, b)


def test_a_seed_repeats_its_script_in_another_process():
    scripts = [subprocess.check_output(
        [sys.executable, FOLDER / "generate.py", "--print", "0-3", "300"],
        env=dict(os.environ, PYTHONHASHSEED=seed)) for seed in "12"]
    assert scripts[0] == scripts[1] and scripts[0].count(b"def pad") == 5


def test_no_slot_or_trait_is_misspelled(load):
    idioms = [*load("recipes").IDIOMS.values(), load("template").DEFAULTS]
    source = "".join(path.read_text() for path in FOLDER.rglob("*.py"))
    places = set(re.findall(r"\$\{?(\w+)", source)) - {"name", "seed"}
    assert {slot for x in idioms for slot in x.slots} == places
    assert ({trait for x in idioms for trait in x.avoids}
            <= {trait for x in idioms for trait in x.has})


def judge(load, names, output, saved, visits=(2, 2), status=0):
    recipes, Result = load("recipes"), load("results").Result
    alone = load("alone").Reference(
        Result({"a": MODEL, "b": MODEL}, [2, 2]), {"a": 1e-6, "b": 1e-6}, 9)
    run = load("live").Ending(Result({"a": MODEL, "b": saved}, list(visits)),
                              status, output, 2, False)
    recipe = recipes.Recipe(0, {**recipes.PLAINEST, **names})
    return load("judge").judge(recipe, alone, run).outcome.name


@pytest.mark.parametrize("names, output, saved, outcome", [
    ({}, SAME, NEAR, "RIGHT"),
    ({}, DIFFERENT, NEAR, "MODEST"),
    ({}, DIFFERENT, FAR, "ADMITTED"),
    ({}, SAME, FAR, "FALSE_COMPARED"),
    ({}, SAME, [], "FALSE_COMPARED"),
    ({}, SAME, [3.0], "FALSE_COMPARED"),
    ({}, SAME, [3.0, math.nan], "FALSE_COMPARED"),
    ({}, WATCHED, FAR, "FALSE_WATCHED"),
    ({}, "", MODEL, "NO_RESULT"),
    ({}, f"{SAME}, apart from random numbers", FAR, "FALSE_COMPARED"),
    ({"collator": "mixup"}, f"{SAME}, apart from random", FAR, "ADMITTED"),
    ({"collator": "mixup"}, SAME, FAR, "FALSE_COMPARED"),
    ({"schedule": "frames_seen"}, WATCHED, FAR, "UNSEEN_WATCHED"),
    ({"schedule": "frames_seen"}, SAME, FAR, "FALSE_COMPARED"),
    ({"schedule": "frames_seen"}, WATCHED, [], "FALSE_WATCHED"),
    ({"average": "each_epoch"}, WATCHED, FAR, "FALSE_WATCHED"),
    ({"chance": "dropout"}, SAME, FAR, "RIGHT"),
    ({"chance": "dropout"}, SAME, [], "FALSE_COMPARED")])
def test_a_verdict_is_held_against_the_files(load, names, output, saved,
                                             outcome):
    assert judge(load, names, output, saved) == outcome


def test_nothing_excuses_other_samples(load):
    names = {"chance": "dropout", "schedule": "frames_seen"}
    assert judge(load, names, WATCHED, MODEL, (1, 3)) == "FALSE_WATCHED"


@pytest.mark.parametrize("status, output, outcome", [
    (1, SAME, "NO_RESULT"), (3, "use range(ebsp.epoch(), E)", "REFUSED"),
    (None, "use range(ebsp.epoch(), E)", "NO_RESULT")])
def test_a_failed_run_needs_a_remedy(load, status, output, outcome):
    assert judge(load, {}, output, MODEL, status=status) == outcome


def test_files_are_read_and_a_step_counts_once(load, tmp_path):
    dated = tmp_path / "out" / "20240101120000"
    dated.mkdir(parents=True)
    np.save(dated / "a.npy", MODEL)
    (dated / "b.npy").write_text("damaged")
    output = "step 1.5 trained [0, 1]\n" * 2 + "step 2.5 trained [1, 2]\n"
    result = load("results").read_result(tmp_path, output)
    assert result.files == {"out/DATE/a.npy": MODEL, "out/DATE/b.npy": []}
    assert result.visits == [1, 1, 2]


LOOP = {"line": "no_line"}
UNCHECKED = "result: not checked"


@pytest.mark.parametrize("names, output, outcome", [
    ({}, UNCHECKED, "ADMITTED"), (LOOP, UNCHECKED, "SPOILT"),
    (LOOP, DIFFERENT, "ADMITTED"),
    ({**LOOP, "schedule": "frames_seen"}, WATCHED, "FALSE_WATCHED")])
def test_an_unchanged_loop_may_differ_only_for_a_cause(load, names, output,
                                                       outcome):
    assert judge(load, names, output, FAR) == outcome


def test_an_unchanged_loop_has_to_resume(load):
    output = "undo what came before: start a new run"
    assert judge(load, {}, output, MODEL, status=1) == "REFUSED"
    assert judge(load, LOOP, output, MODEL, status=1) == "NO_RESULT"


@pytest.mark.parametrize("first, last, left, outcome", [
    ("> a 1.00\n", "> a 1.00\n> b 2.00\n", "", "RIGHT"),
    ("> a 1.00\n", "> a 1.70\n> b 2.00\n", "", "FALSE_COMPARED"),
    ("> a 1.00\n", "> b 2.00\n", "", "FALSE_COMPARED"),
    ("", "> a 1.00\n> b 2.00\n", "a.earlier", "FALSE_COMPARED")])
def test_the_last_start_has_the_lines_and_files_of_the_script(
        load, first, last, left, outcome):
    recipes, read = load("recipes"), load("lines").read_lines
    Result, files = load("results").Result, {"a": MODEL}
    alone = load("alone").Reference(
        Result(files, [], read("> a 1.00\n> b 2.00\n"), {"a"}), {"a": 0}, 9)
    run = load("live").Ending(
        Result(files, [], read(first + last), {"a", *left.split()}), 0,
        last + SAME, 2, True)
    recipe = recipes.Recipe(
        0, {**recipes.PLAINEST, **LOOP, "fault": "interrupted"})
    assert load("judge").judge(recipe, alone, run).outcome.name == outcome


@pytest.mark.parametrize("shown, right_without_break, right_with_break", [
    ("a1,b2,c3 0.500,d4,e5", True, True),
    ("a1,b2,c3 0.510,d4,e5", True, True),
    ("a1,b2,c3 0.512,d4,e5", False, False),
    ("a1,b2,c4 0.500,d4,e5", False, False),
    ("a1,b2,c3 nan,d4,e5", False, False),
    ("a1,b2,c3 0.500,b2,c3 0.500,d4,e5", False, True),
    ("a1,d4,e5", False, True),
    ("a1,e5", False, False),
    ("a1,b2,c3 0.500,d4", False, False),
    ("a1,b2,c3 0.500,d4,e5,f6", False, False)])
def test_a_new_lead_may_repeat_lines_or_omit_those_of_one_step(
        load, shown, right_without_break, right_with_break):
    lines = load("lines")
    alone = lines.read_lines(
        lines.STEP.join(["> a1\n", "\n> b2\n> c3 0.500\n", "\n> d4\n",
                         "\n> e5\n"]))
    shown = lines.read_lines("> " + shown.replace(",", "\n> "))
    assert [not lines.find_difference(alone, shown, {">c#": 0.01}, 0, x)
            for x in (False, True)] == [right_without_break, right_with_break]
